import type { Readings } from '#agent/model/node.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { bytesLeftBeforeOom } from './own-pages.ts';

/**
 * Changes in memory up to this size are treated as noise: the kernel counts pages in batches per CPU, and a process that shuts
 * down allocates a little.
 */
export const NOISE_BYTES = 8n << 20n;

/**
 * By default, samples are kept for a second, because the kernel reclaims in bursts and a leak can look flat for a single tick.
 */
const WINDOW_MS = 1000;

export const MEMORY_SIGNALS: readonly Signal[] = ['memory.available', 'allocatableMemory.available'];

export interface MemoryTrendSample {
  readonly atMs: number;
  readonly bytes: bigint;
  readonly newlyProtectedBytes?: bigint;
}

/** Recent samples of how much each memory signal had left before an OOM kill, oldest first. */
export type MemoryTrend = ReadonlyMap<Signal, readonly MemoryTrendSample[]>;

/** Adds a sample and drops those outside the window, but always keeps the previous one. */
export function withSample<T extends Pick<MemoryTrendSample, 'atMs'>>(
  samples: readonly T[],
  now: T,
  windowMs = WINDOW_MS,
): readonly T[] {
  return [...samples.filter((one) => now.atMs - one.atMs <= windowMs || one === samples.at(-1)), now];
}

/** Adds a tick's memory readings to the trend. A signal that has no reading loses its earlier samples. */
export function withSamples(
  trend: MemoryTrend,
  readings: Readings,
  nowMs: number,
  windowMs = WINDOW_MS,
): MemoryTrend {
  const next = new Map<Signal, readonly MemoryTrendSample[]>();
  for (const signal of MEMORY_SIGNALS) {
    const reading = readings.get(signal);
    if (reading === undefined) continue;
    const { atMs = nowMs } = reading;
    const now = {
      atMs,
      bytes: bytesLeftBeforeOom(reading),
      newlyProtectedBytes: reading.isHonest && reading.newlyProtectedBytes,
    };
    const earlier = (trend.get(signal) ?? []).filter((sample) => sample.atMs < atMs);
    next.set(
      signal,
      withSample(
        earlier.map((sample) => asProtectedAt(now, sample)),
        now,
        windowMs,
      ),
    );
  }
  return next;
}

/**
 * Adjusts an earlier sample as if the current memory.min had already applied then. Otherwise, raising memory.min would lower
 * available memory and look like a leak.
 */
function asProtectedAt(
  { newlyProtectedBytes }: MemoryTrendSample,
  earlier: MemoryTrendSample,
): MemoryTrendSample {
  const stepBytes = (newlyProtectedBytes ?? 0n) - (earlier.newlyProtectedBytes ?? 0n);
  return stepBytes > 0n ? { ...earlier, bytes: earlier.bytes - stepBytes, newlyProtectedBytes } : earlier;
}

/** How much a memory signal had left before an OOM kill at its latest sample; undefined if it is not observed. */
export function bytesLeft(trend: MemoryTrend, signal: Signal): bigint | undefined {
  return trend.get(signal)?.at(-1)?.bytes;
}

/** Whether any signal has fallen by more than noise. This cheap test lets a calm tick skip the other calculations. */
export function isFalling(trend: MemoryTrend): boolean {
  for (const samples of trend.values()) {
    const aboveBytes = (samples.at(-1)?.bytes ?? 0n) + NOISE_BYTES;
    for (const { bytes } of samples) if (bytes > aboveBytes) return true;
  }
  return false;
}

/**
 * How far a signal has dropped since the last tick, if it was not already falling; otherwise 0. Such a drop may have begun just
 * before this tick, and so be far faster than its average over the interval.
 */
export function suddenFallBytes(trend: MemoryTrend, signal: Signal): bigint {
  const samples = trend.get(signal) ?? [];
  const fallBytes = (step: number): bigint => {
    const [from, to] = [samples.at(step - 1), samples.at(step)];
    return from === undefined || to === undefined ? 0n : from.bytes - to.bytes;
  };
  const lastBytes = fallBytes(-1);
  return lastBytes > NOISE_BYTES && fallBytes(-2) <= NOISE_BYTES ? lastBytes : 0n;
}

/** How long a memory signal takes to fall by this much at its fastest recent rate; Infinity unless it is known to be falling. */
export function timeToFallMs(trend: MemoryTrend, signal: Signal, distanceBytes: number): number {
  const samples = trend.get(signal) ?? [];
  const now = samples.at(-1);
  if (now === undefined) return Infinity;
  const times = samples
    .filter(({ bytes }) => bytes - now.bytes > NOISE_BYTES)
    .map(({ atMs, bytes }) => (distanceBytes * (now.atMs - atMs)) / Number(bytes - now.bytes));
  return Math.max(0, Math.min(...times));
}

/** How long a memory signal takes to reach 0 at its fastest recent rate. */
export function timeLeftMs(trend: MemoryTrend, signal: Signal): number {
  return timeToFallMs(trend, signal, Number(bytesLeft(trend, signal) ?? 0n));
}

/**
 * A decline is steady if memory fell in every slice of this length, over at least STEADY_MS and two slices. A single drop does not
 * qualify.
 */
const SLICE_MS = 200;
const STEADY_MS = 600;

/** How long a memory signal takes to reach 0 at the rate that it has just sustained; Infinity unless it is falling steadily. */
export function steadyTimeLeftMs(trend: MemoryTrend, signal: Signal): number {
  const [now, ...earlier] = (trend.get(signal) ?? []).toReversed();
  if (now === undefined) return Infinity;
  const rates: number[] = [];
  let end = now;
  for (const start of earlier) {
    if (end.atMs - start.atMs < SLICE_MS) continue;
    rates.push(Number(start.bytes - end.bytes) / (end.atMs - start.atMs));
    end = start;
    if (rates.length < 2 || now.atMs - start.atMs < STEADY_MS) continue;
    const bytesPerMs = Math.min(...rates);
    return bytesPerMs > 0 ? Number(now.bytes) / bytesPerMs : Infinity;
  }
  return Infinity;
}

/** Drops that are further apart than this do not count as one continuing decline. A freeze can add 5 s to the time between them. */
const STEPS_WINDOW_MS = 15_000;

/**
 * Tracks memory that falls in steps, by keeping the sample after each of a signal's last two drops. Drops less than SLICE_MS apart
 * count as one.
 */
export function withSteps(steps: MemoryTrend, trend: MemoryTrend): MemoryTrend {
  const next = new Map<Signal, readonly MemoryTrendSample[]>();
  for (const [signal, samples] of trend) {
    const [before, now] = [samples.at(-2), samples.at(-1)];
    if (before === undefined || now === undefined) continue;
    const ends = (steps.get(signal) ?? [])
      .filter(({ atMs }) => now.atMs - atMs <= STEPS_WINDOW_MS)
      .map((end) => asProtectedAt(now, end));
    const earlier = ends.filter(({ atMs }) => before.atMs - atMs >= SLICE_MS).slice(-1);
    next.set(signal, before.bytes - now.bytes > NOISE_BYTES ? [...earlier, now] : ends);
  }
  return next;
}

/** If memory will last longer than this, a tick can afford its usual work, such as waiting for the disk. */
export const URGENT_MS = 10_000;
const DISK_SHARE = 0.1;
/**
 * A tick may always wait this long for the disk. That is enough for a healthy disk to write the audit record before the eviction
 * starts.
 */
export const MIN_DISK_BUDGET_MS = 50;

/** The total time that a tick may wait for the disk while memory is running out; undefined if there is no hurry. */
export function diskBudgetMs(trend: MemoryTrend, thresholds: readonly Threshold[]): number | undefined {
  const hard = thresholds.filter(({ type }) => type === 'hard');
  const leftMs = Math.min(...hard.map(({ signal }) => timeLeftMs(trend, signal)));
  return leftMs < URGENT_MS ? Math.max(MIN_DISK_BUDGET_MS, leftMs * DISK_SHARE) : undefined;
}
