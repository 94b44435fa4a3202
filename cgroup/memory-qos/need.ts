// Estimates how much of its memory a pod needs, mainly from the pages that it has to read again. The working set is not enough:
// pressure makes page cache inactive, and under the multi-generational LRU even constantly read cache counts as inactive.

import { greatest, least } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { flatKeyedValue, parseCounter } from '../tree/parse.ts';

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

/** An estimate of the page cache that a pod needs, as of its last reading. */
export interface Need {
  readonly use: CacheUse;
  readonly atMs: number;
  /** The page cache that the pod is known to need. This estimate can exceed the cache that it has. */
  readonly provenBytes: bigint;
  /** The page cache that is assumed to be needed for now, because the pod has just read it. */
  readonly freshBytes: bigint;
  /** The estimated part of the active cache that is filesystem metadata, which a single directory walk can make active. */
  readonly metadataBytes: bigint;
}

/** Each refaulted page counts as 32 needed pages, so a pod that lost its cache is fully protected once it has reread 3% of it. */
const PROVEN = { weight: 32n, halfLifeMs: 300_000 } as const;
/**
 * A newly read page counts as 8 needed pages at first, which decays to 1 in 30 s. So data stays protected for 30 s after it was
 * loaded, for example while a server waits for its readiness probe.
 */
const FRESH = { weight: 8n, halfLifeMs: 10_000 } as const;

/** A cached page that becomes active was read a second time. It counts as half a refault, since it caused no disk read. */
const ACTIVATED_WEIGHT = PROVEN.weight / 2n;
/** Reclaimable slab counts as needed up to 1/16 of the needed page cache, to cover the cached files' inodes and page index. */
const SLAB_PARTS = 16n;
/**
 * An inode and its dentry take about four times as much slab as their on-disk metadata takes page cache. This ratio is used to
 * estimate from slab how much of the cache is filesystem metadata.
 */
const SLAB_PER_METADATA = 4n;

export function readCacheUse(
  tree: Pick<FileTree, 'readFile'>,
  cgroup: string,
  pageSizeBytes: number,
): CacheUse | undefined {
  const text = (file: string): string => textOf(tree, `${cgroup}/${file}`);
  return parseCacheUse(text('memory.current'), text('memory.stat'), pageSizeBytes);
}

/** Parses memory.current and memory.stat; undefined if the usage or inactive_file is missing. */
export function parseCacheUse(current: string, stat: string, pageSizeBytes: number): CacheUse | undefined {
  const currentBytes = parseCounter(current);
  const inactive = flatKeyedValue(stat, 'inactive_file');
  if (currentBytes === undefined || inactive === undefined) return undefined;
  const value = (key: string): bigint => flatKeyedValue(stat, key) ?? 0n;
  const active = value('active_file');
  const cacheBytes = least(active + inactive, currentBytes);
  // Before Linux 5.9 only files had refaults, and the key had no suffix.
  const refaults = flatKeyedValue(stat, 'workingset_refault_file') ?? value('workingset_refault');
  return {
    currentBytes,
    cacheBytes,
    slabBytes: least(value('slab_reclaimable'), currentBytes - cacheBytes),
    activeBytes: least(greatest(active, value('file_mapped') - value('shmem')), cacheBytes),
    refaultedBytes: refaults * BigInt(pageSizeBytes),
    reclaimedBytes: value('pgsteal') * BigInt(pageSizeBytes),
  };
}

/**
 * The first estimate for a pod that was running before the agent started. The memory that is already protected counts as needed,
 * so that restarting the agent does not lower the pod's protection.
 */
export function firstNeed(use: CacheUse, protectedBytes: bigint, atMs: number): Need {
  const need = newPodsNeed(use, atMs);
  return {
    ...need,
    provenBytes: greatest(need.provenBytes, protectedBytes - unreclaimableBytes(use)),
    freshBytes: 0n,
  };
}

/** The first estimate of the page cache needed by a pod that has started since the last reading. */
export function newPodsNeed(use: CacheUse, atMs: number): Need {
  const metadataBytes = least(use.activeBytes, use.slabBytes / SLAB_PER_METADATA);
  const provenBytes = use.activeBytes - metadataBytes;
  return { use, atMs, provenBytes, freshBytes: use.cacheBytes * FRESH.weight, metadataBytes };
}

/**
 * Updates the estimate of needed page cache, which decays unless the pod keeps reading. `mostBytes` is the planned protection.
 */
export function nextNeed(before: Need, use: CacheUse, mostBytes: bigint, atMs: number): Need {
  const faded = (bytes: bigint, { halfLifeMs }: { readonly halfLifeMs: number }): bigint =>
    BigInt(Math.round(Number(bytes) * 2 ** ((before.atMs - atMs) / halfLifeMs)));
  const grown = (key: keyof CacheUse): bigint => greatest(use[key] - before.use[key], 0n);
  // A directory walk grows both slab and active cache, so the growth of slab shows how much new cache is metadata. When active
  // cache shrinks, assume that the metadata was dropped first.
  const walked = least(use.activeBytes - before.use.activeBytes, grown('slabBytes') / SLAB_PER_METADATA);
  const metadataBytes = greatest(before.metadataBytes + walked, 0n);
  const known = greatest(faded(before.provenBytes, PROVEN), use.activeBytes - metadataBytes);
  const added = greatest(grown('cacheBytes'), grown('activeBytes'));
  const activated = greatest(grown('activeBytes') - grown('cacheBytes'), 0n);
  return {
    use,
    atMs,
    provenBytes: least(
      known + grown('refaultedBytes') * PROVEN.weight + activated * ACTIVATED_WEIGHT,
      mostBytes,
    ),
    freshBytes: least(faded(before.freshBytes, FRESH) + added * FRESH.weight, mostBytes * FRESH.weight),
    metadataBytes,
  };
}

/** The memory that reclaim cannot take without swap. */
export function unreclaimableBytes({ currentBytes, cacheBytes, slabBytes }: CacheUse): bigint {
  return greatest(currentBytes - cacheBytes - slabBytes, 0n);
}

/** The page cache and the slab that the pod has not shown a need for. */
export function idleBytes({ use, provenBytes, freshBytes }: Need): bigint {
  const neededBytes = provenBytes + freshBytes;
  return greatest(use.cacheBytes - neededBytes, 0n) + greatest(use.slabBytes - neededBytes / SLAB_PARTS, 0n);
}

/** The pod's memory without its idle page cache and slab. */
export function inUseBytes(need: Need): bigint {
  return greatest(need.use.currentBytes - idleBytes(need), 0n);
}

/** The memory that counts as needed only because it was read recently. */
export function doubtfulBytes(need: Need): bigint {
  return inUseBytes(need) - inUseBytes({ ...need, freshBytes: 0n });
}
