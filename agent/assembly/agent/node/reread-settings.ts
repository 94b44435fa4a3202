// Reads the settings of a running agent again, and decides whether the agent can use them.

import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#agent/exit.ts';
import type { MissingFile } from '#agent/inputs/named-files.ts';
import { readCapacities } from '#agent/inputs/possible-amounts.ts';
import type { Io } from '#agent/io.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { Capacities } from '#config/eviction/capacity.ts';
import { fittedToCapacities, newImpossibleAmount } from './capacity.ts';
import { type AgentEnvironment, type AgentSettings, type LastKnown, readSettings } from './inputs.ts';

interface RunningAgent {
  readonly env: AgentEnvironment;
  readonly inputs: AgentSettings;
  readonly capacities: Capacities;
  readonly lastKnown: LastKnown;
}

export interface SettingsReloadResult {
  /** The settings as configured, before amounts above the capacity are removed. */
  readonly configured: AgentSettings | Failure;
  /** The settings that the agent can switch to; absent if it has to keep all of its current ones. */
  readonly usable?: AgentSettings;
  /** Why the settings are rejected. If `usable` is set too, only the kubelet's settings are rejected. */
  readonly error?: string;
  /** The missing files. The settings are read again when one of them appears. */
  readonly awaited: readonly MissingFile[];
  /** Warnings that have not been logged yet. */
  readonly warnings: readonly Parameters<Io['warn']>[];
}

/**
 * The operator may not control the kubelet's files, so an error in them must never block a change such as a switch to dry-run. If the
 * settings are rejected, nodeqos.yaml is therefore tried again with the kubelet's last good settings.
 */
export function rereadSettings(agent: RunningAgent): SettingsReloadResult {
  const { inputs: before, lastKnown } = agent;
  const whole = attempt(agent, lastKnown);
  // An agent that is still waiting for missing files has no earlier kubelet settings to fall back on.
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

function attempt({ env, inputs: before, capacities }: RunningAgent, known: LastKnown): SettingsReloadResult {
  const warnings: Parameters<Io['warn']>[] = [];
  try {
    const io: Io = { ...env.io, warn: (...warning) => void warnings.push(warning) };
    const configured = readSettings({ ...env, io }, known);
    const { node, missing } = configured;
    const fitted = fittedToCapacities(
      node.stats.kind === 'cgroup' ? readCapacities(node) : capacities,
      configured,
    );
    const error =
      (missing[0] && formatDiagnostic(missing[0].diagnostic)) ??
      newImpossibleAmount(before, fitted) ??
      goneFileError(before, fitted);
    return {
      configured,
      usable: error === undefined ? fitted : undefined,
      error,
      awaited: missing,
      warnings,
    };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { configured: error, error: error.message, awaited: [], warnings };
  }
}

/** An enforcing agent must not fall back to the defaults because a file was moved. */
function goneFileError({ node: before }: AgentSettings, { node: now }: AgentSettings): string | undefined {
  // It is no error if the kubelet turns out to use no main configuration file, as in k3s.
  const hasMainFile = now.texts.kubelet.paths.file !== undefined;
  const gone =
    (now.files.nodeqos === undefined ? before.files.nodeqos : undefined) ??
    (hasMainFile && now.files.kubelet === undefined ? before.files.kubelet : undefined);
  return (
    gone &&
    `${gone} is gone; the current settings remain in effect until it is back, or until a restart loads the defaults`
  );
}
