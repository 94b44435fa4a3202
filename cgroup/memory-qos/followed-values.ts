// Turns the usage-based protection computed in followed-node.ts into the values to write, each with its reason.
import { humanLimit } from '#config/numbers/bytes.ts';
import { floorToPage, type MemoryFile } from '../tree/memory-files.ts';
import type { ClassSums, FollowedNode, FollowedPod, ProtectedPod } from './followed-node.ts';
import type { DesiredValue, QosInputs, QosPod } from './model.ts';
import { plannedProtection } from './protection.ts';
import { releaseRules } from './releases.ts';

type FollowedValue = Pick<DesiredValue, 'desired' | 'reason' | 'followsUsage' | 'loan'>;
type Files = Readonly<Partial<Record<MemoryFile, FollowedValue>>>;
/** The usage-based values, by cgroup and then by file. */
export type FollowedValues = ReadonlyMap<string, Files>;

/** The pod's planned protection as a one-element array; empty if the pod is BestEffort, unprotected or without a cgroup. */
export function protectedPod(pod: QosPod, inputs: QosInputs): readonly ProtectedPod[] {
  const { minBytes, lowBytes } = plannedProtection(pod, inputs);
  const { cgroup, qosClass, overrides } = pod;
  const plannedBytes = minBytes + lowBytes;
  if (cgroup === null || plannedBytes === 0n || qosClass === 'BestEffort') return [];
  return [
    {
      cgroup,
      isGuaranteed: qosClass === 'Guaranteed',
      file: minBytes > 0n ? 'memory.min' : 'memory.low',
      plannedBytes,
      yieldsIdleCache: overrides?.protection?.value !== 'kubelet',
    },
  ];
}

/** The usage-based memory.min and memory.low values that replace the ones planned from requests. */
export function followedValues(node: FollowedNode, inputs: QosInputs): FollowedValues {
  const values = new Map(sumValues(node, inputs));
  for (const [cgroup, pod] of node.pods) {
    const min = podMin(pod, inputs.node.pageSizeBytes);
    if (min !== undefined) values.set(cgroup, { 'memory.min': min });
  }
  return values;
}

/** A pod's lowered memory.min; undefined while the value planned from its request applies. */
function podMin(
  { need, value, plannedBytes, minBytes }: FollowedPod,
  pageSizeBytes: number,
): FollowedValue | undefined {
  if (minBytes < value.bytes) {
    const reason = 'the node cannot spare more page cache';
    return { desired: floorToPage(minBytes, pageSizeBytes), reason, followsUsage: true, loan: 'bounded' };
  }
  if (value.bytes >= plannedBytes) return undefined;
  const reason = `follows what the pod needs, ${humanLimit(value.wantedBytes)} of the ${humanLimit(need.use.currentBytes)} in memory.current: the rest is idle page cache`;
  return { desired: floorToPage(value.bytes, pageSizeBytes), reason, followsUsage: true };
}

function sumValues(
  { min, low, isBounded }: FollowedNode,
  { layout, node, policy }: QosInputs,
): readonly (readonly [string, Files])[] {
  const value = (of: ClassSums, ...classes: readonly ('Guaranteed' | 'Burstable')[]): FollowedValue => {
    const sums = classes.map((name) => (name === 'Guaranteed' ? of.guaranteed : of.burstable).sum);
    const desired = sums.reduce((all, { bytes }) => all + floorToPage(bytes, node.pageSizeBytes), 0n);
    const wantedBytes = sums.reduce((all, sum) => all + sum.wantedBytes, 0n);
    const reason = `follows what ${classes.join(' and ')} pods use of their protection: ${humanLimit(wantedBytes)}, plus room to grow`;
    return { desired, reason, followsUsage: true, ...(of === min && isBounded && { loan: 'bounded' }) };
  };
  const { isTiered, hasRootLow } = releaseRules(policy);
  if (isTiered) {
    const rootLow = hasRootLow ? value(low, 'Burstable') : undefined;
    return [[layout.kubepods, { 'memory.min': value(min, 'Guaranteed'), 'memory.low': rootLow }]];
  }
  return [
    [layout.kubepods, { 'memory.min': value(min, 'Guaranteed', 'Burstable') }],
    [layout.burstable, { 'memory.min': value(min, 'Burstable') }],
  ];
}
