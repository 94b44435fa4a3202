// How much each workload has read into the page cache lately, and whether it is refaulting.
// A workload is a container, or a direct child of a top-level cgroup, such as a service.

import type { FastestReader } from '#agent/model/tick.ts';
import { MIB } from '#config/numbers/bytes.ts';

/** The time constant of "recent" reads. It is long enough to remember a reader between its bursts. */
const RECENT_MS = 5000;
/**
 * A workload counts as refaulting for a minute after it has reread 8Mi within about a minute, provided that rereads are at least 2%
 * of its recent reads.
 */
const REFAULTING = { windowMs: 60_000, minBytes: 8n * MIB, minShareOfReads: 0.02 } as const;
/** A workload is reported as a fast reader only if the samples are at most this old and its recent reads at least this large. */
const FASTEST_READER = { maxAgeMs: 15_000, minBytes: 32n * MIB } as const;

/** The counters of a workload at one moment, or the amount of leftover cache in a cgroup. */
export interface WorkloadSample {
  readonly cgroup: string;
  readonly cacheBytes: bigint;
  /** `pgsteal`, which counts anonymous pages too. */
  readonly reclaimedBytes: bigint;
  /** Rises by the amount of anonymous memory that is swapped out, and falls when swap is freed. */
  readonly swappedOutBytes: bigint;
  readonly refaultBytes: bigint;
  /** How often the workload or its pod has hit its own memory.max or memory.high. */
  readonly limitEvents: bigint;
  /** Set if `cacheBytes` is leftover cache: clean, unmapped pages that are charged to removed children of this cgroup. */
  readonly leftoverIn?: 'pod' | 'slice';
}

/** The amounts are exponentially decaying sums, so they need not be whole numbers. */
export interface ReadActivity {
  readonly sample: WorkloadSample;
  /** Pages that the workload has recently read for the first time. */
  readonly recentFirstReadBytes: number;
  readonly recentRefaultBytes: number;
  readonly lastMinuteRefaultBytes: number;
  readonly refaultingUntilMs?: number;
}

/** The read activity of all workloads, as of their last samples. */
export interface NodeReadActivity {
  readonly atMs: number;
  readonly workloads: readonly ReadActivity[];
}

/**
 * Updates the read activity from new samples. The first samples only set a baseline. For a workload that appears later, all of its
 * cache counts as just read. The same goes for leftover cache, so the pages of a container that has just ended are among the first
 * to be reclaimed.
 */
export function updateReadActivity(
  before: NodeReadActivity | undefined,
  samples: readonly WorkloadSample[],
  atMs: number,
): NodeReadActivity {
  if (before === undefined) return { atMs, workloads: samples.map(withoutReads) };
  const known = new Map(before.workloads.map((workload) => [workload.sample.cgroup, workload]));
  const workloads = samples.map((sample) => {
    const last = known.get(sample.cgroup) ?? withoutReads({ ...sample, cacheBytes: 0n });
    return withSample(last, sample, atMs - before.atMs, atMs);
  });
  return { atMs, workloads };
}

export function recentReadBytes({ recentFirstReadBytes, recentRefaultBytes }: ReadActivity): number {
  return recentFirstReadBytes + recentRefaultBytes;
}

export function isRefaulting({ refaultingUntilMs }: ReadActivity, atMs: number): boolean {
  return refaultingUntilMs !== undefined && atMs < refaultingUntilMs;
}

/** The workloads that were reading much at the last sample, fastest first. */
export function fastestReaders(node: NodeReadActivity, atMs: number): readonly FastestReader[] {
  if (atMs - node.atMs > FASTEST_READER.maxAgeMs) return [];
  return node.workloads
    .filter((one) => one.sample.leftoverIn === undefined && recentReadBytes(one) >= FASTEST_READER.minBytes)
    .sort((a, b) => recentReadBytes(b) - recentReadBytes(a))
    .map((one) => ({
      cgroup: one.sample.cgroup,
      bytesPerSecond: Math.round((1000 * recentReadBytes(one)) / RECENT_MS),
    }));
}

function withoutReads(sample: WorkloadSample): ReadActivity {
  return { sample, recentFirstReadBytes: 0, recentRefaultBytes: 0, lastMinuteRefaultBytes: 0 };
}

function withSample(
  last: ReadActivity,
  sample: WorkloadSample,
  elapsedMs: number,
  atMs: number,
): ReadActivity {
  const increase = (counter: (one: WorkloadSample) => bigint): number =>
    Math.max(Number(counter(sample) - counter(last.sample)), 0);
  const refaultBytes = increase((one) => one.refaultBytes);
  // The kernel has no counter for pages read into the cache, so compute them as cache growth plus file pages reclaimed meanwhile.
  const readBytes =
    increase((one) => one.cacheBytes + one.reclaimedBytes) - increase((one) => one.swappedOutBytes);
  // Ignore the first reads of a workload that is at its own limit: it only replaces its own cache, and takes no memory from the
  // node.
  const wasAtLimit = sample.limitEvents > last.sample.limitEvents;
  const firstReadBytes = wasAtLimit ? 0 : Math.max(readBytes - refaultBytes, 0);
  const sums = {
    sample,
    recentFirstReadBytes: decayed(last.recentFirstReadBytes, firstReadBytes, elapsedMs / RECENT_MS),
    recentRefaultBytes: decayed(last.recentRefaultBytes, refaultBytes, elapsedMs / RECENT_MS),
    lastMinuteRefaultBytes: decayed(
      last.lastMinuteRefaultBytes,
      refaultBytes,
      elapsedMs / REFAULTING.windowMs,
    ),
  };
  const isRefaultingNow =
    refaultBytes > 0 &&
    sums.lastMinuteRefaultBytes >= REFAULTING.minBytes &&
    sums.recentRefaultBytes >= REFAULTING.minShareOfReads * recentReadBytes(sums);
  return {
    ...sums,
    refaultingUntilMs: isRefaultingNow ? atMs + REFAULTING.windowMs : last.refaultingUntilMs,
  };
}

/**
 * The value of a sum after it has decayed for a number of time constants. The added amount counts as spread evenly over that time.
 * Otherwise a database that warmed up an hour ago, while the agent took no samples, would look like a flood.
 */
function decayed(sum: number, added: number, timeConstants: number): number {
  const remainingShare = Math.exp(-timeConstants);
  return sum * remainingShare + (timeConstants > 0 ? (added * (1 - remainingShare)) / timeConstants : added);
}
