// Detects page cache that has stopped growing, since the multi-generational LRU does not show which cache is in use. A data set is
// loaded once and then stays, whereas the cache of a stream or a log keeps growing, or is reclaimed as fast as it grows.

import type { WatchedContainer } from '#agent/model/sizing.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { unreclaimableBytes } from './samples.ts';

/** The total page cache that a container has ever read in, as of its last significant increase. */
export interface PageCacheReadTotal {
  /** Absent if the agent did not see the container start. */
  readonly startedAtMs?: number;
  readonly stepBytes: bigint;
  readonly stepAtMs: number;
}

/**
 * The smallest increase that counts as growth. It is fixed, since a share of the cache would make a large, growing log look
 * settled.
 */
const STEP_BYTES = 2n * MIB;
const SETTLE_TIME = { shareOfAge: 1 / 5, leastMs: 3000, mostMs: 60 * MINUTE_MS } as const;
/** If reclaim has taken a quarter as much as is left, the cache is only the tail of what was read. */
const TURNOVER_DIVISOR = 4n;
/** Less inactive cache than this is not worth a metric series. */
const LEAST_BYTES = 8n * MIB;

export function nextReadTotal(
  readTotal: PageCacheReadTotal | undefined,
  { latest, isNew }: WatchedContainer,
): PageCacheReadTotal {
  const step = { stepBytes: latest.cacheBytes + latest.reclaimedBytes, stepAtMs: latest.atMs };
  if (readTotal === undefined) return { startedAtMs: isNew === true ? latest.atMs : undefined, ...step };
  return step.stepBytes >= readTotal.stepBytes + STEP_BYTES ? { ...readTotal, ...step } : readTotal;
}

/** A container's usage including all its page cache; undefined unless that cache has stopped growing. */
export function settledBytes(
  { startedAtMs = Number.NEGATIVE_INFINITY, stepAtMs }: PageCacheReadTotal,
  { latest, endedAtMs }: WatchedContainer,
  nowMs: number,
): bigint | undefined {
  const { cacheBytes, activeCacheBytes, reclaimedBytes } = latest;
  if (cacheBytes - activeCacheBytes < LEAST_BYTES || reclaimedBytes > cacheBytes / TURNOVER_DIVISOR)
    return undefined;
  const untilMs = endedAtMs === undefined ? nowMs : latest.atMs;
  const settleMs = Math.min(
    Math.max((untilMs - startedAtMs) * SETTLE_TIME.shareOfAge, SETTLE_TIME.leastMs),
    SETTLE_TIME.mostMs,
  );
  return untilMs - stepAtMs >= settleMs ? unreclaimableBytes(latest) + cacheBytes : undefined;
}
