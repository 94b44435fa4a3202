// The values that follow usage in `run` under `protection: safe`. The kernel lets a cgroup claim min(usage, protection). A
// parent with less than its children claim cuts every claim in proportion, the needed with the idle; a parent with more hands
// the rest to whoever is there (memory_recursiveprot). So idle cache is left out at the pod, and kubepods has just the claims.
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { inUseBytes, type Need } from './need.ts';

/** A value is written one step above what is wanted, and stays while it is at most two above: 5%. */
export const STEPS = 40n;
export const TOLERATED_STEPS = 2n;
/** A value that is n steps too high is lowered after this time divided by n squared: 5% after five minutes, half after 3 s. */
const PATIENCE_MS = 1_200_000;
/** A sum whose pods are growing has this much to spare, for what they load before the next reading. */
export const SPARE_BYTES = 64n * MIB;

/** A value that is raised at once and lowered lazily. */
export interface Followed {
  readonly bytes: bigint;
  /** What was wanted at the last reading. */
  readonly wantedBytes: bigint;
  /** While it is too high: since when, and when it will be lowered if nothing changes. */
  readonly excess?: { readonly sinceMs: number; readonly untilMs: number };
}

export interface Moment {
  readonly atMs: number;
  /** Then nothing waits to be lowered. */
  readonly isRunningOut: boolean;
}

interface Aim {
  readonly wantedBytes: bigint;
  /** Since the last reading. It may grow as much again by the next. */
  readonly grownBytes: bigint;
  readonly stepBytes: bigint;
  readonly mostBytes: bigint;
  /** How much of the present value protects something that is not wanted. */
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
    // A step of a large request is a lot of idle cache.
    stepBytes: (moment.isRunningOut ? wantedBytes : plannedBytes) / STEPS,
    mostBytes: plannedBytes,
    excessBytes,
  };
  return follow(before, aim, moment);
}

/** What a pod adds to the sum: all that the kernel lets it claim, but for idle cache that its own value is yet to give up. */
export function claimOf(value: Followed, need: Need, plannedBytes: bigint): bigint {
  return least(
    need.use.currentBytes,
    value.bytes,
    value.wantedBytes + (plannedBytes / STEPS) * TOLERATED_STEPS,
  );
}

/** The protection of a parent. */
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
