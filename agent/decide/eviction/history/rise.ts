// Measures how much pods have grown in the last seconds, regardless of their earlier peaks. It serves eviction.lookahead and the
// checks in verdict/. The rule of `profile: protect` uses growth.ts instead.

import { type MemoryTrendSample, NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import type { Pod } from '#agent/model/pod.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import { estimatedBytes } from './growth.ts';
import type { GrowthSample } from './history.ts';

export const RISE_WINDOW_MS = 5000;
/** A pod's growth is ignored if something else grows more than this many times as fast. */
export const MAX_SLOWER_FACTOR = 4n;
/** Growth outside the pods up to this size is ignored, since the kernel's estimate of available memory varies that much by itself. */
const OUTSIDE_NOISE_BYTES = 4n * NOISE_BYTES;
/** Rates are averaged over at least this time, so that a small jump between two quick ticks does not look like a fast leak. */
const MIN_SPAN_MS = 100;

interface Rise {
  /** How much the pod has grown since its current rise began, even if that was more than RISE_WINDOW_MS ago. */
  readonly takenBytes: bigint;
  /** The pod's sustained growth rate; 0 if it has stopped growing, or grew in a single jump. */
  readonly bytesPerMs: number;
}

/** The pods whose growth explains much of a drop in available memory, by cgroup UID, and the rate of that drop. */
export function podsCausingDrop(
  all: readonly GrowthSample[],
  signal: Signal,
): { readonly pods: ReadonlyMap<string, Rise>; readonly fallBytesPerMs: number } {
  const samples = all.filter(({ leftBytes }) => leftBytes.has(signal));
  const window = lastSeconds(samples);
  const used = window.map(({ atMs, leftBytes }) => ({ atMs, bytes: -(leftBytes.get(signal) ?? 0n) }));
  const fallBytes = netRiseBytes(used);
  const risen = [...(window.at(-1)?.heldBytes ?? [])].map(([uid, nowBytes]) => {
    const points = usageSeriesOf(uid, window);
    return { uid, bytes: netRiseBytes(points), holdsMore: nowBytes > (points[0]?.bytes ?? 0n) };
  });
  const restBytes = risen.reduce((rest, { bytes }) => rest - bytes, fallBytes);
  const mostBytes = greatest(
    restBytes > OUTSIDE_NOISE_BYTES ? restBytes : 0n,
    ...risen.map(({ bytes }) => bytes),
  );
  const pods = risen
    .filter(
      ({ bytes, holdsMore: usesMore }) =>
        usesMore && bytes > NOISE_BYTES && bytes * MAX_SLOWER_FACTOR >= mostBytes,
    )
    .map(({ uid }) => [uid, riseOf(usageSeriesOf(uid, samples), window.length)] as const);
  return { pods: new Map(pods), fallBytesPerMs: sustainedBytesPerMs(used) };
}

/** How far a pod is above its lowest usage of the last few seconds; 0 if that is within NOISE_BYTES or it is unmeasured. */
export function recentlyGrownBytes({ cgroupUid = '' }: Pod, samples: readonly GrowthSample[]): bigint {
  const bytes = netRiseBytes(usageSeriesOf(cgroupUid, lastSeconds(samples)));
  return bytes > NOISE_BYTES ? bytes : 0n;
}

/** The samples that span the last RISE_WINDOW_MS, but at least the last three, which a sustained rate needs. */
function lastSeconds(samples: readonly GrowthSample[]): readonly GrowthSample[] {
  const sinceMs = (samples.at(-1)?.atMs ?? 0) - RISE_WINDOW_MS;
  const start = samples.findLastIndex(({ atMs }) => atMs <= sinceMs);
  return samples.slice(Math.max(0, Math.min(start, samples.length - 3)));
}

/** A pod's usage at each sample. Missing values are estimated, since a 0 would make all of its memory look like growth. */
function usageSeriesOf(uid: string, samples: readonly GrowthSample[]): readonly MemoryTrendSample[] {
  const [first, measured] = [samples[0], samples.find(({ heldBytes }) => heldBytes.has(uid))];
  if (first === undefined || measured === undefined || samples.at(-1)?.heldBytes.has(uid) !== true) return [];
  let bytes = estimatedBytes(uid, first, measured);
  return samples.map(({ atMs, heldBytes }) => {
    bytes = heldBytes.get(uid) ?? bytes;
    return { atMs, bytes };
  });
}

function netRiseBytes(points: readonly MemoryTrendSample[]): bigint {
  const nowBytes = points.at(-1)?.bytes ?? 0n;
  return nowBytes - least(nowBytes, ...points.map(({ bytes }) => bytes));
}

function riseOf(points: readonly MemoryTrendSample[], inWindow: number): Rise {
  const [before, now] = points.slice(-2);
  if (before === undefined || now === undefined) return { takenBytes: 0n, bytesPerMs: 0 };
  const bytesPerMs = sustainedBytesPerMs(points.slice(-inWindow));
  const keepsUp = (from: MemoryTrendSample): boolean =>
    Number((now.bytes - from.bytes) * MAX_SLOWER_FACTOR) >= bytesPerMs * (now.atMs - from.atMs);
  if (!keepsUp(before)) return { takenBytes: 0n, bytesPerMs: 0 };
  // Find the earliest sample since which the pod has averaged at least a quarter of its present rate. Measure from one sample
  // before that, because the growth began between the two.
  const takenBytes = netRiseBytes(points.slice(Math.max(0, points.findIndex(keepsUp) - 1)));
  return { takenBytes, bytesPerMs };
}

/** The highest rate that was kept up in both halves of some period ending now. A single jump therefore gives 0. */
function sustainedBytesPerMs(points: readonly MemoryTrendSample[]): number {
  const now = points.at(-1);
  if (now === undefined) return 0;
  const pace = (from: MemoryTrendSample, to: MemoryTrendSample): number =>
    Number(to.bytes - from.bytes) / Math.max(MIN_SPAN_MS, to.atMs - from.atMs);
  const paces = points.slice(0, -2).flatMap((from, index) => {
    const inner = points.slice(index + 1, -1);
    const middle = inner.find(({ atMs }) => atMs * 2 >= from.atMs + now.atMs) ?? inner.at(-1) ?? from;
    return now.bytes - from.bytes > NOISE_BYTES ? Math.min(pace(from, middle), pace(middle, now)) : [];
  });
  return Math.max(0, ...paces);
}
