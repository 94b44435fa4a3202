import type { CgroupCache, FreeMemory } from '#agent/decide/memory-qos/keep-free/unprotected-memory.ts';
import { type CacheScan, isScanCurrent } from '#agent/decide/memory-qos/scan-schedule.ts';
import { directoriesIn, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { type MemoryStat, readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { ReclaimableScan } from '#cgroup/tree/reclaimable.ts';
import { greatest, sumOf } from '#config/numbers/bytes.ts';
import { readKswapdFloorBytes } from '../node/available-memory.ts';
import { type Machine, readMeminfo } from '../node/machine.ts';
import type { NodeRoot } from '../node/root.ts';

/** The watermarks change only with a sysctl or the size of the memory, and reading them takes each zone's lock. */
const WATERMARKS_TTL_MS = 30_000;

interface CacheNode {
  readonly machine: Machine;
  readonly layout: Pick<CgroupLayout, 'kubepods'>;
}

/** Reads the inputs for keeping memory free. Polling free memory costs one read, and the tree is walked only when a scan is stale. */
export class CacheReader {
  readonly #root: Pick<NodeRoot, 'files' | 'cgroups'>;
  readonly #node: () => CacheNode;
  #floor: { readonly bytes: bigint; readonly atMs: number } | undefined;
  #scans = new Map<string, CacheScan>();

  constructor(root: Pick<NodeRoot, 'files' | 'cgroups'>, node: () => CacheNode) {
    this.#root = root;
    this.#node = node;
  }

  /** The node's free memory and clean page cache; undefined if /proc/meminfo cannot be read. */
  memory(atMs: number): FreeMemory | undefined {
    const { files } = this.#root;
    const meminfo = readMeminfo(files);
    const freeBytes = meminfo.get('MemFree');
    if (freeBytes === undefined) return undefined;
    if (this.#floor === undefined || atMs - this.#floor.atMs >= WATERMARKS_TTL_MS)
      this.#floor = { bytes: readKswapdFloorBytes(files, meminfo, this.#node().machine), atMs };
    const total = (...keys: readonly string[]): bigint => sumOf(keys, meminfo.get);
    return {
      freeBytes: freeBytes - this.#floor.bytes,
      // Computed lazily, since most polls find enough free memory and never use it.
      get cleanCacheBytes() {
        return total('Active(file)', 'Inactive(file)') - total('Dirty', 'Writeback');
      },
      hasSwap: total('SwapTotal') > 0n,
    };
  }

  /** The top-level cgroups that have the memory controller. All cache in those of `exposedServices` counts as protected. */
  cgroups(atMs: number, exposedServices: ReadonlySet<string>): readonly CgroupCache[] {
    const { cgroups } = this.#root;
    const before = this.#scans;
    this.#scans = new Map();
    return directoriesIn(cgroups, '').flatMap((cgroup): CgroupCache | readonly [] => {
      const stat = readMemoryStat(cgroups, cgroup);
      if (stat.isEmpty) return [];
      const cache = stat.pageCache;
      const cacheScan = exposedServices.has(cgroup)
        ? undefined
        : this.#cacheScan(cgroup, stat, before.get(cgroup), atMs);
      if (cacheScan !== undefined) this.#scans.set(cgroup, cacheScan);
      const protectedCache = cacheScan?.protectedCache ?? cache;
      return {
        cgroup,
        cleanCacheBytes: cache.cleanBytes,
        unprotectedBytes: greatest(cache.cleanBytes - protectedCache.cleanBytes, 0n),
        unprotectedDirtyBytes: greatest(cache.dirtyBytes - protectedCache.dirtyBytes, 0n),
      };
    });
  }

  /**
   * The `low` event count of this top-level cgroup's sentinel, which rises when reclaim there takes protected memory; undefined if
   * there is no sentinel.
   */
  lowEvents(cgroup: string): bigint | undefined {
    const sentinel = this.#scans.get(cgroup)?.sentinel;
    if (sentinel === undefined) return undefined;
    const count = flatKeyedValue(textOf(this.#root.cgroups, `${sentinel}/memory.events.local`), 'low');
    if (count === undefined) this.invalidate(cgroup);
    return count;
  }

  /** Marks the cgroup's scan as stale, so that it is repeated soon even if the cgroup seems unchanged. */
  invalidate(cgroup: string): void {
    const cacheScan = this.#scans.get(cgroup);
    if (cacheScan !== undefined) this.#scans.set(cgroup, { ...cacheScan, isStale: true });
  }

  #cacheScan(cgroup: string, stat: MemoryStat, last: CacheScan | undefined, atMs: number): CacheScan {
    const { cgroups } = this.#root;
    const { machine, layout } = this.#node();
    const { pageSizeBytes, memoryRecursiveProt = false } = machine;
    const { cleanBytes } = stat.pageCache;
    const now = {
      atMs,
      turnoverBytes: cleanBytes + (stat.reclaimedPages ?? 0n) * BigInt(pageSizeBytes),
      protectionBytes: sumOf(['min', 'low'], (knob) =>
        parseCounter(textOf(cgroups, `${cgroup}/memory.${knob}`)),
      ),
    };
    if (last !== undefined && isScanCurrent(last, now)) return last;
    const scan = new ReclaimableScan(cgroups, memoryRecursiveProt);
    // The surplus protection of kubepods does not count: it is headroom for the pods to grow into, and a pod that floods the cache
    // only uses it temporarily.
    const protectedCache = scan.protectedPageCache(cgroup, cgroup !== layout.kubepods);
    return {
      ...now,
      protectedCache,
      unprotectedBytes: cleanBytes - protectedCache.cleanBytes,
      sentinel: now.protectionBytes === 0n ? undefined : scan.lowSentinel(cgroup),
      cgroupCount: scan.cgroupCount,
    };
  }
}
