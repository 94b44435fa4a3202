// What one running container needs. Page cache that is read once stays inactive and is never read back, so it counts for nothing.
import { greatest, least, MIB } from '../../../config/numbers/bytes.ts';
import type { ContainerSample, WatchedContainer } from '../../model/sizing.ts';
import { heldBytes, lastMinute } from './samples.ts';

/** It thrashes if it reads back a quarter of its page cache in a minute, and at least this much. */
const THRASHING = { cacheDivisor: 4n, leastBytes: 8n * MIB } as const;
/** Refaults show that page cache is missing, and only roughly how much. The next week of history corrects the guess. */
const MISSING = { timesCache: 3n, orBytes: 256n * MIB } as const;

export interface ContainerNeed {
  readonly heldBytes: bigint;
  /** That, and the page cache that it uses or lacks. */
  readonly neededBytes: bigint;
  /** Its size, if it is thrashing. */
  readonly thrashedAtBytes?: bigint;
}

export const NO_NEED: ContainerNeed = { heldBytes: 0n, neededBytes: 0n };

export function needOf(container: Pick<WatchedContainer, 'latest' | 'minute'>): ContainerNeed {
  const { latest } = container;
  const { cacheBytes, activeCacheBytes, reclaimedBytes, currentBytes } = latest;
  // What is in swap needs a request, but does not count towards the limit.
  const total = heldBytes(latest);
  const held = total - latest.swapBytes;
  const rereadBytes = least(lastMinute(container, latest.atMs).refaultedBytes, reclaimedBytes);
  const isThrashing =
    rereadBytes >= greatest(cacheBytes / THRASHING.cacheDivisor, THRASHING.leastBytes) && reusesFiles(latest);
  if (!isThrashing) return { heldBytes: held, neededBytes: total + activeCacheBytes };
  const missingBytes = least(
    awayBytes(latest) ?? cacheBytes / 2n,
    rereadBytes,
    greatest(cacheBytes * MISSING.timesCache, MISSING.orBytes),
  );
  return { heldBytes: held, neededBytes: total + cacheBytes + missingBytes, thrashedAtBytes: currentBytes };
}

/**
 * A file also refaults if another cgroup had it before, as last night's backup did. So refaults count only for a container
 * that has much active page cache, has read all its files several times over, or has too little cache to show either.
 */
function reusesFiles(sample: ContainerSample): boolean {
  const { currentBytes, cacheBytes, activeCacheBytes, refaultedBytes } = sample;
  const away = awayBytes(sample);
  return (
    activeCacheBytes * 4n >= cacheBytes ||
    (away !== undefined && refaultedBytes >= 2n * (cacheBytes + away)) ||
    cacheBytes * 8n < currentBytes
  );
}

/** The rest of its files: what reclaim took and has not come back. undefined if such foreign refaults hide it. */
function awayBytes({ reclaimedBytes, refaultedBytes }: ContainerSample): bigint | undefined {
  return reclaimedBytes >= refaultedBytes ? reclaimedBytes - refaultedBytes : undefined;
}

/** The last size that was a step above the one before. */
export interface Growth {
  readonly sinceMs: number;
  readonly steps: number;
  readonly stepBytes: bigint;
  readonly stepAtMs: number;
}

const STEP_DIVISOR = 20n;
const GROWING = { leastSteps: 3, leastAgeMs: 30_000, lastShareOfAge: 1 / 4 } as const;

export function nextGrowth(growth: Growth | undefined, held: bigint, atMs: number): Growth {
  if (growth === undefined) return { sinceMs: atMs, steps: 0, stepBytes: held, stepAtMs: atMs };
  const isStep = held > growth.stepBytes + growth.stepBytes / STEP_DIVISOR;
  return isStep ? { ...growth, steps: growth.steps + 1, stepBytes: held, stepAtMs: atMs } : growth;
}

/** Whether it has grown by 5% in the last quarter of its life, not for the first time, and kept that; undefined while it starts, unless it has ended before its time. */
export function isGrowing(
  { sinceMs, steps, stepBytes, stepAtMs }: Growth,
  held: bigint,
  atMs: number,
  isCutShort: boolean,
): boolean | undefined {
  const ageMs = atMs - sinceMs;
  if (ageMs < GROWING.leastAgeMs && !isCutShort) return undefined;
  return (
    steps >= GROWING.leastSteps &&
    atMs - stepAtMs < ageMs * GROWING.lastShareOfAge &&
    held >= stepBytes - stepBytes / STEP_DIVISOR
  );
}
