// Decides when usage has to be read again. One reading of a parent cgroup tells whether its pods or services need to be read at
// all.
import { type CacheUse } from '#cgroup/memory-qos/cache-use.ts';
import type { PageCache } from '#cgroup/tree/memory-stat.ts';
import { greatest, MIB, magnitude } from '#config/numbers/bytes.ts';

/** While usage does not change, pods with a memory.min and their memory.stat are read only this often. */
export const IDLE_INTERVAL_MS = 30_000;
/** Ignore changes below 1/256 of a cgroup's usage or 4Mi, whichever is larger. */
const NOISE_DIVISOR = 256n;
export const MIN_NOISE_BYTES = 4n * MIB;
/**
 * Protection matters only during reclaim. While nothing is reclaimed and the node is far from its thresholds, ignore usage changes
 * that are this many times larger.
 */
const CALM_FACTOR = 8n;

/**
 * Whether a parent cgroup is unchanged. Usage alone cannot tell: on a full node it stays the same while reclaim moves memory from
 * one child to another.
 */
export function isUsageUnchanged(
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

/** The counters of a top-level cgroup that show, without a scan, whether its descendants have changed. */
interface CacheCounters {
  readonly atMs: number;
  /** The cgroup's page cache plus all that was ever reclaimed there, which grows with every page that is read. */
  readonly turnoverBytes: bigint;
  /** The cgroup's own memory.min plus memory.low. */
  readonly protectionBytes: bigint;
}

/** The result of scanning all descendants of a top-level cgroup, to find how much of its page cache is protected. */
export interface CacheScan extends CacheCounters {
  readonly protectedCache: PageCache;
  /** The clean cache that is not protected. */
  readonly unprotectedBytes: bigint;
  /** How many cgroups the scan has read. */
  readonly cgroupCount: number;
  /** A cgroup whose `low` events show that a request has taken protected memory; undefined if none is within its memory.low. */
  readonly sentinel: string | undefined;
  /** The scan is stale: a reclaim request has found less unprotected cache than the scan did. */
  readonly isStale?: true;
}

/**
 * However fast the cache changes, a scan stays valid for a second, or for 10 ms per cgroup that it read if that is longer. That
 * keeps scanning at about 1% of a CPU. An outdated scan does little harm, since the kernel itself spares protected memory.
 */
const MIN_SCAN_AGE = { ms: 1000, msPerCgroup: 10 } as const;

/**
 * Whether a scan is still valid. It expires after `IDLE_INTERVAL_MS`, or sooner if it is stale or the protected cache may have
 * changed by more than a quarter of the unprotected cache.
 */
export function isScanCurrent(scan: CacheScan, now: CacheCounters): boolean {
  const ageMs = now.atMs - scan.atMs;
  const changedBytes =
    magnitude(now.turnoverBytes - scan.turnoverBytes) + magnitude(now.protectionBytes - scan.protectionBytes);
  const hasChanged = changedBytes > greatest(scan.unprotectedBytes / 4n, MIN_NOISE_BYTES);
  const minAgeMs = Math.max(MIN_SCAN_AGE.ms, MIN_SCAN_AGE.msPerCgroup * scan.cgroupCount);
  return (
    ageMs < (hasChanged || scan.isStale === true ? Math.min(minAgeMs, IDLE_INTERVAL_MS) : IDLE_INTERVAL_MS)
  );
}
