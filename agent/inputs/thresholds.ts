// Computes a node's effective eviction thresholds. Under the profile protect they depend on facts about the node, which are read
// here.

import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import { evictionThresholds } from '#config/policy.ts';
import type { Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import { type EvictionPolicy, evictionPolicy } from '../decide/eviction/state/policy.ts';
import { withCapacities } from '../decide/eviction/thresholds/thresholds.ts';
import type { Compatibility } from '../decide/pods/resources.ts';
import { signalReadings } from '../decide/signals/signals.ts';
import type { Readings } from '../model/node.ts';
import type { Machine } from '../observe/node/machine.ts';
import { readNodeCounters } from '../observe/node/node-counters.ts';
import { readHiddenMemory } from '../observe/node/own-memory.ts';
import type { Configuration } from './configuration.ts';
import { type KubeletEvidenceSources, kubeletEvidenceOf } from './kubelet-evidence.ts';

/** The part of a NodeSetup that the facts are read from. */
export interface FactSources extends KubeletEvidenceSources {
  readonly layout: CgroupLayout;
  readonly machine: Machine;
}

/** Reads the facts that derived thresholds depend on. Never throws. */
export function readNodeFacts(node: FactSources): NodeFacts {
  const { root, layout, machine } = node;
  const known = {
    hasKubelet: kubeletEvidenceOf(node) !== undefined,
    ...defined({ capacityBytes: machine.memoryCapacityBytes }),
  };
  if (root === undefined) return known;
  return withCapacities(
    { ...known, kernelBytes: readHiddenMemory(root)?.kernelBytes },
    signalReadings(readNodeCounters(root, layout, machine).counters),
  );
}

type ConfiguredNode = FactSources & Pick<Configuration, 'kubelet' | 'nodeqos'>;

/** The agent's thresholds on this node. `readings` supply any capacity that is known only from a summary. */
export function thresholdsOf(node: ConfiguredNode, readings: Readings): readonly Threshold[] {
  return evictionThresholds(node.kubelet, node.nodeqos, factsFor(node, readings));
}

/** Like `thresholdsOf`, but returns the whole eviction policy. */
export function policyOf(node: ConfiguredNode, readings: Readings, compat: Compatibility): EvictionPolicy {
  return evictionPolicy(node.kubelet, node.nodeqos, compat, factsFor(node, readings));
}

function factsFor(node: ConfiguredNode, readings: Readings): NodeFacts {
  return withCapacities(readNodeFacts(node), readings);
}
