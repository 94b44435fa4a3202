// The measure of growth: the net rise of the memory that reclaim cannot take, and its pace.
import { greatest, least } from '../../../../config/numbers/bytes.ts';
import type { Signal } from '../../../../config/signal.ts';
import type { Pod } from '../../../model/pod.ts';
import { NOISE_BYTES } from '../signals/memory-trend.ts';
import type { GrowthSample } from '../state/state.ts';
import { GROWTH_WINDOWS_MS } from './samples.ts';

/** How a pod, or all that is outside the pods, has been taking memory. */
export interface Rise {
  /** Within the window that was judged. */
  readonly grownBytes: bigint;
  /** Since it began to rise at about this pace, which may be longer ago. */
  readonly takenBytes: bigint;
  /** 0 if it has ended, or was a single step. */
  readonly bytesPerMs: number;
}

/** Who makes a substantial part of a signal's fall. */
export interface Growth {
  readonly overMs: number;
  /** By cgroup UID. */
  readonly pods: ReadonlyMap<string, Rise>;
  readonly outside: Rise | undefined;
  /** The pace of the signal itself, which is lower where others make room. */
  readonly fallBytesPerMs: number;
}

interface Point {
  readonly atMs: number;
  readonly bytes: bigint;
}

/** What grows more than this many times slower than the fastest only drifts. */
export const MAX_SLOWER = 4n;
/** The kernel's estimate of available memory wanders by this much on its own. */
const OUTSIDE_NOISE_BYTES = 4n * NOISE_BYTES;
/** Any small step between two quick ticks would be a high pace. */
const MIN_SPAN_MS = 100;

/** Growth that has ended counts for this long. After that the node has coped with it, and the kubelet has had its turn. */
const RECENT_MS = 10_000;

const NO_GROWTH: Growth = { overMs: 0, pods: new Map(), outside: undefined, fallBytesPerMs: 0 };

/** The growth behind a signal's fall, over the shortest window that shows any. */
export function growthOf(samples: readonly GrowthSample[], signal: Signal): Growth {
  const known = samples.filter(({ leftBytes }) => leftBytes.has(signal));
  for (const windowMs of GROWTH_WINDOWS_MS) {
    const growth = growthWithin(known, signal, windowMs);
    if (growth.pods.size > 0 || growth.outside !== undefined) return growth;
  }
  return NO_GROWTH;
}

/** What a pod has taken in the last seconds; 0 if that is noise or not known. */
export function recentlyGrownBytes({ cgroupUid }: Pod, samples: readonly GrowthSample[]): bigint {
  if (cgroupUid === undefined) return 0n;
  const bytes = netRiseBytes(heldBy(cgroupUid, lastOf(samples, GROWTH_WINDOWS_MS[0])));
  return bytes > NOISE_BYTES ? bytes : 0n;
}

/** Whether a pod is taking memory right now. */
export function isGrowing({ cgroupUid }: Pod, samples: readonly GrowthSample[]): boolean {
  if (cgroupUid === undefined) return false;
  const inWindow = lastOf(samples, GROWTH_WINDOWS_MS[0]).length;
  return riseOf(heldBy(cgroupUid, samples), inWindow, 0n).bytesPerMs > 0;
}

function growthWithin(samples: readonly GrowthSample[], signal: Signal, windowMs: number): Growth {
  const window = lastOf(samples, windowMs);
  const [first, now] = [window[0], window.at(-1)];
  if (first === undefined || now === undefined) return NO_GROWTH;
  const used = samples.map(({ atMs, leftBytes }) => ({ atMs, bytes: -(leftBytes.get(signal) ?? 0n) }));
  const fallBytes = netRiseBytes(used.slice(-window.length));
  const grown = [...now.heldBytes.keys()].map((uid) => {
    const bytes = netRiseBytes(heldBy(uid, window));
    // A pod that was not measured before may be new, or only new to the list.
    return [uid, first.heldBytes.has(uid) ? bytes : least(bytes, fallBytes)] as const;
  });
  const restBytes = grown.reduce((rest, [, bytes]) => rest - bytes, fallBytes);
  const outsideBytes =
    restBytes > OUTSIDE_NOISE_BYTES ? liveBytes(used.slice(-window.length), restBytes) : 0n;
  const live = grown
    .filter(([, bytes]) => bytes > NOISE_BYTES)
    .map(([uid, bytes]) => [uid, liveBytes(heldBy(uid, window), bytes)] as const);
  const mostBytes = greatest(outsideBytes, ...live.map(([, bytes]) => bytes));
  const isSubstantial = (bytes: bigint): boolean => bytes > NOISE_BYTES && bytes * MAX_SLOWER >= mostBytes;
  // A pod that only takes back what it had, as after a restart, has not grown.
  const hasGained = (uid: string): boolean =>
    (now.heldBytes.get(uid) ?? 0n) > (first.heldBytes.get(uid) ?? 0n);
  return {
    overMs: now.atMs - first.atMs,
    pods: new Map(
      live
        .filter(([uid, bytes]) => isSubstantial(bytes) && hasGained(uid))
        .map(([uid, bytes]) => [uid, riseOf(heldBy(uid, samples), window.length, bytes)]),
    ),
    outside: isSubstantial(outsideBytes) ? riseOf(used, window.length, outsideBytes) : undefined,
    fallBytesPerMs: sustainedBytesPerMs(used.slice(-window.length)),
  };
}

/** The part of a rise that is recent, or that each third of the window has seen. So a pod's start is no growth for long. */
function liveBytes(points: readonly Point[], grownBytes: bigint): bigint {
  const [firstMs = 0, nowMs = 0] = [points[0]?.atMs, points.at(-1)?.atMs];
  const beforeRecent = points.findLastIndex(({ atMs }) => atMs <= nowMs - RECENT_MS);
  const recentBytes = netRiseBytes(points.slice(Math.max(0, beforeRecent)));
  if (recentBytes >= grownBytes) return grownBytes;
  const after = (thirds: number): bigint => bytesAt(points, firstMs + ((nowMs - firstMs) * thirds) / 3);
  const steadyBytes = 3n * least(after(1) - after(0), after(2) - after(1), after(3) - after(2));
  return least(grownBytes, greatest(recentBytes, steadyBytes));
}

/** Between two samples, memory is taken to have moved evenly. */
function bytesAt(points: readonly Point[], atMs: number): bigint {
  const from = points.findLast((point) => point.atMs <= atMs);
  const to = points.find((point) => point.atMs > atMs);
  if (from === undefined || to === undefined) return (from ?? to)?.bytes ?? 0n;
  const share = (atMs - from.atMs) / (to.atMs - from.atMs);
  return from.bytes + BigInt(Math.round(Number(to.bytes - from.bytes) * share));
}

/** The samples of a window, and the one that it begins with. */
function lastOf(samples: readonly GrowthSample[], windowMs: number): readonly GrowthSample[] {
  const sinceMs = (samples.at(-1)?.atMs ?? 0) - windowMs;
  const start = samples.findLastIndex(({ atMs }) => atMs <= sinceMs);
  // A pace takes three samples, however far apart they are.
  return samples.slice(Math.max(0, Math.min(start, samples.length - 3)));
}

/** A new pod took all that it has. A gap in its statistics is no dip. */
function heldBy(uid: string, samples: readonly GrowthSample[]): readonly Point[] {
  if (samples.at(-1)?.heldBytes.has(uid) !== true) return [];
  let bytes = 0n;
  return samples.map(({ atMs, heldBytes }) => {
    bytes = heldBytes.get(uid) ?? bytes;
    return { atMs, bytes };
  });
}

function netRiseBytes(points: readonly Point[]): bigint {
  const nowBytes = points.at(-1)?.bytes ?? 0n;
  return nowBytes - least(nowBytes, ...points.map(({ bytes }) => bytes));
}

function riseOf(points: readonly Point[], inWindow: number, grownBytes: bigint): Rise {
  const [before, now] = points.slice(-2);
  if (before === undefined || now === undefined) return { grownBytes, takenBytes: 0n, bytesPerMs: 0 };
  const bytesPerMs = sustainedBytesPerMs(points.slice(-inWindow));
  const keepsUp = (from: Point): boolean =>
    Number((now.bytes - from.bytes) * MAX_SLOWER) >= bytesPerMs * (now.atMs - from.atMs);
  if (!keepsUp(before)) return { grownBytes, takenBytes: grownBytes, bytesPerMs: 0 };
  // The rise began between the first sample that keeps up and the one before.
  const takenBytes = netRiseBytes(points.slice(Math.max(0, points.findIndex(keepsUp) - 1)));
  return { grownBytes, takenBytes, bytesPerMs };
}

/** The highest pace that both halves of a stretch up to now have reached, so that a single step has none. */
function sustainedBytesPerMs(points: readonly Point[]): number {
  const now = points.at(-1);
  if (now === undefined) return 0;
  const pace = (from: Point, to: Point): number =>
    Number(to.bytes - from.bytes) / Math.max(MIN_SPAN_MS, to.atMs - from.atMs);
  const paces = points.slice(0, -2).flatMap((from, index) => {
    const inner = points.slice(index + 1, -1);
    const middle = inner.find(({ atMs }) => atMs * 2 >= from.atMs + now.atMs) ?? inner.at(-1) ?? from;
    return now.bytes - from.bytes > NOISE_BYTES ? Math.min(pace(from, middle), pace(middle, now)) : [];
  });
  return Math.max(0, ...paces);
}
