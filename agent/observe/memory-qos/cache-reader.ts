import type { CgroupCache, FreeMemory } from '#agent/decide/memory-qos/keep-free.ts';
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
  #surveys: ReadonlyMap<string, Survey> = new Map();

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
      cleanCacheBytes: total('Active(file)', 'Inactive(file)') - total('Dirty', 'Writeback'),
    };
  }

  /** The top-level cgroups that have the memory controller. */
  cgroups(atMs: number): readonly CgroupCache[] {
    const read = directoriesIn(this.#root.cgroups, '').flatMap((cgroup) => this.#read(cgroup, atMs) ?? []);
    this.#surveys = new Map(read.map(({ cache, survey }) => [cache.cgroup, survey]));
    return read.map(({ cache }) => cache);
  }

  /** How often the kernel has reclaimed within a memory.low in this cgroup or below it. */
  lowEvents(cgroup: string): bigint | undefined {
    return flatKeyedValue(textOf(this.#root.cgroups, `${cgroup}/memory.events`), 'low');
  }

  /** Has the cgroup walked again at its next reading. */
  forget(cgroup: string): void {
    this.#surveys = new Map([...this.#surveys].filter(([name]) => name !== cgroup));
  }

  #read(cgroup: string, atMs: number): { readonly cache: CgroupCache; readonly survey: Survey } | undefined {
    const { cgroups } = this.#root;
    const { machine, layout } = this.#node();
    const { pageSizeBytes, memoryRecursiveProt = false } = machine;
    const stat = textOf(cgroups, `${cgroup}/memory.stat`);
    if (stat === '') return undefined;
    const { cleanBytes: cleanCacheBytes, dirtyBytes } = pageCacheIn(stat);
    const now = {
      atMs,
      turnoverBytes: cleanCacheBytes + (flatKeyedValue(stat, 'pgsteal') ?? 0n) * BigInt(pageSizeBytes),
      protectionBytes: sumOf(['min', 'low'], (knob) =>
        parseCounter(textOf(cgroups, `${cgroup}/memory.${knob}`)),
      ),
    };
    let survey = this.#surveys.get(cgroup);
    if (survey === undefined || !isSurveyCurrent(survey, now)) {
      // The surplus of kubepods is its pods' room to grow. Whoever floods the cache only borrows it.
      const countsSurplus = cgroup !== layout.kubepods;
      const protectedCache = new ReclaimableScan(cgroups, memoryRecursiveProt).protectedPageCache(
        cgroup,
        countsSurplus,
      );
      survey = { ...now, protectedCache, unprotectedBytes: cleanCacheBytes - protectedCache.cleanBytes };
    }
    const unprotectedBytes = greatest(cleanCacheBytes - survey.protectedCache.cleanBytes, 0n);
    const unprotectedDirtyBytes = greatest(dirtyBytes - survey.protectedCache.dirtyBytes, 0n);
    return { cache: { cgroup, cleanCacheBytes, unprotectedBytes, unprotectedDirtyBytes }, survey };
  }
}
