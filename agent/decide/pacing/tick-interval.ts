import type { ThresholdStatus } from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import { idleThreshold } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { correctedMemAvailableBytes } from '../signals/kernel-availability.ts';
import { availableForThresholds, bytesLeftBeforeOom } from '../signals/own-pages.ts';

/** The bounds of the time between ticks. */
export interface TickIntervals {
  readonly intervalMs: number;
  readonly minIntervalMs: number;
  /** Whether memory is polled between ticks, so that a drop in available memory starts the next tick early. */
  readonly pollMemory?: boolean;
}

interface Sample {
  readonly readings: Readings;
  readonly atMs: number;
  readonly memAvailableBytes?: bigint;
}

/** The current sample and, after the first tick, the previous one. */
export interface LastTwoSamples {
  readonly before?: Sample;
  readonly now: Sample;
}

/** Wait at most a quarter of the time that a falling signal needs to reach its threshold, but at least loop.minInterval. */
const TICKS_BEFORE_CROSSING = 4;
/**
 * Ticks speed up once a signal's distance to a threshold is less than this fraction of its capacity, since the signal could then
 * cross the threshold within one normal interval.
 */
const NARROW_SHARE = 0.02;

/**
 * The delay until the next tick. It shrinks from the full interval to the minimum as a signal nears and crosses its threshold.
 */
export function nextTickInMs(
  samples: LastTwoSamples,
  thresholds: readonly ThresholdStatus[],
  rules: TickIntervals,
): number {
  const waits = thresholds.map((status) => waitFor(status, samples, rules));
  return Math.min(rules.intervalMs, Math.max(rules.minIntervalMs, Math.min(rules.intervalMs, ...waits)));
}

function waitFor(status: ThresholdStatus, samples: LastTwoSamples, rules: TickIntervals): number {
  const { threshold, met, metSinceMs } = status;
  const reading = samples.now.readings.get(threshold.signal);
  if (reading === undefined) return rules.intervalMs;
  if (met === true) {
    // Wake up when the grace period ends.
    const graceLeftMs =
      metSinceMs === undefined ? 0 : metSinceMs + threshold.gracePeriodMs - samples.now.atMs;
    return graceLeftMs;
  }
  // A node can stay below a threshold for days with no real shortage (`isDeferred`). To avoid fast ticks all that time, measure
  // the distance to the lower level at which an eviction becomes likely.
  const reserveBytes = status.isDeferred === true ? (reading.reserveBytes ?? 0n) : 0n;
  const headroom =
    headroomOf(status.isDeferred === true ? idleThreshold(threshold) : threshold, reading) +
    Number(reserveBytes);
  // A signal near its threshold needs no faster ticks if the cheaper memory poll is watching it.
  const isPolled = rules.pollMemory === true && threshold.type === 'hard' && reading.isHonest === true;
  const narrow =
    !isPolled && headroom < NARROW_SHARE * Number(reading.capacity) ? rules.intervalMs / 4 : rules.intervalMs;
  return Math.min(narrow, timeToCrossMs(threshold, headroom, samples) / TICKS_BEFORE_CROSSING);
}

/** The distance to the threshold, as a double: precise enough for a rate. */
function headroomOf(threshold: Threshold, reading: SignalReading): number {
  return Number(availableForThresholds(reading) - amountIn(threshold.value, reading.capacity));
}

/** The time to the threshold at the rate since the last tick; Infinity unless the signal is falling. */
function timeToCrossMs(threshold: Threshold, headroom: number, { before, now }: LastTwoSamples): number {
  const earlier = before?.readings.get(threshold.signal);
  const current = now.readings.get(threshold.signal);
  if (before === undefined || earlier === undefined || current === undefined) return Infinity;
  const hiddenFall = threshold.signal === 'memory.available' ? memAvailableFall(before, now) : 0;
  const fell = Math.max(Number(bytesLeftBeforeOom(earlier) - bytesLeftBeforeOom(current)), hiddenFall);
  const tookMs = now.atMs - before.atMs;
  return fell > 0 && tookMs > 0 ? (headroom * tookMs) / fell : Infinity;
}

/**
 * How far MemAvailable fell between two ticks. It shows the rate of a leak that is displacing active page cache, whereas the
 * kubelet's memory.available stays flat during such a leak and then drops all at once.
 */
function memAvailableFall(earlier: Sample, later: Sample): number {
  const [before, now] = [earlier, later].map(({ memAvailableBytes, readings }) =>
    correctedMemAvailableBytes(memAvailableBytes, readings.get('memory.available')),
  );
  return before === undefined || now === undefined ? 0 : Number(before - now);
}
