// The thresholds in force on a node. Under the profile protect they depend on the node, which is read for them here.

import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { derivesThresholds, evictionThresholds } from '#config/policy.ts';
import type { Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import { type EvictionPolicy, evictionPolicy } from '../decide/eviction/state/policy.ts';
import { withCapacities } from '../decide/eviction/thresholds/thresholds.ts';
import type { Compatibility } from '../decide/pods/resources.ts';
import { signalReadings } from '../decide/signals/signals.ts';
import type { NodeObject, Readings } from '../model/node.ts';
import { isClusterSource } from '../model/pod.ts';
import { liveKubelet } from '../observe/node/kubelet-process.ts';
import type { Machine } from '../observe/node/machine.ts';
import { readNodeCounters } from '../observe/node/node-counters.ts';
import { readHiddenMemory } from '../observe/node/own-memory.ts';
import type { Configuration } from './configuration.ts';
import type { InputRoot } from './root.ts';

/** The part of a NodeSetup that the facts are read from. */
export interface FactSources {
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  readonly layout: CgroupLayout;
  readonly machine: Machine;
  readonly nodeqos: Pick<NodeQosSettings, 'pods'>;
  readonly namedSource?: string;
  readonly nodeObject?: NodeObject;
}

/** Reads what derived thresholds depend on. `isKubeletSeen` spares the search for one. Throws nothing. */
export function readNodeFacts(node: FactSources, isKubeletSeen?: boolean): NodeFacts {
  const { root, layout, machine } = node;
  const known = defined({ capacityBytes: machine.memoryCapacityBytes });
  // Offline, the node's files come from its kubelet.
  if (root === undefined) return { hasKubelet: true, ...known };
  const hasKubelet = impliesKubelet(node) || (isKubeletSeen ?? liveKubelet(root) !== undefined);
  return withCapacities(
    { hasKubelet, ...known, kernelBytes: readHiddenMemory(root)?.kernelBytes },
    signalReadings(readNodeCounters(root, layout, machine).counters),
  );
}

/** A node of a cluster has a kubelet, also while that is down or out of sight. */
function impliesKubelet({ root, nodeqos, namedSource, nodeObject }: FactSources): boolean {
  const source = namedSource ?? nodeqos.pods.source;
  const { kubeletStartup, statsSummary } = root?.captured ?? {};
  return (
    isClusterSource(source) ||
    [nodeObject, kubeletStartup, statsSummary].some((evidence) => evidence !== undefined)
  );
}

type ConfiguredNode = FactSources & Pick<Configuration, 'kubelet' | 'nodeqos'>;

/** The thresholds that the agent has on this node. `readings` tell the capacity where only a summary has it. */
export function thresholdsOf(node: ConfiguredNode, readings: Readings): readonly Threshold[] {
  return evictionThresholds(node.kubelet, node.nodeqos, factsFor(node, readings));
}

/** The same for the whole policy. */
export function policyOf(node: ConfiguredNode, readings: Readings, compat: Compatibility): EvictionPolicy {
  return evictionPolicy(node.kubelet, node.nodeqos, compat, factsFor(node, readings));
}

function factsFor(node: ConfiguredNode, readings: Readings): NodeFacts {
  // The search for a kubelet goes through every process.
  const isKubeletSeen = derivesThresholds(node.nodeqos) ? undefined : false;
  return withCapacities(readNodeFacts(node, isKubeletSeen), readings);
}
