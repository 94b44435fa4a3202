import type { CgroupCache, FreeMemory } from '#agent/decide/memory-qos/keep-free/room.ts';
import { isSurveyCurrent, type Survey } from '#agent/decide/memory-qos/rest.ts';
import { directoriesIn, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { pageCacheIn, ReclaimableScan } from '#cgroup/tree/reclaimable.ts';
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

/** Reads what keeping memory free needs. A look at free memory is one read, and the tree is walked only when a survey is outdated. */
export class CacheReader {
  readonly #root: Pick<NodeRoot, 'files' | 'cgroups'>;
  readonly #node: () => CacheNode;
  #floor: { readonly bytes: bigint; readonly atMs: number } | undefined;
  #surveys = new Map<string, Survey>();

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
      // Most looks find enough free memory, and need no more than that.
      get cleanCacheBytes() {
        return total('Active(file)', 'Inactive(file)') - total('Dirty', 'Writeback');
      },
      hasSwap: total('SwapTotal') > 0n,
    };
  }

  /** The top-level cgroups that have the memory controller. All cache in those of `exposedServices` counts as protected. */
  cgroups(atMs: number, exposedServices: ReadonlySet<string>): readonly CgroupCache[] {
    const { cgroups } = this.#root;
    const before = this.#surveys;
    this.#surveys = new Map();
    return directoriesIn(cgroups, '').flatMap((cgroup): CgroupCache | readonly [] => {
      const stat = textOf(cgroups, `${cgroup}/memory.stat`);
      if (stat === '') return [];
      const cache = pageCacheIn(stat);
      const survey = exposedServices.has(cgroup)
        ? undefined
        : this.#survey(cgroup, stat, before.get(cgroup), atMs);
      if (survey !== undefined) this.#surveys.set(cgroup, survey);
      const protectedCache = survey?.protectedCache ?? cache;
      return {
        cgroup,
        cleanCacheBytes: cache.cleanBytes,
        unprotectedBytes: greatest(cache.cleanBytes - protectedCache.cleanBytes, 0n),
        unprotectedDirtyBytes: greatest(cache.dirtyBytes - protectedCache.dirtyBytes, 0n),
      };
    });
  }

  /** A count that rises when a request to this top-level cgroup takes protected memory; undefined if nothing there shows that. */
  lowEvents(cgroup: string): bigint | undefined {
    const witness = this.#surveys.get(cgroup)?.witness;
    if (witness === undefined) return undefined;
    const count = flatKeyedValue(textOf(this.#root.cgroups, `${witness}/memory.events.local`), 'low');
    if (count === undefined) this.doubt(cgroup);
    return count;
  }

  /** Has the cgroup walked again soon, even if it seems unchanged. */
  doubt(cgroup: string): void {
    const survey = this.#surveys.get(cgroup);
    if (survey !== undefined) this.#surveys.set(cgroup, { ...survey, isInDoubt: true });
  }

  #survey(cgroup: string, stat: string, last: Survey | undefined, atMs: number): Survey {
    const { cgroups } = this.#root;
    const { machine, layout } = this.#node();
    const { pageSizeBytes, memoryRecursiveProt = false } = machine;
    const { cleanBytes } = pageCacheIn(stat);
    const now = {
      atMs,
      turnoverBytes: cleanBytes + (flatKeyedValue(stat, 'pgsteal') ?? 0n) * BigInt(pageSizeBytes),
      protectionBytes: sumOf(['min', 'low'], (knob) =>
        parseCounter(textOf(cgroups, `${cgroup}/memory.${knob}`)),
      ),
    };
    if (last !== undefined && isSurveyCurrent(last, now)) return last;
    const scan = new ReclaimableScan(cgroups, memoryRecursiveProt);
    // The surplus of kubepods is its pods' room to grow. Whoever floods the cache only borrows it.
    const protectedCache = scan.protectedPageCache(cgroup, cgroup !== layout.kubepods);
    return {
      ...now,
      protectedCache,
      unprotectedBytes: cleanBytes - protectedCache.cleanBytes,
      witness: now.protectionBytes === 0n ? undefined : scan.lowWitness(cgroup),
      cgroupCount: scan.cgroupCount,
    };
  }
}
