import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';

/** The spacing of the kept samples. Keeping one per second for a minute would take megabytes on a busy node. */
const KEPT_EVERY_MS = 5000;

/** The memory that cannot be reclaimed except by swapping, including memory that is already in swap. */
export function unreclaimableBytes(sample: ContainerSample): bigint {
  return sample.anonBytes + sample.sharedBytes + sample.lockedBytes + sample.kernelBytes + sample.swapBytes;
}

/** Adds a sample to those of the last minute. */
export function nextMinute(
  minute: readonly ContainerSample[],
  sample: ContainerSample,
): readonly ContainerSample[] {
  const [older, last] = [minute.at(-2), minute.at(-1)];
  const isCrowded = older !== undefined && last !== undefined && sample.atMs - older.atMs < KEPT_EVERY_MS;
  const kept = isCrowded ? minute.slice(0, -1) : minute;
  return [...kept.slice(startOfMinute(kept, sample.atMs)), sample];
}

/** By how much the counters of a container have risen. */
export interface CounterIncrease {
  /** A minute, or less if the container has not been watched that long. */
  readonly overMs: number;
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  readonly stalledUs?: bigint;
  readonly highEvents?: bigint;
}

/** The rise in about the minute before `nowMs`. */
export function lastMinute(
  { minute, latest }: Pick<WatchedContainer, 'minute' | 'latest'>,
  nowMs: number,
): CounterIncrease {
  const first = minute[startOfMinute(minute, nowMs)] ?? latest;
  return { ...riseBetween(first, latest), overMs: Math.min(MINUTE_MS, nowMs - first.atMs) };
}

export function riseBetween(before: ContainerSample, after: ContainerSample): CounterIncrease {
  const rise = (from: bigint | undefined, to: bigint | undefined): bigint | undefined =>
    from === undefined || to === undefined ? undefined : greatest(to - from, 0n);
  return {
    overMs: after.atMs - before.atMs,
    refaultedBytes: greatest(after.refaultedBytes - before.refaultedBytes, 0n),
    reclaimedBytes: greatest(after.reclaimedBytes - before.reclaimedBytes, 0n),
    stalledUs: rise(before.stalledUs, after.stalledUs),
    highEvents: rise(before.highEvents, after.highEvents),
  };
}

function startOfMinute(samples: readonly ContainerSample[], nowMs: number): number {
  return Math.max(
    0,
    samples.findLastIndex(({ atMs }) => atMs <= nowMs - MINUTE_MS),
  );
}
