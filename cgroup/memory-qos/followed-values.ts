// Turns the usage-based memory.min computed in followed-node.ts into the values to write, each with its reason.
import { humanLimit, sumOf } from '#config/numbers/bytes.ts';
import { floorToPage } from '../tree/memory-files.ts';
import type { FollowedNode, FollowedPod, ProtectedPod } from './followed-node.ts';
import type { DesiredValue, QosInputs, QosPod } from './model.ts';
import { plannedProtection, strongestProtectionBytes } from './protection.ts';

type FollowedValue = Pick<DesiredValue, 'desired' | 'reason' | 'followsUsage' | 'loan'>;
/** The usage-based values of one file, by cgroup. */
export type FollowedValues = ReadonlyMap<string, FollowedValue>;

/** The pod's planned protection as a one-element array; empty if the pod is BestEffort, unprotected or without a cgroup. */
export function protectedPod(pod: QosPod, inputs: QosInputs): readonly ProtectedPod[] {
  const { minBytes } = plannedProtection(pod, inputs);
  const { cgroup, qosClass, overrides } = pod;
  const plannedBytes = strongestProtectionBytes(pod, inputs);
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

/** The usage-based values of memory.min that replace the ones planned from requests. */
export function followedValues(node: FollowedNode, inputs: QosInputs): FollowedValues {
  const values = new Map(sumValues(node, inputs));
  for (const [cgroup, pod] of node.pods) {
    const min = podMin(pod, inputs.node.pageSizeBytes);
    if (min !== undefined) values.set(cgroup, min);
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
  { sums, isBounded }: FollowedNode,
  { layout, node, policy }: QosInputs,
): readonly (readonly [string, FollowedValue])[] {
  const minOf = (...classes: readonly ('Guaranteed' | 'Burstable')[]): FollowedValue => {
    const parts = classes.map((name) => (name === 'Guaranteed' ? sums.guaranteed : sums.burstable).sum);
    const desired = sumOf(parts, ({ bytes }) => floorToPage(bytes, node.pageSizeBytes));
    const wantedBytes = sumOf(parts, (part) => part.wantedBytes);
    const reason = `follows what ${classes.join(' and ')} pods use of their protection: ${humanLimit(wantedBytes)}, plus room to grow`;
    return { desired, reason, followsUsage: true, ...(isBounded && { loan: 'bounded' }) };
  };
  if (policy.scheme.min === 'Guaranteed') return [[layout.kubepods, minOf('Guaranteed')]];
  return [
    [layout.kubepods, minOf('Guaranteed', 'Burstable')],
    [layout.burstable, minOf('Burstable')],
  ];
}
