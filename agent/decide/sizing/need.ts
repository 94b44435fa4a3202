// Estimates the memory that one running container needs. Page cache that is read only once stays inactive and is never reread, so
// it does not raise the estimate.

import type { Lru } from '#agent/model/node.ts';
import type { LimitEvents } from '#agent/model/rereads.ts';
import type { ContainerHistory, ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { memoryLimitBytes } from '../pods/resources.ts';
import { lastMinute, unreclaimableBytes } from './samples.ts';

/** A container is thrashing if in one minute it rereads a quarter of its page cache, and at least `leastBytes`. */
const THRASHING = { cacheDivisor: 4n, leastBytes: 8n * MIB } as const;
/** A single reading has only lifetime totals, so it counts as thrashing only if the rereads are this many times the page cache. */
const LIFETIME_THRASHING_TIMES = 8n;
/**
 * Caps the estimate of missing page cache, since refaults show only roughly how much is missing. The next week of history corrects
 * it.
 */
const MISSING = { timesCache: 3n, orBytes: 256n * MIB } as const;

/** The part of a history that one reading gives. */
export type ContainerNeed = Pick<
  ContainerHistory,
  | 'heldBytes'
  | 'neededBytes'
  | 'thrashedAtBytes'
  | 'mostBytes'
  | 'peakBytes'
  | 'unjudgedCacheBytes'
  | 'hugetlbBytes'
  | 'hasOtherOomKill'
  | 'isFromSummary'
>;

export const NO_NEED: ContainerNeed = { heldBytes: 0n, neededBytes: 0n, mostBytes: 0n };

/**
 * A container's memory needs. Advice raises a size to what the container has shown that it needs, and lowers one only to what it
 * may need: everything but its idle page cache. Only the classic LRU shows which cache is idle; under the multi-generational one,
 * even cache that is read all day stays inactive. `refaultedBytes` is what it has recently reread.
 */
export function needOf(
  container: WatchedContainer,
  lru: Lru | undefined,
  refaultedBytes: bigint = lastMinute(container, container.latest.atMs).refaultedBytes,
): ContainerNeed {
  const { latest, peakBytes, inheritedBytes = 0n, missedBytes = 0n } = container;
  const shown = demonstratedNeed(latest, refaultedBytes);
  const inactiveBytes = latest.cacheBytes - latest.activeCacheBytes;
  const keptBytes = latest.currentBytes + latest.swapBytes - (lru === 'classic' ? inactiveBytes : 0n);
  return {
    ...shown,
    mostBytes: greatest(shown.neededBytes, keptBytes + missedBytes) + inheritedBytes,
    peakBytes,
    hugetlbBytes: latest.hugetlbBytes === 0n ? undefined : latest.hugetlbBytes,
    unjudgedCacheBytes: lru === 'classic' ? undefined : inactiveBytes,
    hasOtherOomKill: (latest.oomKills ?? 0n) > 0n || undefined,
  };
}

/**
 * A substitute for the recent rereads of a container that no agent has watched. Returns its lifetime rereads if it is at its limit
 * now, it or its pod has hit that limit before, and it has reread its page cache many times over. Otherwise returns 0.
 */
export function rereadBytesAtLimit({ container, latest }: WatchedContainer, ofPod: LimitEvents): bigint {
  const { currentBytes, cacheBytes, refaultedBytes, maxEvents = 0n } = latest;
  const limitBytes = memoryLimitBytes(container);
  const isAtLimit = limitBytes !== null && currentBytes * 10n >= limitBytes * 9n;
  const hasMetLimit = maxEvents + (ofPod.maxEvents ?? 0n) > 0n;
  const isOften = refaultedBytes >= LIFETIME_THRASHING_TIMES * greatest(cacheBytes, THRASHING.leastBytes);
  return isAtLimit && hasMetLimit && isOften ? refaultedBytes : 0n;
}

function demonstratedNeed(latest: ContainerSample, refaultedBytes: bigint): ContainerNeed {
  const { cacheBytes, activeCacheBytes, reclaimedBytes, currentBytes } = latest;
  // Swapped memory needs a request, but does not count towards the limit.
  const total = unreclaimableBytes(latest);
  const unreclaimable = total - latest.swapBytes;
  const rereadBytes = least(refaultedBytes, reclaimedBytes);
  const isThrashing =
    rereadBytes >= greatest(cacheBytes / THRASHING.cacheDivisor, THRASHING.leastBytes) && reusesFiles(latest);
  if (!isThrashing) return { heldBytes: unreclaimable, neededBytes: total + activeCacheBytes };
  const missingBytes = least(
    evictedCacheBytes(latest) ?? cacheBytes / 2n,
    rereadBytes,
    greatest(cacheBytes * MISSING.timesCache, MISSING.orBytes),
  );
  return {
    heldBytes: unreclaimable,
    neededBytes: total + cacheBytes + missingBytes,
    thrashedAtBytes: currentBytes,
  };
}

/**
 * Whether refaults show that the container reuses its files. A file also refaults if another cgroup had cached it, such as last
 * night's backup. So refaults count only for a container that has much active page cache, has read all its files several times
 * over, or has too little cache to show either.
 */
function reusesFiles(sample: ContainerSample): boolean {
  const { currentBytes, cacheBytes, activeCacheBytes, refaultedBytes } = sample;
  const away = evictedCacheBytes(sample);
  return (
    activeCacheBytes * 4n >= cacheBytes ||
    (away !== undefined && refaultedBytes >= 2n * (cacheBytes + away)) ||
    cacheBytes * 8n < currentBytes
  );
}

/** The container's file pages that were reclaimed and not read back; undefined if refaults of another cgroup's pages hide that. */
function evictedCacheBytes({ reclaimedBytes, refaultedBytes }: ContainerSample): bigint | undefined {
  return reclaimedBytes >= refaultedBytes ? reclaimedBytes - refaultedBytes : undefined;
}

/** A container's growth in steps of at least 5%, and the size at its last step. */
export interface StepwiseGrowth {
  readonly sinceMs: number;
  readonly steps: number;
  readonly stepBytes: bigint;
  readonly stepAtMs: number;
  /** When usage fell below `stepBytes`; unset until it does. */
  readonly fellAtMs?: number;
}

const STEP_DIVISOR = 20n;
const GROWING = { leastSteps: 3, leastAgeMs: 30_000, lastShareOfAge: 1 / 4 } as const;
/** A drop in usage this close to a container's end is ignored, since its last readings can be of its already empty cgroup. */
const DYING_MS = 5000;

export function nextStepwiseGrowth(
  growth: StepwiseGrowth | undefined,
  unreclaimable: bigint,
  atMs: number,
): StepwiseGrowth {
  if (growth === undefined) return { sinceMs: atMs, steps: 0, stepBytes: unreclaimable, stepAtMs: atMs };
  const { sinceMs, steps, stepBytes, fellAtMs = atMs } = growth;
  if (unreclaimable > stepBytes + stepBytes / STEP_DIVISOR)
    return { sinceMs, steps: steps + 1, stepBytes: unreclaimable, stepAtMs: atMs };
  return { ...growth, fellAtMs: unreclaimable < stepBytes - stepBytes / STEP_DIVISOR ? fellAtMs : undefined };
}

/**
 * Whether a container has repeatedly grown by 5%, most recently in the last quarter of its life, and has not shrunk since;
 * undefined while it is starting.
 */
export function isGrowingStepwise(growth: StepwiseGrowth, atMs: number): boolean | undefined {
  if (atMs - growth.sinceMs < GROWING.leastAgeMs) return undefined;
  return growth.fellAtMs === undefined && growth.steps >= GROWING.leastSteps && hasJustGrown(growth, atMs);
}

/** Whether a container was still growing when it was killed, however young it was. `atMs` is its last reading. */
export function wasGrowingAtExit(growth: StepwiseGrowth, atMs: number): boolean {
  const { sinceMs, steps, fellAtMs = atMs } = growth;
  if (atMs - fellAtMs > DYING_MS) return false;
  if (fellAtMs - sinceMs < DYING_MS) return steps > 0;
  return steps >= GROWING.leastSteps && hasJustGrown(growth, fellAtMs);
}

function hasJustGrown({ sinceMs, stepAtMs }: StepwiseGrowth, atMs: number): boolean {
  return atMs - stepAtMs < (atMs - sinceMs) * GROWING.lastShareOfAge;
}
