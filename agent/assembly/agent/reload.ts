import { Failure } from '../../exit.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import type { MemoryQosReconciler } from '../../run/memory-qos/reconciler.ts';
import type { Loading } from '../../run/reload.ts';
import { settingsDiff } from '../../text/settings-diff.ts';
import {
  type AgentEnvironment,
  type AgentInputs,
  activeConfiguration,
  memoryQosRules,
  readAgentInputs,
} from './setup.ts';
import type { NodeWriteAccess } from './write-access.ts';

/** What survives a reload. */
export interface Lasting {
  /** Clients of replaced configurations: a running eviction may still be using them. */
  readonly formerPeers: RemoteClients[];
  readonly hold: NodeWriteAccess;
  readonly memoryQos: MemoryQosReconciler;
  readonly inForce: { run: AgentInputs };
}

/**
 * Reads everything again. Nothing changes if the configuration is rejected or its file has disappeared: an enforcing agent
 * must not fall back to the defaults because a file was moved.
 */
export function reloadConfiguration(
  parts: AgentEnvironment,
  { hold, memoryQos, inForce, formerPeers }: Lasting,
): Loading {
  try {
    const run = readAgentInputs(parts);
    const { run: before } = inForce;
    const gone = goneFile(before, run);
    if (gone !== undefined) {
      return {
        kind: 'refused',
        sentence: `${gone} is gone; the settings in force stay until it is back, or until a restart takes the defaults`,
      };
    }
    const setup = activeConfiguration(run, parts, hold, memoryQos);
    memoryQos.use(memoryQosRules(run, parts));
    const { lastGood } = before.pods.list;
    if (lastGood !== undefined) run.pods.list.adopt(lastGood);
    run.taints.adopt(before.taints);
    inForce.run = run;
    before.pods.stop();
    before.summary?.stop();
    formerPeers.push(before.peers);
    // Not awaited: until the new source responds, the previous source's list stays in use.
    void run.pods.first();
    void run.summary?.first(before.summary?.now());
    return {
      kind: 'loaded',
      loaded: { setup, settings: comparable(run), later: changedForLater(before, run) },
    };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { kind: 'refused', sentence: error.message };
  }
}

/** The effective settings of both configurations, as a reload compares them. */
export function comparable({ node, settings }: AgentInputs): object {
  return { ...settings, kubelet: node.kubelet };
}

/** The changed settings that are read only at startup, so that the log can say that they need a restart. */
function changedForLater(
  { settings: before }: AgentInputs,
  { settings: now }: AgentInputs,
): readonly string[] {
  const taken = (settings: AgentInputs['settings']) => {
    const { listen, stateDir, audit, log, trace, api } = settings;
    const { events, conditions, taints } = api;
    return {
      listen,
      stateDir,
      audit,
      log,
      api: { events, conditions, taints },
      trace: { maxBytes: trace.maxBytes },
    };
  };
  return settingsDiff(taken(before), taken(now)).map((line) => line.replace(/:.*/s, ''));
}

function goneFile({ node: before }: AgentInputs, { node: now }: AgentInputs): string | undefined {
  if (before.files.nodeqos !== undefined && now.files.nodeqos === undefined) return before.files.nodeqos;
  return now.files.kubelet === undefined ? before.files.kubelet : undefined;
}
