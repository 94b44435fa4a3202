import { Failure } from '../../exit.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import type { MemoryQosReconciler } from '../../run/memory-qos/reconciler.ts';
import type { LoadResult } from '../../run/reload.ts';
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
export interface LongLived {
  /** Clients of replaced configurations: a running eviction may still be using them. */
  readonly formerClients: RemoteClients[];
  readonly access: NodeWriteAccess;
  readonly memoryQos: MemoryQosReconciler;
  readonly current: { inputs: AgentInputs };
}

/**
 * Reads everything again. Nothing changes if the configuration is rejected or its file has disappeared: an enforcing agent
 * must not fall back to the defaults because a file was moved.
 */
export function reloadConfiguration(
  env: AgentEnvironment,
  { access, memoryQos, current, formerClients }: LongLived,
): LoadResult {
  try {
    const inputs = readAgentInputs(env);
    const { inputs: before } = current;
    const gone = goneFile(before, inputs);
    if (gone !== undefined) {
      return {
        kind: 'refused',
        sentence: `${gone} is gone; the settings in force stay until it is back, or until a restart takes the defaults`,
      };
    }
    const config = activeConfiguration(inputs, env, access, memoryQos);
    memoryQos.use(memoryQosRules(inputs, env));
    const { lastGood } = before.pods.list;
    if (lastGood !== undefined) inputs.pods.list.adopt(lastGood);
    inputs.taints.adopt(before.taints);
    current.inputs = inputs;
    before.pods.stop();
    before.summary?.stop();
    formerClients.push(before.peers);
    // Not awaited: until the new source responds, the previous source's list stays in use.
    void inputs.pods.first();
    void inputs.summary?.first(before.summary?.now());
    return {
      kind: 'loaded',
      loaded: { config, settings: comparable(inputs), later: changesNeedingRestart(before, inputs) },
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
function changesNeedingRestart(
  { settings: before }: AgentInputs,
  { settings: now }: AgentInputs,
): readonly string[] {
  const taken = (settings: AgentInputs['settings']) => {
    const { listen, page, stateDir, audit, log, trace, api } = settings;
    const { events, conditions, taints } = api;
    return {
      listen,
      page,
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
