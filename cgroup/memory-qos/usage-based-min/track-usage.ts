// Makes memory.min track usage, for `protection: safe` with TieredReservation or Hard. For memory.low, see parent-lows.ts.
//
// A pod's memory.min leaves out its idle page cache. kubepods gets the pods' protected usage, plus a margin for growth. With less,
// the kernel would cut every pod's protection. With more, memory_recursiveprot would give the surplus to other pods.
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { type CacheNeed, inUseBytes } from './needed-cache.ts';

/** Margins are measured in steps of 1/40 (2.5%). Protection is set one step above what is needed. */
export const STEPS = 40n;
/** To avoid needless writes, protection may stay up to this many steps (5%) above what is needed. */
export const TOLERATED_STEPS = 2n;
/**
 * The further protection is above what is needed, the sooner it is lowered: an excess of just over 5% stays for 5 minutes, and
 * one of 50% for 3 s. The delay is PATIENCE_MS / n² for an excess of n steps.
 */
const PATIENCE_MS = 1_200_000;
/** The extra protection for a parent cgroup whose pods are growing. It covers what they load before the next reading. */
export const SPARE_BYTES = 64n * MIB;

/**
 * A usage-based memory.min. It is raised at once, but lowered only after a delay, unless memory is running out or the value exceeds
 * its cap.
 */
export interface UsageBasedMin {
  readonly bytes: bigint;
  /** The memory that needed protection at the last reading. */
  readonly wantedBytes: bigint;
  /** Set while the value is more than TOLERATED_STEPS too high. It will be lowered at `untilMs` if nothing changes. */
  readonly excess?: { readonly sinceMs: number; readonly untilMs: number };
}

export interface TrackingMoment {
  readonly atMs: number;
  /** While memory is running out, values are lowered without delay. */
  readonly isRunningOut: boolean;
}

interface Aim {
  readonly wantedBytes: bigint;
  /** The growth since the last reading. The same is expected until the next one. */
  readonly grownBytes: bigint;
  readonly stepBytes: bigint;
  readonly mostBytes: bigint;
  /** How far the current protection exceeds what is needed. */
  readonly excessBytes: bigint;
}

function track(before: UsageBasedMin, aim: Aim, { atMs, isRunningOut }: TrackingMoment): UsageBasedMin {
  const { wantedBytes, grownBytes, stepBytes, mostBytes, excessBytes } = aim;
  const aheadBytes = wantedBytes + greatest(grownBytes, 0n);
  const updated = { bytes: least(aheadBytes + stepBytes, mostBytes), wantedBytes };
  if (aheadBytes > before.bytes || before.bytes > mostBytes) return updated;
  if (excessBytes <= stepBytes * TOLERATED_STEPS) return { bytes: before.bytes, wantedBytes };
  const sinceMs = before.excess?.sinceMs ?? atMs;
  const untilMs = sinceMs + PATIENCE_MS * (Number(stepBytes) / Number(excessBytes)) ** 2;
  return isRunningOut || atMs >= untilMs
    ? updated
    : { bytes: before.bytes, wantedBytes, excess: { sinceMs, untilMs } };
}

/** The protection of a pod: the planned value, unless that would protect idle page cache. */
export function nextPodMin(
  before: UsageBasedMin,
  need: CacheNeed,
  plannedBytes: bigint,
  moment: TrackingMoment,
): UsageBasedMin {
  const { currentBytes } = need.use;
  const wantedBytes = inUseBytes(need);
  if (wantedBytes >= least(currentBytes, plannedBytes)) return { bytes: plannedBytes, wantedBytes };
  const keptBytes = before.bytes < plannedBytes ? before.bytes : least(currentBytes, plannedBytes);
  const excessBytes = keptBytes - wantedBytes;
  const grownBytes = wantedBytes - before.wantedBytes;
  const aim = {
    wantedBytes,
    grownBytes,
    // While memory is running out, the margin is 2.5% of the memory in use, since 2.5% of a large request would
    // protect a lot of idle page cache.
    stepBytes: (moment.isRunningOut ? wantedBytes : plannedBytes) / STEPS,
    mostBytes: plannedBytes,
    excessBytes,
  };
  return track(before, aim, moment);
}

/** How much of its parent's protection a pod needs: normally its usage, up to its own protection. */
export function protectedUsageOf(value: UsageBasedMin, need: CacheNeed, plannedBytes: bigint): bigint {
  return least(
    need.use.currentBytes,
    value.bytes,
    // The pod's own value is lowered only after a delay, so it may still cover idle page cache. Leave that cache out.
    value.wantedBytes + (plannedBytes / STEPS) * TOLERATED_STEPS,
  );
}

/** The next protection of a parent cgroup, which tracks the sum of what its pods need. */
export function nextParentMin(
  before: UsageBasedMin | undefined,
  aim: Pick<Aim, 'wantedBytes' | 'grownBytes' | 'mostBytes'>,
  moment: TrackingMoment,
): UsageBasedMin {
  const { wantedBytes } = aim;
  const from = before ?? { bytes: 0n, wantedBytes };
  return track(
    from,
    { ...aim, stepBytes: wantedBytes / STEPS, excessBytes: from.bytes - wantedBytes },
    moment,
  );
}
