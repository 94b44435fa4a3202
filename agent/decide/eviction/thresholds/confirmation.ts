import type { MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import {
  MEMORY_SIGNALS,
  type MemoryTrend,
  timeLeftMs,
  withSamples,
} from '#agent/decide/signals/memory-trend.ts';
import { usableWithReserve } from '#agent/decide/signals/own-pages.ts';
import type { Confirmation } from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import { atRest } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal, Threshold } from '#config/signal.ts';

/** The PSI and reclaim counters at the end of the last measuring period (SLICE_MS), and how long the stall had lasted by then. */
interface Stall {
  readonly atMs: number;
  readonly totalUs: bigint;
  readonly reclaimCount: bigint | undefined;
  readonly lastedMs: number;
}

/** The data from earlier ticks that is needed to confirm a shortage. */
export interface MemoryHistory {
  readonly trend: MemoryTrend;
  readonly stalls: ReadonlyMap<Signal, Stall>;
  /** The signals whose PSI memory stall has lasted as long as eviction.stall requires. */
  readonly stalled: readonly Signal[];
}

export const NO_MEMORY_HISTORY: MemoryHistory = { trend: new Map(), stalls: new Map(), stalled: [] };

/**
 * PSI stalls come in bursts, so they are measured over periods of this length. The kernel's avg10 would outlast a stall by many
 * seconds.
 */
const SLICE_MS = 900;
/** Available memory is tracked for this long, which is enough to tell a leak of 2 MB/s from noise. */
const TREND_WINDOW_MS = 5000;
/**
 * Memory counts as running out if it will be used up within this time. nodeqos cannot wait for a PSI stall to show that, since a
 * node without swap stalls only just before the OOM kill.
 */
export const RUNNING_OUT_MS = 30_000;

export function withMemorySample(
  history: MemoryHistory,
  { readings, atMs }: { readonly readings: Readings; readonly atMs: number },
  accounting: MemoryAccounting | undefined,
): MemoryHistory {
  const trend = withSamples(history.trend, readings, atMs, TREND_WINDOW_MS);
  if (accounting === undefined) return { ...NO_MEMORY_HISTORY, trend };
  const stalls = new Map<Signal, Stall>();
  for (const signal of MEMORY_SIGNALS) {
    const now = stallSample(readings.get(signal), atMs);
    if (now !== undefined)
      stalls.set(signal, nextStall(history.stalls.get(signal), now, accounting.stall.share));
  }
  return {
    trend,
    stalls,
    stalled: MEMORY_SIGNALS.filter(
      (signal) => (stalls.get(signal)?.lastedMs ?? 0) >= accounting.stall.durationMs,
    ),
  };
}

/** After an eviction has freed memory, a PSI stall must last for another SLICE_MS before it counts again. */
export function afterRelease(
  history: MemoryHistory,
  { readings, atMs }: { readonly readings: Readings; readonly atMs: number },
  accounting: MemoryAccounting | undefined,
): MemoryHistory {
  if (history.stalled.length === 0 || accounting === undefined) return history;
  const lastedMs = accounting.stall.durationMs - SLICE_MS;
  const stalls = new Map(history.stalls);
  for (const signal of history.stalled) {
    const now = stallSample(readings.get(signal), atMs);
    if (now !== undefined) stalls.set(signal, { ...now, lastedMs });
  }
  return { ...history, stalls, stalled: [] };
}

function stallSample(reading: SignalReading | undefined, atMs: number): Stall | undefined {
  return reading?.stallUs === undefined
    ? undefined
    : { atMs, totalUs: reading.stallUs, reclaimCount: reading.reclaimCount, lastedMs: 0 };
}

/** Extends or resets the stall's duration once SLICE_MS has passed. */
function nextStall(before: Stall | undefined, now: Stall, share: number): Stall {
  if (before === undefined) return now;
  const sliceMs = now.atMs - before.atMs;
  if (sliceMs < SLICE_MS) return before;
  const isStalling = Number(now.totalUs - before.totalUs) / 1000 > sliceMs * share;
  // A stall without reclaim for the whole node or for kubepods comes from a cgroup at its own limit, so evicting would not help.
  // Old traces lack this counter.
  const hasReclaimed = now.reclaimCount === undefined || now.reclaimCount !== before.reclaimCount;
  return isStalling && hasReclaimed ? { ...now, lastedMs: before.lastedMs + sliceMs } : now;
}

/** Whether a crossed threshold needs more evidence before a pod is evicted. A soft threshold has its grace period instead. */
export function needsConfirmation(threshold: Threshold, reading: SignalReading): boolean {
  if (threshold.type !== 'hard') return false;
  if (threshold.basis === undefined) return reading.reserveBytes !== undefined;
  return reading.isHonest === true || usableWithReserve(reading) >= threshold.basis.restingBytes;
}

/** The evidence that a signal below its threshold is a real shortage; undefined if there is none. */
export function confirmation(
  threshold: Threshold,
  reading: SignalReading,
  { trend, stalled }: MemoryHistory,
): Confirmation | undefined {
  if (stalled.includes(threshold.signal)) return 'stall';
  const leftBytes = usableWithReserve(reading);
  const restingBytes = amountIn(atRest(threshold).value, reading.capacity);
  // The threshold of `profile: protect` lies above `restingBytes`, which is normally the kubelet's hard threshold. Between the
  // two, pod growth decides whether to evict: see protect/rule.ts.
  if (leftBytes >= restingBytes) return undefined;
  if (reading.isHonest !== true) return 'no-swap';
  if (reading.stallUs === undefined) return 'no-psi';
  if (timeLeftMs(trend, threshold.signal) < RUNNING_OUT_MS) return 'running-out';
  return leftBytes < criticalBytes(restingBytes) ? 'floor' : undefined;
}

/** Half of the threshold, rounded up. With less memory than that available, a shortage needs no other confirmation. */
export function criticalBytes(thresholdBytes: bigint): bigint {
  return (thresholdBytes + 1n) / 2n;
}
