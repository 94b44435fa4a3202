// Measures memory growth. A pod's growth is its usage above its own earlier peak. A heap that fills up between two garbage
// collections therefore has no growth, while a leak keeps growing.

import type { MemoryTrendSample } from '#agent/decide/signals/memory-trend.ts';
import type { Pod } from '#agent/model/pod.ts';
import { least, MIB } from '#config/numbers/bytes.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import type { Signal } from '#config/signal.ts';
import type { GrowthSample } from './history.ts';

/** Growth is the current usage minus the highest usage between `peakMs` and `lengthMs` ago. */
export interface GrowthWindow {
  readonly lengthMs: number;
  readonly peakMs: number;
}

export const LONGEST_PEAK_MS = 72 * HOUR_MS;

/**
 * Short windows forget a peak after 3 hours, so that yesterday's startup spike does not hide a fast leak. When old samples are
 * thinned out (samples.ts), a peak moves to a later sample, which can double that time.
 */
export const SHORT_WINDOWS: readonly GrowthWindow[] = [1000, 5000, 30_000, 5 * MINUTE_MS].map((lengthMs) => ({
  lengthMs,
  peakMs: 3 * HOUR_MS,
}));
export const GROWTH_WINDOWS: readonly GrowthWindow[] = [
  ...SHORT_WINDOWS,
  ...[1, 6, 24].map((hours) => ({ lengthMs: hours * HOUR_MS, peakMs: LONGEST_PEAK_MS })),
];

/** Even for a pod that has just started, long windows are not shortened to less than this. */
const MIN_CUT_WINDOW_MS = 5000;
/** Growth measured over more than an hour has ended if its rate in the last half hour was below a quarter of its average. */
const ENDED = { afterMs: HOUR_MS, recentMs: 30 * MINUTE_MS, paceShare: 1 / 4 } as const;
/** Rates are averaged over at least `minSpanMs`, to smooth out jumps. The current rate is the highest in the last `windowMs`. */
const RATE = { windowMs: 200, minSpanMs: 50 } as const;
const GROWING = { windowMs: 1000, minBytes: MIB } as const;

export interface Growth {
  readonly grownBytes: bigint;
  readonly overMs: number;
}

const NO_GROWTH: Growth = { grownBytes: 0n, overMs: 0 };

/**
 * A pod's usage since it was first seen or restarted, oldest first, ending with the latest sample. Where samples were thinned
 * out, a point holds their peak.
 */
export function podHistory(
  samples: readonly GrowthSample[],
  { cgroupUid = '' }: Pod,
): readonly MemoryTrendSample[] {
  const latest = samples.at(-1);
  const start = latest?.starts.get(cgroupUid);
  if (start === undefined || latest?.heldBytes.has(cgroupUid) !== true) return [];
  // Slab is found to be in use only after a delay. The part that the pod already had at an earlier sample is not growth.
  const inUseBytes = latest.slabs.get(cgroupUid)?.inUseBytes ?? 0n;
  const withSlab = (bytes: bigint, slabBytes = 0n): bigint =>
    inUseBytes === 0n ? bytes : bytes + least(slabBytes, inUseBytes);
  const history: MemoryTrendSample[] = [{ atMs: start.atMs, bytes: withSlab(start.bytes, start.slabBytes) }];
  let previousMs = start.atMs;
  for (const { atMs, heldBytes, peakBytes, slabs } of samples) {
    // Ignore a peak from an interval in which the pod restarted, since it may be the old container's.
    const peak = previousMs >= start.atMs ? peakBytes?.get(cgroupUid) : undefined;
    const bytes = peak ?? heldBytes.get(cgroupUid);
    if (atMs > start.atMs && bytes !== undefined)
      history.push({ atMs, bytes: withSlab(bytes, slabs.get(cgroupUid)?.bytes) });
    previousMs = atMs;
  }
  return history;
}

/** How long the agent has been sampling the pods. Growth before that time is unknown. */
export function watchedMs(samples: readonly GrowthSample[]): number {
  return (samples.at(-1)?.atMs ?? 0) - (samples[0]?.atMs ?? 0);
}

/** The usage outside the pods, oldest first. */
export function outsideHistory(
  samples: readonly GrowthSample[],
  signal: Signal,
): readonly MemoryTrendSample[] {
  return samples.flatMap(({ atMs, outside }) => {
    const bytes = outside.get(signal)?.bytes;
    return bytes === undefined ? [] : { atMs, bytes };
  });
}

export function growthIn(history: readonly MemoryTrendSample[], { lengthMs, peakMs }: GrowthWindow): Growth {
  const [first, now] = [history[0], history.at(-1)];
  if (first === undefined || now === undefined) return NO_GROWTH;
  const peakUntil = (agoMs: number): MemoryTrendSample => {
    let peak = first;
    for (const { atMs, bytes } of history) {
      if (atMs > now.atMs - agoMs) break;
      const isForgotten = peak.atMs < now.atMs - peakMs;
      peak = { atMs, bytes: isForgotten || bytes > peak.bytes ? bytes : peak.bytes };
    }
    return peak;
  };
  // Measure over at most the newer half of the history, so that a pod's startup soon stops counting as growth.
  const earlier = peakUntil(Math.min(lengthMs, Math.max(MIN_CUT_WINDOW_MS, (now.atMs - first.atMs) / 2)));
  const overMs = now.atMs - earlier.atMs;
  if (now.bytes <= earlier.bytes) return NO_GROWTH;
  const hasEnded =
    overMs > ENDED.afterMs &&
    bytesPerMs(peakUntil(ENDED.recentMs), peakUntil(0)) < bytesPerMs(earlier, now) * ENDED.paceShare;
  return hasEnded ? NO_GROWTH : { grownBytes: now.bytes - earlier.bytes, overMs };
}

/**
 * Returns the same growth, but timed from when it began, which can be long after the start of the window. It began between the last
 * sample that has at most 1% of the growth and the next sample. Old samples are far apart, so the growth rate since then is used to
 * estimate the moment.
 */
export function timedFromOnset(history: readonly MemoryTrendSample[], growth: Growth): Growth {
  const now = history.at(-1);
  if (now === undefined) return growth;
  const baseBytes = now.bytes - growth.grownBytes;
  const index = history.findLastIndex(({ bytes }) => bytes <= baseBytes + growth.grownBytes / 100n);
  const [flat, risen] = [history[index], history[index + 1]];
  if (flat === undefined || risen === undefined) return growth;
  const atThatRateMs = Number(growth.grownBytes) / Math.max(0, bytesPerMs(risen, now));
  return { ...growth, overMs: Math.round(Math.min(growth.overMs, now.atMs - flat.atMs, atThatRateMs)) };
}

/**
 * How fast the total usage of all pods is rising right now. It is computed from the pods' counters because they are exact,
 * whereas the node's available memory is updated in steps.
 */
export function podsBytesPerMs(samples: readonly GrowthSample[]): number {
  const rates = recentSpans(samples, RATE.windowMs).map(([from, to]) =>
    bytesPerMs(
      { atMs: from.atMs, bytes: from.podsBytes + unmeasuredBytes(from, to) },
      { atMs: to.atMs, bytes: to.podsBytes },
    ),
  );
  return Math.max(0, ...rates);
}

/**
 * An estimate of the usage that is missing from the `earlier` sample, because running pods were not listed yet or could not be
 * read. Without it, all their memory would look like sudden growth.
 */
function unmeasuredBytes(earlier: GrowthSample, later: GrowthSample): bigint {
  let sumBytes = 0n;
  for (const uid of later.starts.keys())
    if (later.heldBytes.has(uid) && !earlier.heldBytes.has(uid))
      sumBytes += estimatedBytes(uid, earlier, later);
  return sumBytes;
}

/** Estimates the usage of a pod that is missing from the `earlier` sample. A pod that was only unreadable counts as unchanged. */
export function estimatedBytes(uid: string, earlier: GrowthSample, later: GrowthSample): bigint {
  const wasKnown = earlier.starts.has(uid);
  return (wasKnown ? later.heldBytes.get(uid) : later.starts.get(uid)?.bytes) ?? 0n;
}

/** The highest growth rate among these measurements. */
export function fastestBytesPerMs(growths: readonly Growth[]): number {
  return Math.max(
    ...growths.map(({ grownBytes, overMs }) => Number(grownBytes) / Math.max(RATE.minSpanMs, overMs)),
  );
}

/** Whether a pod's usage is rising right now, even if it is below an earlier peak. Only then would freezing the pod help. */
export function isGrowing(pod: Pod, samples: readonly GrowthSample[]): boolean {
  const spans = recentSpans(podHistory(samples, pod), GROWING.windowMs);
  return spans.some(([from, to]) => to.bytes - from.bytes > GROWING.minBytes);
}

/**
 * How fast a pod's usage has risen in the last second. Rates are averaged over at least half a second, because the oldest sample
 * within that second may be only that old.
 */
export function recentBytesPerMs(pod: Pod, samples: readonly GrowthSample[]): number {
  const spans = recentSpans(podHistory(samples, pod), GROWING.windowMs);
  return Math.max(0, ...spans.map(([from, to]) => bytesPerMs(from, to, GROWING.windowMs / 2)));
}

/** Pairs the latest sample with each sample in the window, and with the previous sample however old that is. */
function recentSpans<T extends Pick<MemoryTrendSample, 'atMs'>>(
  history: readonly T[],
  windowMs: number,
): readonly (readonly [T, T])[] {
  const now = history.at(-1);
  if (now === undefined) return [];
  return history
    .filter((one) => one === history.at(-2) || now.atMs - one.atMs <= windowMs)
    .map((one) => [one, now]);
}

function bytesPerMs(
  from: MemoryTrendSample,
  to: MemoryTrendSample,
  minSpanMs: number = RATE.minSpanMs,
): number {
  return Number(to.bytes - from.bytes) / Math.max(minSpanMs, to.atMs - from.atMs);
}
