// A kubelet deletes unused images before it evicts for a disk. nodeqos cannot, so it evicts only where pods hold much of the disk.

import { podName } from '#agent/decide/pods/pod.ts';
import { holdsImages, isDiskSignal } from '#agent/decide/signals/usage.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { QueueEntry, Shortage } from './context.ts';
import type { DiskHolder, SkipReason } from './reasons.ts';

/** Blocks evictions for a met disk threshold while the evictable pods together hold less than half of its amount. */
export function checkDiskShare(queue: readonly QueueEntry[], shortage: Shortage): SkipReason | undefined {
  const { signal, threshold, observation, policy, isAhead } = shortage;
  if (!isDiskSignal(signal) || policy.compat === 'kubelet' || isAhead === true) return undefined;
  const reading = observation.readings.get(signal);
  if (threshold === undefined || reading === undefined) return undefined;
  const needed = (amountIn(threshold.value, reading.capacity) + 1n) / 2n;
  // For a split image filesystem, pods are ranked by their writable layers, which are on another disk.
  const isOnlyImages = observation.layout === 'split' && holdsImages(signal, observation.layout);
  const held = isOnlyImages ? 0n : heldBy(queue.filter(({ skipReason }) => skipReason === undefined));
  if (held >= needed) return undefined;
  const holder = isOnlyImages ? ({ kind: 'images' } as const) : holderOfRest(queue, needed, shortage);
  return { kind: 'pods-hold-little', signal, held, needed, holder };
}

function heldBy(entries: readonly QueueEntry[]): bigint {
  return entries.reduce((sum, { candidate }) => sum + (candidate.usage ?? 0n), 0n);
}

/** Files outside the pods are blamed only if every pod is measured, and all of them together hold little. */
function holderOfRest(
  queue: readonly QueueEntry[],
  needed: bigint,
  { signal, observation }: Shortage,
): DiskHolder {
  const [largest] = queue
    .filter(({ skipReason }) => skipReason !== undefined)
    .toSorted((a, b) => Number(heldBy([b]) - heldBy([a])));
  if (largest?.skipReason !== undefined && heldBy(queue) >= needed)
    return { kind: 'skipped-pod', pod: podName(largest.candidate.pod), behind: largest.skipReason };
  const unmeasured = queue.filter(({ candidate }) => candidate.usage === undefined);
  const count = unmeasured.length + (observation.unlistedPods ?? 0);
  if (count > 0) return { kind: 'unmeasured-pods', count };
  return { kind: holdsImages(signal, observation.layout) ? 'images' : 'other-files' };
}
