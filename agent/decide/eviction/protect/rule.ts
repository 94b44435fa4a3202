// The eviction rule of `profile: protect`: whether an eviction is due, which pod goes, and why.
//
// It starts from the cause of a shortage: a pod that is over its request and at least 100Mi above its earlier peak (causes.ts).
// A shortage without a cause is left to the kubelet. ../verdict/by-cause.ts applies the result to the ranking.

import type { RoomReason } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Candidate } from '../ranking/candidate.ts';
import type { Growth, PodGain } from './causes.ts';
import { type Headroom, untilOomMarginBytes } from './headroom.ts';

export interface MemoryShortage {
  readonly growth: Growth;
  readonly headroom: Headroom;
  /** How fast the pods' total usage is rising right now. */
  readonly podsBytesPerMs: number;
  /** Whether the node stalls for lack of memory, and no eviction is under way that may end that. */
  readonly isStalled: boolean;
  /** Whether the time for making room for this cause has run out (room.ts). */
  readonly isOutOfTime: (cause: Pod) => boolean;
  /** The pods that are over their requests and may be evicted, in the kubelet's order. */
  readonly evictable: readonly Candidate[];
  /** A pod's memory that reclaim cannot take. */
  readonly heldBytes: (pod: Pod) => bigint;
  /** Whether a pod was spared in an earlier shortage, and no other such pod has been evicted in this one (spared.ts). */
  readonly wasSpared: (pod: Pod) => boolean;
}

export type Cause = Candidate & PodGain;

export type Assessment = { readonly isDue: boolean } & (
  | { readonly reason: 'no-cause'; readonly victim?: undefined }
  | { readonly reason: 'bounded-growth'; readonly victim?: undefined; readonly cause: Cause }
  | { readonly reason: RoomReason; readonly victim: Candidate; readonly cause: Cause }
  | {
      readonly reason: 'growth';
      readonly victim: Candidate;
      readonly cause: Cause;
      readonly spared: readonly Pod[];
    }
);

export function assess(shortage: MemoryShortage): Assessment {
  // An eviction is due when the kernel or the kubelet is about to take a pod anyway, or the node stalls.
  const isDue = shortage.isStalled || untilDue(shortage.headroom, shortage.podsBytesPerMs).bytes < 0n;
  const cause = mainCause(shortage);
  if (cause === undefined) return { isDue, reason: 'no-cause' };

  // 1. Limits end all present growth within what is left: nobody goes.
  const { toOomBytes, toKubeletBytes = toOomBytes } = shortage.headroom;
  const leftBytes = least(toOomBytes, toKubeletBytes);
  if (endsWithin(leftBytes, shortage.growth)) return { isDue, reason: 'bounded-growth', cause };

  // 2. A pod of lower priority can make room for the cause.
  const lower = lowerPriorityVictim(cause, shortage, leftBytes);
  if (lower !== undefined) return { isDue, reason: 'lower-priority', victim: lower, cause };

  // 3. A pod would be spared a second time. If it has leaked, one job after another would otherwise be evicted in its place.
  const spared = alternativesTo(cause, shortage).filter(({ over }) => over > cause.over);
  const again = spared.find(({ pod }) => shortage.wasSpared(pod));
  if (again !== undefined) return { isDue, reason: 'spared-before', victim: again, cause };

  // 4. Otherwise the cause goes.
  return { isDue, reason: 'growth', victim: cause, cause, spared: spared.map(({ pod }) => pod) };
}

/**
 * nodeqos evicts this far above the kubelet's threshold, so that a slowly leaking pod has time to handle SIGTERM before the
 * kubelet evicts another pod.
 */
const KUBELET_MARGIN_BYTES = 32n * MIB;

/**
 * How much further available memory may fall before an eviction is due (negative once it is), and whether the OOM killer or the
 * kubelet would act first if nodeqos did not. An eviction is never due above the threshold of `profile: protect`.
 */
export function untilDue(
  headroom: Headroom,
  bytesPerMs: number,
): { readonly bytes: bigint; readonly before: 'oom-killer' | 'kubelet' } {
  const { toKubeletBytes, toThresholdBytes } = headroom;
  const oomBytes = untilOomMarginBytes(headroom, bytesPerMs);
  const kubeletBytes = toKubeletBytes === undefined ? oomBytes : toKubeletBytes - KUBELET_MARGIN_BYTES;
  return {
    bytes: greatest(toThresholdBytes, least(oomBytes, kubeletBytes)),
    before: kubeletBytes < oomBytes ? 'kubelet' : 'oom-killer',
  };
}

/** The evictable cause that has grown the most, although those marked `evict: first` or stuck at memory.high go before the rest. */
function mainCause({ growth, evictable }: MemoryShortage): Cause | undefined {
  return evictable
    .flatMap((one) => growth.causes.filter(({ pod }) => pod === one.pod).map((gain) => ({ ...one, ...gain })))
    .toSorted(
      orderedBy(
        whereFirst(({ firstBy }) => firstBy !== undefined),
        byNumber(({ countedBytes }) => -countedBytes),
      ),
    )[0];
}

/** Whether the growing pods reach their memory limits before they have taken more than this. */
function endsWithin(bytes: bigint, { untilLimitsBytes }: Growth): boolean {
  return untilLimitsBytes !== undefined && untilLimitsBytes <= bytes;
}

/**
 * The first pod of lower priority that holds as much as the cause has gained. A leak has soon gained more than any neighbour
 * holds, so it seldom costs a second one. Smaller pods qualify only if together they let the growth reach its limits.
 */
export function lowerPriorityVictim(
  cause: Cause,
  shortage: MemoryShortage,
  leftBytes: bigint,
): Candidate | undefined {
  const lower = alternativesTo(cause, shortage).filter((one) => hasLowerPriority(one, cause));
  const large = lower.find(({ pod }) => shortage.heldBytes(pod) >= cause.largestBytes);
  const excessBytes = lower.reduce((sum, { over }) => sum + over, 0n);
  return large ?? (endsWithin(leftBytes + excessBytes, shortage.growth) ? lower[0] : undefined);
}

function hasLowerPriority(one: Candidate, other: Candidate): boolean {
  return one.isPriorityUnknown !== true && other.isPriorityUnknown !== true && one.priority < other.priority;
}

/** The pods that the kubelet would evict before the cause. There are none once the time for asking has run out. */
function alternativesTo(cause: Cause, { evictable, isOutOfTime }: MemoryShortage): readonly Candidate[] {
  if (isOutOfTime(cause.pod)) return [];
  return evictable.slice(
    0,
    evictable.findIndex(({ pod }) => pod === cause.pod),
  );
}
