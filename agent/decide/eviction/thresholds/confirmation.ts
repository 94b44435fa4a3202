import { atRest } from '../../../../config/eviction/derived.ts';
import { greatest } from '../../../../config/numbers/bytes.ts';
import { amountIn } from '../../../../config/numbers/percent.ts';
import type { Threshold } from '../../../../config/signal.ts';
import type { Confirmation } from '../../../model/eviction.ts';
import type { Readings, SignalReading } from '../../../model/node.ts';
import type { MemoryAccounting } from '../signals/accounting.ts';
import { type MemoryTrend, NOISE_BYTES, timeLeftMs, withSamples } from '../signals/memory-trend.ts';
import { usableWithReserve } from '../signals/own-pages.ts';

/** What confirming a shortage needs of earlier ticks. */
export interface MemoryHistory {
  readonly trend: MemoryTrend;
  /** The PSI total at the end of the last slice, and how long the node had been stalling by then. */
  readonly stall?: { readonly atMs: number; readonly totalUs: bigint; readonly lastedMs: number } | undefined;
  readonly isStalled: boolean;
}

export const NO_MEMORY_HISTORY: MemoryHistory = { trend: new Map(), isStalled: false };

/** Stalls come in bursts, so they are judged in slices. The kernel's avg10 would outlast a stall by many seconds. */
const SLICE_MS = 900;
/** Long enough to tell a leak of 2 MB/s from noise. */
const TREND_WINDOW_MS = 5000;
/** Memory that runs out sooner is not left to a stall: without swap, there is none until just before the OOM kill. */
export const RUNNING_OUT_MS = 30_000;

export function withMemorySample(
  history: MemoryHistory,
  { readings, atMs }: { readonly readings: Readings; readonly atMs: number },
  accounting: MemoryAccounting | undefined,
): MemoryHistory {
  if (accounting === undefined) return NO_MEMORY_HISTORY;
  const totalUs = stallTotalUs(readings);
  const stall =
    totalUs === undefined ? undefined : nextStall(history.stall, { atMs, totalUs }, accounting.stall.share);
  return {
    trend: withSamples(history.trend, readings, atMs, TREND_WINDOW_MS),
    stall,
    isStalled: stall !== undefined && stall.lastedMs >= accounting.stall.durationMs,
  };
}

/** Once an eviction has freed its memory, a stall has to last for one more slice: the last one says nothing of the effect. */
export function afterRelease(
  history: MemoryHistory,
  { readings, atMs }: { readonly readings: Readings; readonly atMs: number },
  accounting: MemoryAccounting | undefined,
): MemoryHistory {
  const totalUs = stallTotalUs(readings);
  if (!history.isStalled || accounting === undefined || totalUs === undefined) return history;
  const lastedMs = accounting.stall.durationMs - SLICE_MS;
  return { ...history, stall: { atMs, totalUs, lastedMs }, isStalled: false };
}

function stallTotalUs(readings: Readings): bigint | undefined {
  return [...readings.values()].find(({ stallUs }) => stallUs !== undefined)?.stallUs;
}

function nextStall(
  before: MemoryHistory['stall'],
  now: { readonly atMs: number; readonly totalUs: bigint },
  share: number,
): MemoryHistory['stall'] {
  if (before === undefined) return { ...now, lastedMs: 0 };
  const sliceMs = now.atMs - before.atMs;
  if (sliceMs < SLICE_MS) return before;
  const isStalling = Number(now.totalUs - before.totalUs) / 1000 > sliceMs * share;
  return { ...now, lastedMs: isStalling ? before.lastedMs + sliceMs : 0 };
}

/** Whether being below the threshold is not enough. A soft threshold has its grace period instead. */
export function needsConfirmation(threshold: Threshold, reading: SignalReading): boolean {
  if (threshold.type !== 'hard') return false;
  if (threshold.basis === undefined) return reading.reserveBytes !== undefined;
  return reading.isHonest === true || usableWithReserve(reading) >= threshold.basis.restingBytes;
}

/** What shows that a signal below its threshold is a real shortage; undefined while the node copes. */
export function confirmation(
  threshold: Threshold,
  reading: SignalReading,
  { trend, isStalled }: MemoryHistory,
): Confirmation | undefined {
  if (isStalled) return 'stall';
  const leftBytes = usableWithReserve(reading);
  if (leftBytes >= amountIn(threshold.value, reading.capacity)) return undefined;
  const restingBytes = amountIn(atRest(threshold).value, reading.capacity);
  if (leftBytes >= restingBytes) {
    const peakBytes = greatest(leftBytes, ...(trend.get(threshold.signal) ?? []).map(({ bytes }) => bytes));
    return peakBytes - leftBytes > marginFallBytes(leftBytes) ? 'running-out' : undefined;
  }
  if (reading.isHonest !== true) return 'no-swap';
  if (reading.stallUs === undefined) return 'no-psi';
  if (timeLeftMs(trend, threshold.signal) < RUNNING_OUT_MS) return 'running-out';
  return leftBytes * 2n < restingBytes ? 'floor' : undefined;
}

/**
 * Within a margin, the fall in one window by which memory is running out: at that rate it lasts 20 s. A rate will not do here,
 * since any small step between two quick ticks is a high one.
 */
export function marginFallBytes(leftBytes: bigint): bigint {
  return greatest(NOISE_BYTES, leftBytes / 4n);
}
