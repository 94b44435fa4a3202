// One step of `protection: safe` in `run`: from the last state and a reading of the node to the next state.
import { greatest, least, MIB } from '../../config/numbers/bytes.ts';
import { claimOf, type Followed, followPodMin, followSum, SPARE_BYTES, STEPS } from './followed.ts';
import { type CacheUse, doubtfulBytes, firstNeed, type Need, newPodsNeed, nextNeed } from './need.ts';

/** A pod that has a memory.min or a memory.low, as it was read. */
export interface PodReading {
  readonly cgroup: string;
  readonly isGuaranteed: boolean;
  readonly plannedBytes: bigint;
  /** Its usage, up to the planned value. */
  readonly heldBytes: bigint;
  /** Only for a pod whose idle page cache is to be left out. */
  readonly use: CacheUse | undefined;
}

/** The machine, or kubepods under its limit. */
export interface Room {
  readonly sizeBytes: bigint;
  /** What reclaim cannot free without swap. */
  readonly takenBytes: bigint;
}

export interface NodeReading {
  readonly atMs: number;
  readonly pods: readonly PodReading[];
  /** Always in the same order; undefined if unknown or unlimited. */
  readonly rooms: readonly (Room | undefined)[];
}

/** What the memory.min files hold. It is asked only for what has no history. */
export interface WrittenMins {
  ofKubepods(): bigint;
  ofPod(cgroup: string): bigint;
}

interface FollowedPod {
  readonly need: Need;
  readonly min: Followed;
  readonly plannedBytes: bigint;
}

interface FollowedClass {
  readonly sum: Followed;
  readonly claimedBytes: bigint;
  readonly mostBytes: bigint;
  readonly spareUntilMs: number;
}

export interface FollowedNode {
  readonly reading: NodeReading;
  /** By cgroup. */
  readonly pods: ReadonlyMap<string, FollowedPod>;
  readonly guaranteed: FollowedClass;
  readonly burstable: FollowedClass;
}

/** A sum has room to spare for this long after a pod has come, or its pods have grown by more than a trickle. */
const SPARE_MS = 60_000;
const TRICKLE_BYTES = MIB;
/** Memory is running out if it would last no longer than this. */
const RUNNING_OUT_MS = 5000;

export function followNode(
  before: FollowedNode | undefined,
  reading: NodeReading,
  written: WrittenMins,
): FollowedNode {
  const moment = { atMs: reading.atMs, isRunningOut: before !== undefined && isRunningOut(before, reading) };
  const inForce = before === undefined ? protectionInForce(reading.pods, written) : undefined;
  const pods = new Map<string, FollowedPod>();
  for (const { cgroup, plannedBytes, use } of reading.pods) {
    if (use === undefined) continue;
    const known = before?.pods.get(cgroup);
    const shown = needOf(known, { use, plannedBytes, inForceBytes: inForce?.(cgroup) }, reading.atMs);
    const need = moment.isRunningOut ? { ...shown, freshBytes: 0n } : shown;
    const from =
      known?.plannedBytes === plannedBytes
        ? known.min
        : { bytes: startingMin(written.ofPod(cgroup), plannedBytes), wantedBytes: use.currentBytes };
    pods.set(cgroup, { need, min: followPodMin(from, need, plannedBytes, moment), plannedBytes });
  }
  const ofClass = (last: FollowedClass | undefined, isGuaranteed: boolean): FollowedClass => {
    const members = reading.pods.filter((pod) => pod.isGuaranteed === isGuaranteed);
    const claimedBytes = sum(members, ({ cgroup, heldBytes }) => {
      const pod = pods.get(cgroup);
      return pod === undefined ? heldBytes : claimOf(pod.min, pod.need, pod.plannedBytes);
    });
    const mostBytes = sum(members, ({ plannedBytes }) => plannedBytes);
    const grownBytes = claimedBytes - (last?.claimedBytes ?? claimedBytes);
    const hasGrown = last === undefined || mostBytes > last.mostBytes || grownBytes > TRICKLE_BYTES;
    const untilMs = hasGrown ? moment.atMs + SPARE_MS : last.spareUntilMs;
    const spareUntilMs = moment.isRunningOut ? moment.atMs : untilMs;
    const wantedBytes = least(claimedBytes + (moment.atMs < spareUntilMs ? SPARE_BYTES : 0n), mostBytes);
    const next = followSum(last?.sum, { wantedBytes, grownBytes, mostBytes }, moment);
    return { sum: next, claimedBytes, mostBytes, spareUntilMs };
  };
  return {
    reading,
    pods,
    guaranteed: ofClass(before?.guaranteed, true),
    burstable: ofClass(before?.burstable, false),
  };
}

/** When a value may have to change although the node rests. */
export function nextChangeMs({ reading, pods, guaranteed, burstable }: FollowedNode): number {
  const all = [...pods.values()];
  if (all.some(({ need, plannedBytes }) => doubtfulBytes(need) > plannedBytes / STEPS)) return reading.atMs;
  const followed = [guaranteed.sum, burstable.sum, ...all.map(({ min }) => min)];
  return Math.min(...followed.flatMap(({ excess }) => excess?.untilMs ?? []));
}

function needOf(
  known: FollowedPod | undefined,
  pod: { readonly use: CacheUse; readonly plannedBytes: bigint; readonly inForceBytes: bigint | undefined },
  atMs: number,
): Need {
  if (known !== undefined) return nextNeed(known.need, pod.use, pod.plannedBytes, atMs);
  return pod.inForceBytes === undefined
    ? newPodsNeed(pod.use, atMs)
    : firstNeed(pod.use, pod.inForceBytes, atMs);
}

/** A value that an earlier agent has lowered stays low. */
function startingMin(writtenBytes: bigint, plannedBytes: bigint): bigint {
  return writtenBytes === 0n ? plannedBytes : least(writtenBytes, plannedBytes);
}

/** What the values in the tree protect of each pod, as an earlier agent left them. */
function protectionInForce(pods: readonly PodReading[], written: WrittenMins): (cgroup: string) => bigint {
  const rootBytes = written.ofKubepods();
  if (rootBytes === 0n) return () => 0n;
  const claims = new Map(
    pods.map(({ cgroup, heldBytes }) => [cgroup, least(heldBytes, written.ofPod(cgroup))]),
  );
  const claimedBytes = sum([...claims.values()], (bytes) => bytes);
  return (cgroup) => ((claims.get(cgroup) ?? 0n) * rootBytes) / greatest(claimedBytes, rootBytes);
}

/**
 * Whether something that has no protection, such as a system service, is about to meet the protected page cache. Lost cache can
 * be read again and a kill cannot be undone, so whatever is protected on the chance of being needed gives way then.
 */
function isRunningOut(before: FollowedNode, now: NodeReading): boolean {
  const elapsedMs = now.atMs - before.reading.atMs;
  const entitled = ({ pods }: NodeReading): bigint =>
    sum(pods, ({ use, heldBytes }) =>
      use === undefined ? heldBytes : least(use.currentBytes - use.cacheBytes, heldBytes),
    );
  const entitledGrowth = greatest(entitled(now) - entitled(before.reading), 0n);
  const protectedCache = sum([...before.pods.values()], ({ need: { use }, min }) =>
    greatest(least(use.currentBytes, min.bytes) - (use.currentBytes - use.cacheBytes), 0n),
  );
  return now.rooms.some((room, at) => {
    const then = before.reading.rooms[at];
    if (room === undefined || then === undefined || elapsedMs <= 0) return false;
    const grown = room.takenBytes - then.takenBytes - entitledGrowth;
    const left = room.sizeBytes - room.takenBytes - protectedCache - SPARE_BYTES;
    return grown > TRICKLE_BYTES && (Number(grown) * RUNNING_OUT_MS) / elapsedMs > Number(left);
  });
}

function sum<T>(items: readonly T[], bytesOf: (item: T) => bigint): bigint {
  return items.reduce((all, item) => all + bytesOf(item), 0n);
}
