// Estimates how much of its memory a pod needs, mainly from the pages that it has to read again. The working set is not enough:
// pressure makes page cache inactive, and under the multi-generational LRU even constantly read cache counts as inactive.

import { greatest, least } from '#config/numbers/bytes.ts';
import { type CacheUse, unreclaimableBytes } from '../cache-use.ts';

/** An estimate of the page cache that a pod needs, as of its last reading. */
export interface CacheNeed {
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

/**
 * The first estimate for a pod that was running before the agent started. The memory that is already protected counts as needed,
 * so that restarting the agent does not lower the pod's protection.
 */
export function firstNeed(use: CacheUse, protectedBytes: bigint, atMs: number): CacheNeed {
  const need = newPodsNeed(use, atMs);
  return {
    ...need,
    provenBytes: greatest(need.provenBytes, protectedBytes - unreclaimableBytes(use)),
    freshBytes: 0n,
  };
}

/** The first estimate of the page cache needed by a pod that has started since the last reading. */
export function newPodsNeed(use: CacheUse, atMs: number): CacheNeed {
  const metadataBytes = least(use.activeBytes, use.slabBytes / SLAB_PER_METADATA);
  const provenBytes = use.activeBytes - metadataBytes;
  return { use, atMs, provenBytes, freshBytes: use.cacheBytes * FRESH.weight, metadataBytes };
}

/**
 * Updates the estimate of needed page cache, which decays unless the pod keeps reading. `mostBytes` is the planned protection.
 */
export function nextNeed(before: CacheNeed, use: CacheUse, mostBytes: bigint, atMs: number): CacheNeed {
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

/** The page cache and the slab that the pod has not shown a need for. */
export function idleBytes({ use, provenBytes, freshBytes }: CacheNeed): bigint {
  const neededBytes = provenBytes + freshBytes;
  return greatest(use.cacheBytes - neededBytes, 0n) + greatest(use.slabBytes - neededBytes / SLAB_PARTS, 0n);
}

/** The pod's memory without its idle page cache and slab. */
export function inUseBytes(need: CacheNeed): bigint {
  return greatest(need.use.currentBytes - idleBytes(need), 0n);
}

/** The memory that counts as needed only because it was read recently. */
export function provisionalBytes(need: CacheNeed): bigint {
  return inUseBytes(need) - inUseBytes({ ...need, freshBytes: 0n });
}
