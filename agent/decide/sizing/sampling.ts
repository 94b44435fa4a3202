// Decides when a container is worth reading. A check reads one or two numbers. A sample also reads memory.stat and updates the
// history, which costs many times more.

import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { riseBetween, unreclaimableBytes } from './samples.ts';

const CHANGED_BYTES = 2n * MIB;
/**
 * Even this few rereads count as activity. Rereads get the time of their sample, so a rarely sampled trickle would look like a
 * burst.
 */
const REREAD_BYTES = MIB / 4n;
const STALLED_US = 10_000n;

/** The maximum age of a sample, depending on the activity of kubepods since it was taken. */
const MAX_AGE_MS = {
  rested: 15 * MINUTE_MS,
  moved: MINUTE_MS,
  activated: 15_000,
  struggled: 5000,
} as const;

/** When the usage of kubepods last changed, when it last activated page cache, and when it last stalled or refaulted pages. */
export interface KubepodsActivity {
  readonly changedAtMs: number;
  readonly activatedAtMs: number;
  readonly pressuredAtMs: number;
}

export const NO_ACTIVITY: KubepodsActivity = {
  changedAtMs: -Infinity,
  activatedAtMs: -Infinity,
  pressuredAtMs: -Infinity,
};

/** Returns `activity` itself if kubepods has not changed between the two samples. */
export function nextActivity(
  activity: KubepodsActivity,
  before: ContainerSample | undefined,
  now: ContainerSample | undefined,
  atMs: number,
): KubepodsActivity {
  if (before === undefined || now === undefined) return { ...activity, changedAtMs: atMs };
  const { refaultedBytes, reclaimedBytes, stalledUs = 0n, highEvents = 0n } = riseBetween(before, now);
  const isUnderPressure = refaultedBytes >= CHANGED_BYTES || stalledUs >= STALLED_US || highEvents > 0n;
  const activatedBytes = now.activeCacheBytes - before.activeCacheBytes;
  const changes = [
    reclaimedBytes,
    activatedBytes,
    now.currentBytes - before.currentBytes,
    unreclaimableBytes(now) - unreclaimableBytes(before),
  ];
  if (!isUnderPressure && refaultedBytes < REREAD_BYTES && !changes.some(hasChanged)) return activity;
  return {
    changedAtMs: atMs,
    activatedAtMs: activatedBytes >= CHANGED_BYTES ? atMs : activity.activatedAtMs,
    pressuredAtMs: isUnderPressure ? atMs : activity.pressuredAtMs,
  };
}

/**
 * Samples from before this time are out of date. They have to expire, since neither a stall nor newly active page cache shows in
 * memory.current.
 */
export function outdatedBeforeMs(activity: KubepodsActivity, atMs: number): number {
  return Math.max(
    atMs - MAX_AGE_MS.rested,
    Math.min(activity.changedAtMs, atMs - MAX_AGE_MS.moved),
    Math.min(activity.activatedAtMs, atMs - MAX_AGE_MS.activated),
    Math.min(activity.pressuredAtMs, atMs - MAX_AGE_MS.struggled),
  );
}

export function hasChanged(bytes: bigint): boolean {
  return bytes >= CHANGED_BYTES || -bytes >= CHANGED_BYTES;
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
const LARGE_CHANGE = { divisor: 16n, minBytes: 16n * MIB } as const;
/** A container counts as growing for this long after a peak. */
const GROWING_MS = 5000;

/** The state that decides when a container is sampled next. */
export interface Sampling {
  readonly learningUntilMs: number;
  readonly peak: { readonly heldBytes: bigint; readonly atMs: number };
  /** No sample is needed while memory.current lies between these two bounds. */
  readonly lowBytes: bigint;
  readonly highBytes: bigint;
  /** Until this time the container is checked every second, even on a node with plenty of available memory. */
  readonly closelyUntilMs: number;
}

export function nextSampling(before: Sampling | undefined, container: WatchedContainer): Sampling {
  const { atMs, currentBytes } = container.latest;
  const unreclaimable = unreclaimableBytes(container.latest);
  const learningUntilMs =
    before?.learningUntilMs ?? atMs + LEARNING_MS[container.isNew === true ? 'started' : 'found'];
  const peak =
    before !== undefined && unreclaimable <= before.peak.heldBytes && atMs - before.peak.atMs <= PEAK.keptMs
      ? before.peak
      : { heldBytes: unreclaimable, atMs };
  const changeBytes =
    atMs < learningUntilMs
      ? CHANGED_BYTES
      : greatest(currentBytes / LARGE_CHANGE.divisor, LARGE_CHANGE.minBytes);
  const toPeakBytes = peak.heldBytes - unreclaimable + greatest(peak.heldBytes / PEAK.divisor, CHANGED_BYTES);
  return {
    learningUntilMs,
    peak,
    lowBytes: currentBytes - changeBytes,
    highBytes: currentBytes + least(changeBytes, toPeakBytes),
    closelyUntilMs: needsEveryPeak(container) ? Infinity : Math.max(learningUntilMs, peak.atMs + GROWING_MS),
  };
}

/**
 * Whether a container must always be checked every second. memory.peak normally makes up for rare checks, but old kernels lack it.
 * It also disappears with its container, which matters for a Guaranteed pod, the only kind whose limit `advise` lowers.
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
