// Remembers the node's recent adverse conditions, so that a loss of page cache can be attributed to a likely cause when it is
// found.

import type { FailureCause, LossSurroundings, ProtectionObstacle, Reader } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { FastestReader, KeepFreeStats } from '#agent/model/tick.ts';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { podName } from '../pods/pod.ts';

/**
 * Conditions older than this cannot explain a loss, however old the previous sample is, since a large loss is sampled within this
 * time.
 */
const LOSS_SEEN_WITHIN_MS = 15_000;
/** The agent counts as starved of CPU if it has waited for one during half of the measured interval. */
const CPU_WAIT = { measuredOverMs: 2000, minShare: 0.5 } as const;
/**
 * A keep-free goal below this means that hardly any unprotected cache is left, since the goal is at most a quarter of the
 * unprotected memory.
 */
const EXHAUSTED_GOAL_BYTES = 16n * MIB;
/** Only a workload that reads at least this fast is named as a cause. A slower one cannot outrun the agent's reclaim. */
const FAST_BYTES_PER_SECOND = 50 * Number(MIB);
/** The readers that are listed with a loss whose cause is unknown. */
const LISTED_READERS = { count: 3, minBytesPerSecond: Number(MIB) } as const;

/** The conditions observed in one tick. The last three fields are read only while the agent keeps memory free. */
export interface ReclaimConditions {
  readonly atMs: number;
  readonly wallMs: number;
  readonly obstacle?: ProtectionObstacle;
  /** Whether the memory.low of kubepods and its tier is capped, because the pods' requests do not fit. */
  readonly isCapped?: boolean;
  /** Whether node-wide reclaim can count `low` events although unprotected page cache is left. */
  readonly doesLruLeak?: boolean;
  /** Called only for a loss whose cause is unknown, so that it adds no cost to a tick. */
  readonly surroundings?: () => LossSurroundings;
  readonly keepFree?: Pick<KeepFreeStats, 'keptBytes' | 'limitedBy'>;
  readonly fastestReader?: Reader;
  /** The total time for which the agent has waited for a CPU; absent without PSI. */
  readonly cpuWaitMs?: number;
  /** How often the pods have hit the memory.max of kubepods. */
  readonly podsLimitEvents?: bigint;
}

/** The latest tick, and the last time at which each adverse condition was seen. */
export interface RecentReclaimConditions {
  readonly startedAtMs: number;
  readonly latest: ReclaimConditions;
  readonly obstacle?: ProtectionObstacle & { readonly atMs: number };
  readonly fastReader?: Reader & { readonly atMs: number };
  /** When a value was last missing, or a parent last had too little protection for its children. */
  readonly lowWeakenedAtMs?: number;
  readonly cacheExhaustedAtMs?: number;
  readonly podsAtLimitAtMs?: number;
  readonly cpuStarvedAtMs?: number;
  /** The start of the current measurement, and the result of the previous one. */
  readonly cpuWait?: { readonly atMs: number; readonly totalMs: number; readonly isStarved: boolean };
}

export function nextConditions(
  before: RecentReclaimConditions | undefined,
  now: ReclaimConditions,
): RecentReclaimConditions {
  const { atMs, obstacle, isCapped = false, keepFree, fastestReader } = now;
  const isLowWeakened = isCapped || obstacle?.code === 'unwritten' || obstacle?.code === 'ancestor';
  const isFast = fastestReader !== undefined && fastestReader.bytesPerSecond >= FAST_BYTES_PER_SECOND;
  const cpuWait = nextCpuWait(before?.cpuWait, now);
  return {
    startedAtMs: atMs,
    ...before,
    latest: now,
    cpuWait,
    ...(obstacle && { obstacle: { ...obstacle, atMs } }),
    ...(isFast && { fastReader: { ...fastestReader, atMs } }),
    ...(isLowWeakened && { lowWeakenedAtMs: atMs }),
    ...((isCapped || isCacheExhausted(keepFree)) && { cacheExhaustedAtMs: atMs }),
    ...(hasMetPodsLimit(before?.latest, now) && { podsAtLimitAtMs: atMs }),
    ...(cpuWait?.isStarved === true && { cpuStarvedAtMs: atMs }),
  };
}

function isCacheExhausted({ limitedBy, keptBytes = 0n }: ReclaimConditions['keepFree'] = {}): boolean {
  return limitedBy === 'little-cache' && keptBytes < EXHAUSTED_GOAL_BYTES;
}

function hasMetPodsLimit(
  before: ReclaimConditions | undefined,
  { podsLimitEvents = 0n }: ReclaimConditions,
): boolean {
  return podsLimitEvents > (before?.podsLimitEvents ?? podsLimitEvents);
}

function nextCpuWait(
  before: RecentReclaimConditions['cpuWait'],
  { atMs, cpuWaitMs: totalMs }: ReclaimConditions,
): RecentReclaimConditions['cpuWait'] {
  if (totalMs === undefined) return undefined;
  if (before === undefined) return { atMs, totalMs, isStarved: false };
  const overMs = atMs - before.atMs;
  if (overMs < CPU_WAIT.measuredOverMs) return before;
  return { atMs, totalMs, isStarved: totalMs - before.totalMs >= overMs * CPU_WAIT.minShare };
}

/** Whether the protection of any pod was weaker than its own memory.low since the container's previous sample. */
export function wasLowWeakened(conditions: RecentReclaimConditions, sampledAtMs: number): boolean {
  return seenSince(conditions, sampledAtMs)(conditions.lowWeakenedAtMs);
}

/**
 * The first cause that fits a loss since the container's previous sample. `hasLowEvents` means that the kernel counted a `low`
 * event, so it knew that it was reclaiming protected memory.
 */
export function likelyCause(
  conditions: RecentReclaimConditions,
  sampledAtMs: number,
  hasLowEvents: boolean,
): FailureCause {
  const { obstacle, fastReader, latest } = conditions;
  const wasSeen = seenSince(conditions, sampledAtMs);
  if (obstacle !== undefined && wasSeen(obstacle.atMs)) return FAILURE_CAUSES.notInForce(obstacle);
  if (sampledAtMs < conditions.startedAtMs) return FAILURE_CAUSES.agentNotRunning;
  // Only node-wide reclaim under a leaking LRU ignores memory.low. All other reclaim takes protected memory last.
  const wasLastResort = latest.doesLruLeak !== true || wasSeen(conditions.podsAtLimitAtMs);
  if (wasSeen(conditions.cacheExhaustedAtMs) || (hasLowEvents && wasLastResort))
    return FAILURE_CAUSES.noUnprotectedCache;
  if (wasSeen(conditions.cpuStarvedAtMs)) return FAILURE_CAUSES.waitingForCpu;
  if (fastReader !== undefined && wasSeen(fastReader.atMs)) return FAILURE_CAUSES.fastReader(fastReader);
  return FAILURE_CAUSES.unknown(latest.surroundings?.() ?? { readers: [] });
}

/** Names a reader after its container, or after its cgroup if it is a service. */
export function namedReader(
  { cgroup, bytesPerSecond }: FastestReader,
  containers: readonly WatchedContainer[],
): Reader {
  const watched = containers.find((one) => one.cgroup === cgroup);
  return { name: watched ? `${podName(watched.pod)} (${watched.container.name})` : cgroup, bytesPerSecond };
}

/**
 * The fastest readers of the node. `measured` also covers services, but only while the agent is reclaiming, so the containers' own
 * recent samples fill in the rest.
 */
export function listedReaders(
  measured: readonly FastestReader[],
  containers: readonly WatchedContainer[],
  nowMs: number,
): readonly Reader[] {
  const sampled = containers
    .filter(({ latest }) => nowMs - latest.atMs <= LOSS_SEEN_WITHIN_MS)
    .filter(({ cgroup }) => !measured.some((one) => one.cgroup === cgroup))
    .map(({ cgroup, readBytesPerSecond = 0 }) => ({
      cgroup,
      bytesPerSecond: Math.round(readBytesPerSecond),
    }));
  return [...measured, ...sampled]
    .filter(({ bytesPerSecond }) => bytesPerSecond >= LISTED_READERS.minBytesPerSecond)
    .sort(
      orderedBy(
        byNumber(({ bytesPerSecond }) => -bytesPerSecond),
        byText(({ cgroup }) => cgroup),
      ),
    )
    .slice(0, LISTED_READERS.count)
    .map((one) => namedReader(one, containers));
}

function seenSince(
  { latest }: RecentReclaimConditions,
  sampledAtMs: number,
): (atMs: number | undefined) => boolean {
  const sinceMs = Math.max(sampledAtMs, latest.atMs - LOSS_SEEN_WITHIN_MS);
  return (atMs) => atMs !== undefined && atMs > sinceMs;
}
