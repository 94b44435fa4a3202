// Adjusts protection to usage for `protection: safe` with TieredReservation or Hard (for Soft, see soft-parents.ts). A cgroup
// claims min(usage, protection) from its parent. If the parent has too little, the kernel cuts every claim; if too much,
// memory_recursiveprot gives the surplus to other pods. So kubepods gets the sum of the claims plus a little room to grow. Each
// pod's memory.min excludes its idle page cache.
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { inUseBytes, type Need } from './need.ts';

/**
 * Protection is set one step (1/40, or 2.5%) above what is needed, and lowered only once it is over TOLERATED_STEPS above. A
 * pod's step is normally 2.5% of its planned protection; a parent cgroup's is 2.5% of what its pods need.
 */
export const STEPS = 40n;
export const TOLERATED_STEPS = 2n;
/**
 * Sets the delay before protection that is too high is lowered: PATIENCE_MS / n², where n is the excess in steps of 2.5%. An
 * excess of just over 5% stays for 5 minutes, and one of 50% for 3 s.
 */
const PATIENCE_MS = 1_200_000;
/** The extra protection for a parent cgroup whose pods are growing. It covers what they load before the next reading. */
export const SPARE_BYTES = 64n * MIB;

/**
 * A memory.min or memory.low that follows usage. It is raised at once, but lowered only after a delay, unless memory is running
 * out or the value exceeds its cap.
 */
export interface Followed {
  readonly bytes: bigint;
  /** The memory that needed protection at the last reading. */
  readonly wantedBytes: bigint;
  /** Set while the value is more than TOLERATED_STEPS too high. It will be lowered at `untilMs` if nothing changes. */
  readonly excess?: { readonly sinceMs: number; readonly untilMs: number };
}

export interface Moment {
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

function follow(before: Followed, aim: Aim, { atMs, isRunningOut }: Moment): Followed {
  const { wantedBytes, grownBytes, stepBytes, mostBytes, excessBytes } = aim;
  const aheadBytes = wantedBytes + greatest(grownBytes, 0n);
  const moved = { bytes: least(aheadBytes + stepBytes, mostBytes), wantedBytes };
  if (aheadBytes > before.bytes || before.bytes > mostBytes) return moved;
  if (excessBytes <= stepBytes * TOLERATED_STEPS) return { bytes: before.bytes, wantedBytes };
  const sinceMs = before.excess?.sinceMs ?? atMs;
  const untilMs = sinceMs + PATIENCE_MS * (Number(stepBytes) / Number(excessBytes)) ** 2;
  return isRunningOut || atMs >= untilMs
    ? moved
    : { bytes: before.bytes, wantedBytes, excess: { sinceMs, untilMs } };
}

/** The protection of a pod: the planned value, unless that would protect idle page cache. */
export function followPod(before: Followed, need: Need, plannedBytes: bigint, moment: Moment): Followed {
  const { currentBytes } = need.use;
  const wantedBytes = inUseBytes(need);
  if (wantedBytes >= least(currentBytes, plannedBytes)) return { bytes: plannedBytes, wantedBytes };
  const heldBytes = before.bytes < plannedBytes ? before.bytes : least(currentBytes, plannedBytes);
  const excessBytes = heldBytes - wantedBytes;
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
  return follow(before, aim, moment);
}

/**
 * What a pod adds to its parent's protection: min(usage, the pod's protection). It is also capped at a little over what the pod
 * needs, because the pod's own value is lowered only after a delay and may still cover idle page cache.
 */
export function claimOf(value: Followed, need: Need, plannedBytes: bigint): bigint {
  return least(
    need.use.currentBytes,
    value.bytes,
    value.wantedBytes + (plannedBytes / STEPS) * TOLERATED_STEPS,
  );
}

/** The next protection of a parent cgroup, which follows the sum of what its pods need. */
export function followSum(
  before: Followed | undefined,
  aim: Pick<Aim, 'wantedBytes' | 'grownBytes' | 'mostBytes'>,
  moment: Moment,
): Followed {
  const { wantedBytes } = aim;
  const from = before ?? { bytes: 0n, wantedBytes };
  return follow(
    from,
    { ...aim, stepBytes: wantedBytes / STEPS, excessBytes: from.bytes - wantedBytes },
    moment,
  );
}
