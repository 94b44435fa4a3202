// Chooses the cgroup to reclaim from. A request to kubepods takes a share from every unprotected pod, however much that pod needs
// its page cache. So the agent picks the workload that will miss its cache least, and falls back to the top-level cgroups only if
// no workload qualifies.

import type { ReclaimReason } from '#agent/model/agent-state.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import {
  type CandidateMemory,
  type CandidateReadings,
  CandidateSearch,
  isStreaming,
  type ReclaimCandidate,
  reclaimableBytes,
  score,
} from './candidates.ts';
import {
  isRefaulting,
  type NodeReadActivity,
  type ReadActivity,
  recentReadBytes,
  updateReadActivity,
  type WorkloadSample,
} from './read-activity.ts';
import { nextTopLevelTarget, type UnprotectedMemory, withWorkloadAsked } from './unprotected-memory.ts';

/**
 * Idle cache must be reclaimed eventually, even if the kernel counts too few refaults. So an occasional "turnover" request goes to
 * the largest cache that is not refaulting, regardless of recent reads. These requests are paced to replace all unprotected memory
 * in this time.
 */
const TURNOVER_MS = 600_000;
/**
 * The workloads are sampled twice a second. They are sampled sooner once the requests add up to a 32nd of the unprotected memory,
 * or to 24Mi, because a new flood has to be noticed before it has replaced much of the cache.
 */
const SAMPLING = { maxIntervalMs: 500, minIntervalMs: 20, divisor: 32n, maxBytes: 24n * MIB } as const;
/** Requests to a known flood cause no early sample. That is a workload whose recent reads are eight times the amount above. */
const KNOWN_FLOOD_FACTOR = 8n;

/** These readings cost time, so they are taken only when the choice depends on them. */
export interface WorkloadReadings {
  workloads(): readonly WorkloadSample[];
  /** Undefined if the cgroup is gone, or its protection cannot be read. */
  memoryOf(candidate: WorkloadSample): CandidateMemory | undefined;
}

export interface ReclaimNeed {
  readonly atMs: number;
  readonly unprotected: UnprotectedMemory;
  readonly wantedBytes: bigint;
  readonly mayAsk: (cgroup: string) => boolean;
  /**
   * Whether a value below this cgroup has been reset and is about to be repaired. The kernel would then take protected cache, so the
   * cgroup is not asked. That does not concern a container or service, whose request the agent bounds itself.
   */
  readonly hasResetBelow: (parent: string) => boolean;
}

export interface ReclaimTarget {
  readonly cgroup: string;
  readonly bytes: bigint;
  /** Absent if no candidate was found, in which case the target is a top-level cgroup. */
  readonly reason?: ReclaimReason;
  /** The request is meant for the cache that removed cgroups have left in this one. */
  readonly isLeftover?: true;
}

/** The state that is carried from one choice to the next. */
export interface TargetSelection {
  readonly activity: NodeReadActivity;
  /** The requests since the last samples, except those to a known flood. */
  readonly requestedSinceSampleBytes: bigint;
  readonly readings: CandidateReadings;
  readonly nextTurnoverAtMs: number;
  readonly isBaseline?: true;
}

interface TargetChoice {
  readonly selection: TargetSelection;
  readonly unprotected: UnprotectedMemory;
  /** Absent if no cgroup has cache that can be reclaimed. */
  readonly target?: ReclaimTarget;
}

export function chooseReclaimTarget(
  before: TargetSelection | undefined,
  need: ReclaimNeed,
  read: WorkloadReadings,
): TargetChoice {
  const { atMs, unprotected } = need;
  const current = withCurrentSamples(before, need, read);
  const search = new CandidateSearch(current.readings, atMs, (sample) =>
    isParent(sample) && need.hasResetBelow(sample.cgroup)
      ? undefined
      : reclaimableBytes(sample, read.memoryOf(sample)),
  );
  const isTurnover = atMs >= current.nextTurnoverAtMs;
  const chosen = firstAvailableTarget(current.activity, search, need, isTurnover);
  const requestedBytes = chosen === undefined || isKnownFlood(chosen) ? 0n : chosen.target.bytes;
  const selection = {
    activity: current.activity,
    requestedSinceSampleBytes: current.requestedSinceSampleBytes + requestedBytes,
    readings: search.readings,
    nextTurnoverAtMs: isTurnover ? atMs + turnoverIntervalMs(need) : current.nextTurnoverAtMs,
  };
  return { unprotected: chosen?.unprotected ?? unprotected, target: chosen?.target, selection };
}

/** Whether a request to this candidate reaches several workloads. A slice is a group of services. */
function isParent({ cgroup, leftoverIn }: WorkloadSample): boolean {
  return leftoverIn !== undefined || cgroup.endsWith('.slice');
}

interface Chosen extends Required<Pick<TargetChoice, 'unprotected' | 'target'>> {
  /** The target's recent reads; absent for a top-level cgroup. */
  readonly activity?: ReadActivity;
}

/** Tries three kinds of target in order, and returns the first one that is available. */
function firstAvailableTarget(
  { workloads }: NodeReadActivity,
  search: CandidateSearch,
  need: ReclaimNeed,
  isTurnover: boolean,
): Chosen | undefined {
  const askable = workloads.filter(({ sample }) => need.mayAsk(sample.cgroup));

  // 1. The candidate with the highest score that is not refaulting.
  const notRefaulting = askable.filter((workload) => !isRefaulting(workload, need.atMs));
  const best = search.highest(notRefaulting, (one) =>
    isTurnover ? one.reclaimableBytes : score(one, need.unprotected),
  );
  if (best !== undefined)
    return fromCandidate(best, isStreaming(best, need.unprotected) ? 'streaming' : 'making-room', need);

  // 2. The refaulting candidate that is reading the most.
  const refaulting = isTurnover ? [] : askable.filter((workload) => isRefaulting(workload, need.atMs));
  const busiest = search.highest(refaulting, ({ activity }) => recentReadBytes(activity));
  if (busiest !== undefined) return fromCandidate(busiest, 'displacing', need);

  // 3. The top-level cgroups, in turn.
  const turn = nextTopLevelTarget(
    need.unprotected,
    need.wantedBytes,
    (cgroup) => need.mayAsk(cgroup) && !need.hasResetBelow(cgroup),
  );
  return turn && { unprotected: turn.unprotected, target: { cgroup: turn.cgroup, bytes: turn.bytes } };
}

function fromCandidate({ activity }: ReclaimCandidate, reason: ReclaimReason, need: ReclaimNeed): Chosen {
  const { cgroup, leftoverIn } = activity.sample;
  const bytes = need.wantedBytes;
  return {
    activity,
    unprotected: withWorkloadAsked(need.unprotected, cgroup, bytes),
    target: { cgroup, bytes, reason, isLeftover: leftoverIn === undefined ? undefined : true },
  };
}

function withCurrentSamples(
  before: TargetSelection | undefined,
  { atMs, unprotected }: ReclaimNeed,
  read: WorkloadReadings,
): TargetSelection {
  return before === undefined || isSampleDue(before, atMs, unprotected)
    ? withNewSamples(before, atMs, read)
    : before;
}

/** Takes samples only to compare the next ones with. A flood may begin right after them, so no request relies on them. */
export function withBaselineSamples(
  before: TargetSelection | undefined,
  atMs: number,
  read: WorkloadReadings,
): TargetSelection {
  return { ...withNewSamples(before, atMs, read), isBaseline: true };
}

function withNewSamples(
  before: TargetSelection | undefined,
  atMs: number,
  read: WorkloadReadings,
): TargetSelection {
  return {
    activity: updateReadActivity(before?.activity, read.workloads(), atMs),
    requestedSinceSampleBytes: 0n,
    readings: before?.readings ?? new Map(),
    nextTurnoverAtMs: before?.nextTurnoverAtMs ?? atMs,
  };
}

function isSampleDue(
  { activity, requestedSinceSampleBytes, isBaseline }: TargetSelection,
  atMs: number,
  unprotected: UnprotectedMemory,
): boolean {
  const ageMs = atMs - activity.atMs;
  if (ageMs >= (isBaseline === true ? SAMPLING.minIntervalMs : SAMPLING.maxIntervalMs)) return true;
  return ageMs >= SAMPLING.minIntervalMs && requestedSinceSampleBytes > earlySampleBytes(unprotected);
}

function earlySampleBytes({ totalBytes }: UnprotectedMemory): bigint {
  return least(totalBytes / SAMPLING.divisor, SAMPLING.maxBytes);
}

/** A slow reader does not qualify, because it can be the target while an unnoticed flood needs the memory. */
function isKnownFlood({ target, activity, unprotected }: Chosen): boolean {
  if (activity === undefined || target.isLeftover === true) return false;
  return recentReadBytes(activity) >= KNOWN_FLOOD_FACTOR * earlySampleBytes(unprotected);
}

function turnoverIntervalMs({ wantedBytes, unprotected }: ReclaimNeed): number {
  return (TURNOVER_MS * Number(wantedBytes)) / Number(greatest(unprotected.totalBytes, wantedBytes));
}
