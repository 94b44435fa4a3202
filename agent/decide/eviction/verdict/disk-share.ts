// A kubelet deletes unused images before it evicts for disk pressure. nodeqos cannot do that, so it evicts only if pods use a
// substantial part of the disk.

import { podName } from '#agent/decide/pods/pod.ts';
import { isDiskSignal, isImageFilesystem } from '#agent/decide/signals/usage.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { QueueEntry, Shortage } from './context.ts';
import type { DiskConsumer, SkipReason } from './reasons.ts';

/** Blocks evictions for a met disk threshold while the evictable pods together use less than half of the threshold's amount. */
export function checkDiskShare(queue: readonly QueueEntry[], shortage: Shortage): SkipReason | undefined {
  const { signal, threshold, observation, policy, isAhead } = shortage;
  if (!isDiskSignal(signal) || policy.compat === 'kubelet' || isAhead === true) return undefined;
  const reading = observation.readings.get(signal);
  if (threshold === undefined || reading === undefined) return undefined;
  const needed = (amountIn(threshold.value, reading.capacity) + 1n) / 2n;
  // Count no usage on a split image filesystem: pods are ranked by their writable layers, which are on another disk.
  const isOnlyImages = observation.layout === 'split' && isImageFilesystem(signal, observation.layout);
  const held = isOnlyImages ? 0n : totalUsageOf(queue.filter(({ skipReason }) => skipReason === undefined));
  if (held >= needed) return undefined;
  const holder = isOnlyImages ? ({ kind: 'images' } as const) : otherDiskConsumer(queue, needed, shortage);
  return { kind: 'pods-hold-little', signal, held, needed, holder };
}

function totalUsageOf(entries: readonly QueueEntry[]): bigint {
  return entries.reduce((sum, { candidate }) => sum + (candidate.usage ?? 0n), 0n);
}

/**
 * Finds what else fills the disk. Files outside the pods are blamed only if every pod is measured, and all pods together use
 * little.
 */
function otherDiskConsumer(
  queue: readonly QueueEntry[],
  needed: bigint,
  { signal, observation }: Shortage,
): DiskConsumer {
  const [largest] = queue
    .filter(({ skipReason }) => skipReason !== undefined)
    .toSorted((a, b) => Number(totalUsageOf([b]) - totalUsageOf([a])));
  if (largest?.skipReason !== undefined && totalUsageOf(queue) >= needed)
    return { kind: 'skipped-pod', pod: podName(largest.candidate.pod), behind: largest.skipReason };
  const unmeasured = queue.filter(({ candidate }) => candidate.usage === undefined);
  const count = unmeasured.length + (observation.unlistedPods ?? 0);
  if (count > 0) return { kind: 'unmeasured-pods', count };
  return { kind: isImageFilesystem(signal, observation.layout) ? 'images' : 'other-files' };
}
