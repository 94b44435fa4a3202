// When a container is worth reading. A check reads one or two numbers. A sample also reads memory.stat and updates the history,
// which costs many times more.

import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { heldBytes, riseBetween } from './samples.ts';

const MOVED_BYTES = 2n * MIB;
/** Rereads are dated by their sample. If a trickle were sampled rarely, it would look like a burst. */
const REREAD_BYTES = MIB / 4n;
const STALLED_US = 10_000n;

/** The maximum age of a sample, by what kubepods has done since it was taken. */
const MAX_AGE_MS = {
  rested: 15 * MINUTE_MS,
  moved: MINUTE_MS,
  activated: 15_000,
  struggled: 5000,
} as const;

/** When the usage of kubepods last changed, when it last activated page cache, and when it last stalled or refaulted pages. */
export interface Activity {
  readonly movedAtMs: number;
  readonly activatedAtMs: number;
  readonly struggledAtMs: number;
}

export const NO_ACTIVITY: Activity = {
  movedAtMs: -Infinity,
  activatedAtMs: -Infinity,
  struggledAtMs: -Infinity,
};

/** Returns `activity` itself if kubepods has not changed between the two samples. */
export function nextActivity(
  activity: Activity,
  before: ContainerSample | undefined,
  now: ContainerSample | undefined,
  atMs: number,
): Activity {
  if (before === undefined || now === undefined) return { ...activity, movedAtMs: atMs };
  const { refaultedBytes, reclaimedBytes, stalledUs = 0n, highEvents = 0n } = riseBetween(before, now);
  const hasStruggled = refaultedBytes >= MOVED_BYTES || stalledUs >= STALLED_US || highEvents > 0n;
  const activatedBytes = now.activeCacheBytes - before.activeCacheBytes;
  const changes = [
    reclaimedBytes,
    activatedBytes,
    now.currentBytes - before.currentBytes,
    heldBytes(now) - heldBytes(before),
  ];
  if (!hasStruggled && refaultedBytes < REREAD_BYTES && !changes.some(hasMoved)) return activity;
  return {
    movedAtMs: atMs,
    activatedAtMs: activatedBytes >= MOVED_BYTES ? atMs : activity.activatedAtMs,
    struggledAtMs: hasStruggled ? atMs : activity.struggledAtMs,
  };
}

/** Samples from before this time are out of date. Neither a stall nor page cache that turns active shows in memory.current. */
export function outdatedBeforeMs(activity: Activity, atMs: number): number {
  return Math.max(
    atMs - MAX_AGE_MS.rested,
    Math.min(activity.movedAtMs, atMs - MAX_AGE_MS.moved),
    Math.min(activity.activatedAtMs, atMs - MAX_AGE_MS.activated),
    Math.min(activity.struggledAtMs, atMs - MAX_AGE_MS.struggled),
  );
}

export function hasMoved(bytes: bigint): boolean {
  return bytes >= MOVED_BYTES || -bytes >= MOVED_BYTES;
}

/**
 * For this long, every change in usage is sampled. That captures a new container's startup, and the usual range of one that was
 * already running.
 */
const LEARNING_MS = { started: 10 * MINUTE_MS, found: MINUTE_MS } as const;
/**
 * After the learning period, a sample is taken for a peak 2.5% above that of the last hour, or for a large change in either
 * direction.
 */
const PEAK = { keptMs: HOUR_MS, divisor: 40n } as const;
const LARGE_MOVE = { divisor: 16n, minBytes: 16n * MIB } as const;
/** A container counts as growing for this long after a peak. */
const GROWING_MS = 5000;

/** What the samples of a container so far mean for the next one. */
export interface Sampling {
  readonly learningUntilMs: number;
  readonly peak: { readonly heldBytes: bigint; readonly atMs: number };
  /** No sample is needed while memory.current lies between these two bounds. */
  readonly lowBytes: bigint;
  readonly highBytes: bigint;
  /** Until this time the container is checked every second, even on a node with room. */
  readonly closelyUntilMs: number;
}

export function nextSampling(before: Sampling | undefined, container: WatchedContainer): Sampling {
  const { atMs, currentBytes } = container.latest;
  const held = heldBytes(container.latest);
  const learningUntilMs =
    before?.learningUntilMs ?? atMs + LEARNING_MS[container.isNew === true ? 'started' : 'found'];
  const peak =
    before !== undefined && held <= before.peak.heldBytes && atMs - before.peak.atMs <= PEAK.keptMs
      ? before.peak
      : { heldBytes: held, atMs };
  const moveBytes =
    atMs < learningUntilMs ? MOVED_BYTES : greatest(currentBytes / LARGE_MOVE.divisor, LARGE_MOVE.minBytes);
  const toPeakBytes = peak.heldBytes - held + greatest(peak.heldBytes / PEAK.divisor, MOVED_BYTES);
  return {
    learningUntilMs,
    peak,
    lowBytes: currentBytes - moveBytes,
    highBytes: currentBytes + least(moveBytes, toPeakBytes),
    closelyUntilMs: needsEveryPeak(container) ? Infinity : Math.max(learningUntilMs, peak.atMs + GROWING_MS),
  };
}

/**
 * memory.peak makes up for rare checks, but old kernels lack it, and it disappears with its container. That is not enough for a
 * Guaranteed pod, the only kind whose limit advice lowers.
 */
function needsEveryPeak({ pod, peakBytes }: WatchedContainer): boolean {
  return peakBytes === undefined || qosClassInForce(pod) === 'Guaranteed';
}

/**
 * The smallest rise in the usage of kubepods that stands out from the noise of this many containers. Noise grows with the square
 * root of their number.
 */
export function jumpBytes(containerCount: number): bigint {
  return 12n * MIB * BigInt(Math.ceil(Math.sqrt(containerCount)));
}
