// When usage is worth reading again. One reading of a parent tells whether its pods or services need to be read at all.
import { STEPS } from '#cgroup/memory-qos/followed.ts';
import type { FollowedNode } from '#cgroup/memory-qos/followed-node.ts';
import { mostLentBytes } from '#cgroup/memory-qos/loans.ts';
import { type CacheUse, idleBytes, type Need } from '#cgroup/memory-qos/need.ts';
import type { PageCache } from '#cgroup/tree/reclaimable.ts';
import { greatest, MIB, magnitude } from '#config/numbers/bytes.ts';
import type { UsagePlan } from './usage-plan.ts';

/** While usage does not change, pods with a memory.min and their memory.stat are read only this often. */
const REST_MS = 30_000;
/** Ignore changes below 1/256 of a cgroup's usage or 4Mi, whichever is larger. */
const NOISE_DIVISOR = 256n;
const MIN_NOISE_BYTES = 4n * MIB;
/** Protection matters only to reclaim. While there is none and the node has room, usage may change by this much more. */
const CALM_FACTOR = 8n;

/**
 * Whether a parent cgroup is unchanged. Usage alone cannot tell: on a full node it stays the same while reclaim moves memory from
 * one child to another.
 */
export function isAtRest(
  then: CacheUse | undefined,
  now: CacheUse | undefined,
  isFarFromThresholds = false,
): boolean {
  if (then === undefined || now === undefined) return false;
  const noiseBytes = greatest(now.currentBytes / NOISE_DIVISOR, MIN_NOISE_BYTES);
  const isCalm = isFarFromThresholds && now.reclaimedBytes === then.reclaimedBytes;
  return [
    (now.currentBytes - then.currentBytes) / (isCalm ? CALM_FACTOR : 1n),
    now.activeBytes - then.activeBytes,
    now.reclaimedBytes - then.reclaimedBytes,
  ].every((bytes) => bytes < noiseBytes && -bytes < noiseBytes);
}

/** Whether the pods' memory.min has to be planned again although their usage has not changed. */
export function areMinsDue(
  { node, changesAtMs }: NonNullable<UsagePlan['mins']>,
  spareBytes: bigint | undefined,
  atMs: number,
): boolean {
  const dueMs = Math.min(node.reading.atMs + REST_MS, changesAtMs);
  return atMs >= dueMs || isOverdrawn(node, spareBytes) || canLendMore(node, spareBytes);
}

/** Whether the pods' memory.min now pins more page cache than the node can spare. */
export function isOverdrawn(node: FollowedNode | undefined, spareBytes: bigint | undefined): boolean {
  return spareBytes !== undefined && (node?.lentBytes ?? 0n) > mostLentBytes(spareBytes);
}

/** Whether a lowered memory.min can be raised again. Memory outside the pods can be freed while the pods' usage stays the same. */
function canLendMore({ isBounded, reading }: FollowedNode, spareBytes = 0n): boolean {
  const thenBytes = greatest(reading.spareBytes ?? 0n, 0n);
  return isBounded && spareBytes > thenBytes + thenBytes / 4n + MIN_NOISE_BYTES;
}

/** A pod's memory.stat, and when it was read. */
export interface ReadStat {
  readonly use: CacheUse;
  readonly atMs: number;
}

interface PodNow {
  readonly currentBytes: bigint;
  readonly plannedBytes: bigint;
  readonly need: Need | undefined;
}

/** Whether memory.stat can show nothing new: the pod has hardly moved, and has no idle page cache that it could start to use. */
export function isStatCurrent(
  stat: ReadStat,
  { currentBytes, plannedBytes, need }: PodNow,
  atMs: number,
): boolean {
  if (need === undefined || atMs - stat.atMs >= REST_MS) return false;
  const restBytes = currentBytes / STEPS / 2n;
  const movedBytes = currentBytes - stat.use.currentBytes;
  const hasMoved = movedBytes > restBytes || -movedBytes > restBytes;
  return !hasMoved && idleBytes({ ...need, freshBytes: 0n }) <= plannedBytes / STEPS;
}

/** What a top-level cgroup itself shows of changes below it. */
interface CacheMarks {
  readonly atMs: number;
  /** The cgroup's page cache plus all that was ever reclaimed there, which grows with every page that is read. */
  readonly turnoverBytes: bigint;
  /** The cgroup's own memory.min plus memory.low. */
  readonly protectionBytes: bigint;
}

/** How much of a top-level cgroup's page cache is protected, which takes a walk over all of its descendants. */
export interface Survey extends CacheMarks {
  readonly protectedCache: PageCache;
  /** The clean cache beyond that. */
  readonly unprotectedBytes: bigint;
  /** How many cgroups the walk has read. */
  readonly cgroupCount: number;
  /** A cgroup whose `low` events show that a request has taken protected memory; undefined if none is within its memory.low. */
  readonly witness: string | undefined;
  /** The kernel has found less unprotected cache there than the survey. */
  readonly isInDoubt?: true;
}

/**
 * However fast the cache changes, a survey stands for a second, or 10 ms for each cgroup that it reads. That keeps the walks at
 * about 1% of a CPU. An outdated survey does little harm, since the kernel itself spares what is protected.
 */
const MIN_SURVEY_AGE = { ms: 1000, msPerCgroup: 10 } as const;

/** A survey stands while the protected cache cannot have changed by more than a quarter of the unprotected cache. */
export function isSurveyCurrent(survey: Survey, now: CacheMarks): boolean {
  const ageMs = now.atMs - survey.atMs;
  const movedBytes =
    magnitude(now.turnoverBytes - survey.turnoverBytes) +
    magnitude(now.protectionBytes - survey.protectionBytes);
  const hasMoved = movedBytes > greatest(survey.unprotectedBytes / 4n, MIN_NOISE_BYTES);
  const minAgeMs = Math.max(MIN_SURVEY_AGE.ms, MIN_SURVEY_AGE.msPerCgroup * survey.cgroupCount);
  return ageMs < (hasMoved || survey.isInDoubt === true ? Math.min(minAgeMs, REST_MS) : REST_MS);
}
