import type { Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { NodeCondition, Signal, Threshold } from '#config/signal.ts';
import { CAPACITY, type SimSignal } from '../fakes/simulation/sim-node.ts';
import { requestBytes } from './pod-rules.ts';

// The order of thresholds and of pods, as the reference has it.

export const CONDITIONS: Readonly<Record<SimSignal, NodeCondition>> = {
  'memory.available': 'MemoryPressure',
  'allocatableMemory.available': 'MemoryPressure',
  'nodefs.available': 'DiskPressure',
  'pid.available': 'PIDPressure',
};
export const URGENCY: readonly NodeCondition[] = ['MemoryPressure', 'PIDPressure', 'DiskPressure'];

export function usageOf({ cgroupUid }: Pod, usage: UsageByUid): PodUsage | undefined {
  return cgroupUid === undefined ? undefined : usage.get(cgroupUid);
}

/** By how much a pod exceeds its request; of PIDs, how many it uses. undefined: unmeasured. */
export function overRequest(pod: Pod, usage: UsageByUid, signal: Signal): bigint | undefined {
  const used = amountOf(signal, usageOf(pod, usage));
  if (used === undefined || signal === 'pid.available') return used;
  return used - requestBytes(pod, signal === 'nodefs.available' ? 'ephemeral-storage' : 'memory');
}

/** What a pod uses of what a signal is about. */
export function amountOf(signal: Signal, usage: PodUsage | undefined): bigint | undefined {
  if (signal === 'pid.available') return usage?.processCount;
  return signal === 'nodefs.available' ? usage?.ephemeralStorageBytes : usage?.memoryWorkingSetBytes;
}

/** By places one after the other; each gives which of two is smaller in it. */
export function moreUrgent(a: Threshold, b: Threshold): number {
  const place = ({ type, signal, value }: Threshold): readonly (number | string | bigint)[] => [
    type === 'hard' ? 0 : 1,
    URGENCY.indexOf(CONDITIONS[signal as SimSignal]),
    signal,
    amountIn(value, CAPACITY[signal as SimSignal]),
  ];
  return compared(place(a), place(b));
}

export function ranked(pods: readonly Pod[], usage: UsageByUid, signal: Signal): readonly Pod[] {
  const place = (pod: Pod): readonly (number | string | bigint)[] => {
    const used = amountOf(signal, usageOf(pod, usage));
    const priority = pod.priority ?? 0;
    const isMeasured = used === undefined ? 0 : 1;
    if (signal === 'pid.available') return [priority, isMeasured, -(used ?? 0n), ...identity(pod)];
    const over =
      (used ?? 0n) - requestBytes(pod, signal === 'nodefs.available' ? 'ephemeral-storage' : 'memory');
    return [isMeasured, over > 0n ? 0 : 1, priority, isMeasured === 0 ? 0n : -over, ...identity(pod)];
  };
  return pods.toSorted((a, b) => compared(place(a), place(b)));
}

export function byIdentity(a: Pod, b: Pod): number {
  return compared(identity(a), identity(b));
}

function identity({ namespace, name, uid }: Pod): readonly string[] {
  return [namespace, name, uid ?? ''];
}

function compared(
  a: readonly (number | string | bigint)[],
  b: readonly (number | string | bigint)[],
): number {
  for (const [index, one] of a.entries()) {
    const other = b[index];
    if (other === undefined || one === other) continue;
    return one < other ? -1 : 1;
  }
  return 0;
}
