// Decides how often to poll free memory. The next poll must come before a flood of page cache can use up the free memory, because
// kswapd would then start to reclaim.

import { least } from '#config/numbers/bytes.ts';
import { MAX_REQUEST_BYTES } from './unprotected-memory.ts';

const GIB_PER_SECOND = 2 ** 30 / 1000;
/** A flood can begin at any time, so even on an idle node, assume that free memory may fall by 2 GiB/s. */
const WHEN_IDLE = { bytesPerMs: 2 * GIB_PER_SECOND, minIntervalMs: 50 } as const;
/** Polling hides short bursts, and a flood may speed up or return, so assume four times the highest rate of the last 15 s. */
const IN_FLOOD = { factor: 4, memoryMs: 15_000, minIntervalMs: 10 } as const;
/** Poll at least this often however much memory is free, because the settings may change and `status` shows the last poll. */
const MAX_INTERVAL_MS = 1000;

/** The most that free memory falls after a flood limit has risen by one request's worth, with a margin for other pods. */
const RISE_FALL_BYTES = (MAX_REQUEST_BYTES * 3n) / 2n;
/** A limited flood returns at full speed when its limit is lifted, which can happen at any time. */
const WHILE_LIMITED_MAX_INTERVAL_MS = 50;

export const MIN_POLL_INTERVAL_MS = IN_FLOOD.minIntervalMs;

export interface FreeMemoryPoll {
  readonly atMs: number;
  readonly freeBytes: bigint;
  /** The total that the agent had reclaimed by the time of this poll. */
  readonly reclaimedBytes: bigint;
}

/** The last poll, and the recent rates at which free memory has fallen. */
export interface PollHistory {
  readonly last: FreeMemoryPoll;
  /** The recent rates that no later rate has matched, so the first entry is the fastest. */
  readonly falls: readonly { readonly atMs: number; readonly bytesPerMs: number }[];
}

/**
 * Adds a poll. Memory that the agent has reclaimed since the last poll was consumed too, so it counts towards the rate. A limited flood
 * needs no fast polls. So the rates from before a limit are forgotten, and a fall that the rises of the limits explain is left out.
 */
export function withPoll(
  before: PollHistory | undefined,
  poll: FreeMemoryPoll,
  limits: readonly { readonly forMs: number }[],
): PollHistory {
  if (before === undefined) return { last: poll, falls: [] };
  const { last } = before;
  if (poll.atMs <= last.atMs) return before;
  const takenBytes = last.freeBytes - poll.freeBytes + poll.reclaimedBytes - last.reclaimedBytes;
  const isBeforeLimit = (atMs: number): boolean => limits.some(({ forMs }) => forMs <= poll.atMs - atMs);
  const falls = before.falls.filter(
    ({ atMs }) => poll.atMs - atMs < IN_FLOOD.memoryMs && !isBeforeLimit(atMs),
  );
  if (isBeforeLimit(last.atMs) || takenBytes <= BigInt(limits.length) * RISE_FALL_BYTES)
    return { last: poll, falls };
  const fall = { atMs: poll.atMs, bytesPerMs: Number(takenBytes) / (poll.atMs - last.atMs) };
  const faster = falls.filter(({ bytesPerMs }) => bytesPerMs > fall.bytesPerMs);
  return { last: poll, falls: [...faster, fall] };
}

/** The free memory that would be left after a second at the highest recent rate. */
export function freeSoonBytes({ last, falls }: PollHistory): bigint {
  return last.freeBytes - BigInt(Math.round(1000 * (falls[0]?.bytesPerMs ?? 0)));
}

/**
 * The time until the next poll: how long `freeBytes` will last at the worst rate that we assume. Only half of what is free beyond the
 * goal counts, so that a new flood is seen before it has used that up.
 */
export function pollIntervalMs(
  { falls }: PollHistory,
  freeBytes: bigint,
  goalBytes: bigint,
  isLimited: boolean,
): number {
  const fallBytesPerMs = falls[0]?.bytesPerMs ?? 0;
  const countedBytes = least(freeBytes, (freeBytes + goalBytes) / 2n);
  const whenIdleMs = Math.max(WHEN_IDLE.minIntervalMs, Number(countedBytes) / WHEN_IDLE.bytesPerMs);
  const inFloodMs =
    fallBytesPerMs > 0
      ? Math.max(IN_FLOOD.minIntervalMs, Number(freeBytes) / (IN_FLOOD.factor * fallBytesPerMs))
      : Infinity;
  const maxMs = isLimited ? WHILE_LIMITED_MAX_INTERVAL_MS : MAX_INTERVAL_MS;
  return Math.floor(Math.min(whenIdleMs, inFloodMs, maxMs));
}
