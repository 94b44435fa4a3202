// Turns the usage-based memory.min computed in track-node.ts into the values to write, each with its reason.
import { humanLimit, sumOf } from '#config/numbers/bytes.ts';
import { floorToPage } from '../../tree/memory-files.ts';
import type { DesiredValue, QosInputs, QosPod } from '../model.ts';
import { plannedProtection, strongestProtectionBytes } from '../protection.ts';
import type { NodeMins, PodMin, ProtectedPod } from './track-node.ts';

type UsageBasedValue = Pick<DesiredValue, 'desired' | 'reason' | 'followsUsage' | 'pinning'>;
/** The usage-based values of one file, by cgroup. */
export type UsageBasedValues = ReadonlyMap<string, UsageBasedValue>;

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
export function usageBasedMinValues(node: NodeMins, inputs: QosInputs): UsageBasedValues {
  const values = new Map(sumValues(node, inputs));
  for (const [cgroup, pod] of node.pods) {
    const min = podMin(pod, inputs.node.pageSizeBytes);
    if (min !== undefined) values.set(cgroup, min);
  }
  return values;
}

/** A pod's lowered memory.min; undefined while the value planned from its request applies. */
function podMin(
  { need, value, plannedBytes, minBytes }: PodMin,
  pageSizeBytes: number,
): UsageBasedValue | undefined {
  if (minBytes < value.bytes) {
    const reason = 'the node cannot spare more page cache';
    return { desired: floorToPage(minBytes, pageSizeBytes), reason, followsUsage: true, pinning: 'bounded' };
  }
  if (value.bytes >= plannedBytes) return undefined;
  const reason = `follows what the pod needs, ${humanLimit(value.wantedBytes)} of the ${humanLimit(need.use.currentBytes)} in memory.current: the rest is idle page cache`;
  return { desired: floorToPage(value.bytes, pageSizeBytes), reason, followsUsage: true };
}

function sumValues(
  { sums, isBounded }: NodeMins,
  { layout, node, policy }: QosInputs,
): readonly (readonly [string, UsageBasedValue])[] {
  const minOf = (...classes: readonly ('Guaranteed' | 'Burstable')[]): UsageBasedValue => {
    const parts = classes.map((name) => (name === 'Guaranteed' ? sums.guaranteed : sums.burstable).sum);
    const desired = sumOf(parts, ({ bytes }) => floorToPage(bytes, node.pageSizeBytes));
    const wantedBytes = sumOf(parts, (part) => part.wantedBytes);
    const reason = `follows what ${classes.join(' and ')} pods use of their protection: ${humanLimit(wantedBytes)}, plus room to grow`;
    return { desired, reason, followsUsage: true, ...(isBounded && { pinning: 'bounded' }) };
  };
  if (policy.scheme.min === 'Guaranteed') return [[layout.kubepods, minOf('Guaranteed')]];
  return [
    [layout.kubepods, minOf('Guaranteed', 'Burstable')],
    [layout.burstable, minOf('Burstable')],
  ];
}
