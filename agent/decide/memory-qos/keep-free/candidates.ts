// The candidates for reclaim: how much page cache each can give up, and which one ranks highest.

import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { type ReadActivity, recentReadBytes, type WorkloadSample } from './read-activity.ts';
import type { UnprotectedMemory } from './unprotected-memory.ts';

/** Pages that a workload has just read for the first time are the least likely to be needed again. */
const FIRST_READ_WEIGHT = 8;
/**
 * A candidate with this many such pages outranks every idle cache. With the weight alone, a large database would have to give a
 * backup an eighth of its cache before the backup outranked it.
 */
const STREAM_BYTES = Number(96n * MIB);
/** These two minimums keep the code of small programs from being reclaimed. The second one exceeds the largest request. */
const MIN_SCORE = Number(64n * MIB);
const MIN_RECLAIMABLE_BYTES = Number(32n * MIB);
/** For this long, a candidate's last reading can rule it out. A candidate is only ever chosen on a fresh reading. */
const READING_TTL_MS = 1000;

interface UsageAndProtection {
  readonly usageBytes: bigint;
  /** The greater of memory.min and memory.low. */
  readonly protectionBytes: bigint;
}

/** A candidate's memory right now. */
export interface CandidateMemory extends UsageAndProtection {
  /** For leftover cache, this is only the part that removed cgroups have left. */
  readonly cleanCacheBytes: bigint;
  /** Absent for a top-level cgroup. */
  readonly parent?: UsageAndProtection;
}

export interface ReclaimCandidate {
  readonly activity: ReadActivity;
  /** Its clean page cache beyond its own protection and its parent's. */
  readonly reclaimableBytes: number;
}

/** The reclaimable cache of each recently read candidate, by cgroup. */
export type CandidateReadings = ReadonlyMap<string, { readonly atMs: number; readonly bytes: number }>;

/**
 * A candidate's score is its reclaimable cache, with pages that it recently read for the first time counted eight times. A stream
 * also gets the node's unprotected memory added, which no idle cache can exceed.
 */
export function score(candidate: ReclaimCandidate, { totalBytes }: UnprotectedMemory): number {
  return weightedBytes(candidate) + (firstReadBytes(candidate) >= STREAM_BYTES ? Number(totalBytes) : 0);
}

/** Whether recent first reads make up most of the score. */
export function isStreaming(candidate: ReclaimCandidate, unprotected: UnprotectedMemory): boolean {
  const idleBytes = candidate.reclaimableBytes - firstReadBytes(candidate);
  return idleBytes < score(candidate, unprotected) / 2;
}

function weightedBytes(candidate: ReclaimCandidate): number {
  return candidate.reclaimableBytes + (FIRST_READ_WEIGHT - 1) * firstReadBytes(candidate);
}

function firstReadBytes({ activity, reclaimableBytes }: ReclaimCandidate): number {
  return Math.min(activity.recentFirstReadBytes, reclaimableBytes);
}

function isLargeEnough(candidate: ReclaimCandidate): boolean {
  return candidate.reclaimableBytes >= MIN_RECLAIMABLE_BYTES && weightedBytes(candidate) >= MIN_SCORE;
}

/**
 * How much can be reclaimed from a candidate without touching protected cache. The agent has to enforce this bound itself, because
 * the kernel ignores the protection of the cgroup whose memory.reclaim is written.
 */
export function reclaimableBytes(sample: WorkloadSample, memory: CandidateMemory | undefined): bigint {
  if (memory === undefined) return 0n;
  // After a container has restarted, its new run may still be using the cache of the old one.
  if (sample.leftoverIn === 'pod' && memory.protectionBytes > 0n) return 0n;
  const { cleanCacheBytes, parent = memory } = memory;
  const unprotected = [memory, parent].map(({ usageBytes, protectionBytes }) => usageBytes - protectionBytes);
  return greatest(least(cleanCacheBytes, ...unprotected), 0n);
}

/** Undefined if the candidate cannot be asked at this moment. That does not rule it out for the next request. */
type ReadReclaimableBytes = (sample: WorkloadSample) => bigint | undefined;

/**
 * Finds the target of one reclaim request. Reading every candidate each time would be too slow, so the search reads only the
 * candidates that could win.
 */
export class CandidateSearch {
  readonly #atMs: number;
  readonly #readReclaimableBytes: ReadReclaimableBytes;
  readonly #readings: Map<string, { readonly atMs: number; readonly bytes: number }>;

  constructor(earlier: CandidateReadings, atMs: number, readReclaimableBytes: ReadReclaimableBytes) {
    this.#atMs = atMs;
    this.#readReclaimableBytes = readReclaimableBytes;
    this.#readings = new Map([...earlier].filter(([, reading]) => atMs - reading.atMs < READING_TTL_MS));
  }

  /** The readings to pass to the next search. */
  get readings(): CandidateReadings {
    return this.#readings;
  }

  /** The candidate that ranks highest, freshly read. `rank` must not fall when the reclaimable cache grows. */
  highest(
    workloads: readonly ReadActivity[],
    rank: (candidate: ReclaimCandidate) => number,
  ): ReclaimCandidate | undefined {
    const estimates = workloads
      .map((activity) => this.#optimisticEstimate(activity))
      .filter(isLargeEnough)
      .sort((a, b) => rank(b) - rank(a));
    let best: ReclaimCandidate | undefined;
    for (const estimate of estimates) {
      if (best !== undefined && rank(best) >= rank(estimate)) break;
      const candidate = this.#read(estimate.activity);
      if (candidate === undefined || !isLargeEnough(candidate)) continue;
      if (best === undefined || rank(candidate) > rank(best)) best = candidate;
    }
    return best;
  }

  /** An upper estimate of the reclaimable cache: the last known amount, plus everything that the workload has read recently. */
  #optimisticEstimate(activity: ReadActivity): ReclaimCandidate {
    const { cgroup, cacheBytes } = activity.sample;
    const lastSeenBytes = this.#readings.get(cgroup)?.bytes ?? Number(cacheBytes);
    return { activity, reclaimableBytes: lastSeenBytes + recentReadBytes(activity) };
  }

  #read(activity: ReadActivity): ReclaimCandidate | undefined {
    const read = this.#readReclaimableBytes(activity.sample);
    if (read === undefined) return undefined;
    const bytes = Number(read);
    this.#readings.set(activity.sample.cgroup, { atMs: this.#atMs, bytes });
    return { activity, reclaimableBytes: bytes };
  }
}
