import { greatest, least } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { type MemoryStat, type MemoryStatKey, readMemoryStat } from '../tree/memory-stat.ts';
import { parseCounter } from '../tree/parse.ts';

/** One reading of a cgroup. */
export interface CacheUse {
  readonly currentBytes: bigint;
  /** The page cache that reclaim could take. */
  readonly cacheBytes: bigint;
  /** Reclaimable slab, such as dentries and inodes. The kernel's memory.min and memory.low protect it like page cache. */
  readonly slabBytes: bigint;
  /** The active page cache or the mapped page cache, whichever is larger. */
  readonly activeBytes: bigint;
  /** This and `reclaimedBytes` are totals since the cgroup was created. A refault is a page read again after it was reclaimed. */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
}

export function readCacheUse(
  tree: Pick<FileTree, 'readFile'>,
  cgroup: string,
  pageSizeBytes: number,
): CacheUse | undefined {
  return parseCacheUse(textOf(tree, `${cgroup}/memory.current`), readMemoryStat(tree, cgroup), pageSizeBytes);
}

/** Parses memory.current and memory.stat; undefined if the usage or inactive_file is missing. */
export function parseCacheUse(
  current: string,
  stat: MemoryStat,
  pageSizeBytes: number,
): CacheUse | undefined {
  const currentBytes = parseCounter(current);
  const inactive = stat.bytes('inactive_file');
  if (currentBytes === undefined || inactive === undefined) return undefined;
  const value = (key: MemoryStatKey): bigint => stat.bytes(key) ?? 0n;
  const active = value('active_file');
  const cacheBytes = least(active + inactive, currentBytes);
  return {
    currentBytes,
    cacheBytes,
    slabBytes: least(value('slab_reclaimable'), currentBytes - cacheBytes),
    activeBytes: least(greatest(active, value('file_mapped') - value('shmem')), cacheBytes),
    refaultedBytes: (stat.fileRefaultPages ?? 0n) * BigInt(pageSizeBytes),
    reclaimedBytes: (stat.reclaimedPages ?? 0n) * BigInt(pageSizeBytes),
  };
}

/** The memory that reclaim cannot take without swap. */
export function unreclaimableBytes({ currentBytes, cacheBytes, slabBytes }: CacheUse): bigint {
  return greatest(currentBytes - cacheBytes - slabBytes, 0n);
}
