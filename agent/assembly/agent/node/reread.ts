// Reads the settings of a running agent again, and decides whether it can take them.

import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#agent/exit.ts';
import type { MissingFile } from '#agent/inputs/named-files.ts';
import { readCapacities } from '#agent/inputs/possible-amounts.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { Capacities } from '#config/eviction/capacity.ts';
import { fittedTo, newImpossibleAmount } from './capacity.ts';
import { type AgentEnvironment, type AgentSettings, type LastKnown, readSettings } from './inputs.ts';

interface RunningAgent {
  readonly env: AgentEnvironment;
  readonly inputs: AgentSettings;
  readonly capacities: Capacities;
  readonly lastKnown: LastKnown;
}

export interface Reread {
  /** As the files state them. */
  readonly stated: AgentSettings | Failure;
  /** What the agent can take; absent if it has to keep all of its settings. */
  readonly usable?: AgentSettings;
  /** Why the settings are rejected. Beside `usable`, only the kubelet's are. */
  readonly error?: string;
  /** The missing files whose return calls for another reading. */
  readonly awaited: readonly MissingFile[];
  /** Not logged yet. */
  readonly warnings: readonly string[];
}

/**
 * The kubelet's files are not the operator's to keep in order, and must never block a change such as one to dry-run. So if a
 * reading is rejected, nodeqos.yaml is tried again with the kubelet's last settings.
 */
export function reread(agent: RunningAgent): Reread {
  const { inputs: before, lastKnown } = agent;
  const whole = attempt(agent, lastKnown);
  // An agent on hold has no settings of the kubelet to keep.
  if (whole.error === undefined || before.missing.length > 0) return whole;
  const own = attempt(agent, { ...lastKnown, kept: before.node });
  if (own.usable === undefined) return own;
  const pathsOf = ({ node }: AgentSettings): unknown => node.nodeqos.kubeletConfiguration;
  if (!isDeepStrictEqual(pathsOf(own.usable), pathsOf(before))) return whole;
  return {
    ...own,
    awaited: whole.awaited,
    error: `this concerns only the kubelet's settings, and changes to nodeqos.yaml still take effect: ${whole.error}`,
  };
}

function attempt({ env, inputs: before, capacities }: RunningAgent, known: LastKnown): Reread {
  const warnings: string[] = [];
  try {
    const io = { ...env.io, warn: (message: string): void => void warnings.push(message) };
    const stated = readSettings({ ...env, io }, known);
    const { node, missing } = stated;
    const fitted = fittedTo(node.stats.kind === 'cgroup' ? readCapacities(node) : capacities, stated);
    const error =
      (missing[0] && formatDiagnostic(missing[0].diagnostic)) ??
      newImpossibleAmount(before, fitted) ??
      goneFileError(before, fitted);
    return { stated, usable: error === undefined ? fitted : undefined, error, awaited: missing, warnings };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { stated: error, error: error.message, awaited: [], warnings };
  }
}

/** An enforcing agent must not fall back to the defaults because a file was moved. */
function goneFileError({ node: before }: AgentSettings, { node: now }: AgentSettings): string | undefined {
  // A kubelet that turns out to have no main file, as that of k3s, has not lost one.
  const hasMainFile = now.texts.kubelet.paths.file !== undefined;
  const gone =
    (now.files.nodeqos === undefined ? before.files.nodeqos : undefined) ??
    (hasMainFile && now.files.kubelet === undefined ? before.files.kubelet : undefined);
  return (
    gone &&
    `${gone} is gone; the current settings remain in effect until it is back, or until a restart loads the defaults`
  );
}
