// How much of its memory a pod needs. The working set alone cannot say: pressure makes page cache inactive, and under the
// multi-generational LRU even cache that is read all the time is. What a pod has to read again, it needs.
import { greatest, least } from '#config/numbers/bytes.ts';
import { flatKeyedValue, parseCounter } from '../tree/parse.ts';

/** One reading of a cgroup. */
export interface CacheUse {
  readonly currentBytes: bigint;
  /** The page cache that reclaim could take. */
  readonly cacheBytes: bigint;
  /** Reclaimable slab, such as dentries and inodes. Protection covers it too. */
  readonly slabBytes: bigint;
  /** The part of the page cache that is active or mapped. */
  readonly activeBytes: bigint;
  /** Since the cgroup was created: what was read again after reclaim had taken it, and what reclaim has taken. */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
}

/** What a pod has shown that it needs, up to its last reading. */
export interface Need {
  readonly use: CacheUse;
  readonly atMs: number;
  /** Page cache that it is known to need. Like the next, it can exceed what the pod has. */
  readonly provenBytes: bigint;
  /** Page cache that gets the benefit of the doubt, because the pod is loading it or starting to use it. */
  readonly freshBytes: bigint;
  /** Active page cache that proves nothing: a block of inodes or of a directory has many entries, so one walk makes it active. */
  readonly metadataBytes: bigint;
}

/** A page that is read again vouches for this many, so a pod that loses its cache is covered once it has read 3% of it back. */
const PROVEN = { weight: 32n, halfLifeMs: 300_000 } as const;
/**
 * So does, briefly, a page that is new or has become active. What was read once is covered for 30 s, since a server that has
 * loaded its data gets no requests until it has passed a readiness probe.
 */
const FRESH = { weight: 8n, halfLifeMs: 10_000 } as const;

/** Cache that was there already and becomes active is read a second time. That proves half as much, since it cost the pod nothing. */
const ACTIVATED_WEIGHT = PROVEN.weight / 2n;
/** Page cache needs slab for its inodes and its index: up to one part in this many. */
const SLAB_PARTS = 16n;
/** An inode and its dentry take about this many times more slab than their part of a block. */
const SLAB_PER_METADATA = 4n;

/** From memory.current and memory.stat; undefined if they do not tell the working set. */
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

/** The need of a pod without a history. Whatever is protected already counts as needed, so a restart of the agent takes nothing. */
export function firstNeed(use: CacheUse, protectedBytes: bigint, atMs: number): Need {
  const need = newPodsNeed(use, atMs);
  return {
    ...need,
    provenBytes: greatest(need.provenBytes, protectedBytes - takenBytes(use)),
    freshBytes: 0n,
  };
}

/** The need of a pod that has started since the last reading. */
export function newPodsNeed(use: CacheUse, atMs: number): Need {
  const metadataBytes = least(use.activeBytes, use.slabBytes / SLAB_PER_METADATA);
  const provenBytes = use.activeBytes - metadataBytes;
  return { use, atMs, provenBytes, freshBytes: use.cacheBytes * FRESH.weight, metadataBytes };
}

/** The need after another reading. It fades unless the pod shows it again. `mostBytes` is the pod's planned protection. */
export function nextNeed(before: Need, use: CacheUse, mostBytes: bigint, atMs: number): Need {
  const faded = (bytes: bigint, { halfLifeMs }: { readonly halfLifeMs: number }): bigint =>
    BigInt(Math.round(Number(bytes) * 2 ** ((before.atMs - atMs) / halfLifeMs)));
  const grown = (key: keyof CacheUse): bigint => greatest(use[key] - before.use[key], 0n);
  // Metadata comes with slab, and is the first to leave the active list.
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
export function takenBytes({ currentBytes, cacheBytes, slabBytes }: CacheUse): bigint {
  return greatest(currentBytes - cacheBytes - slabBytes, 0n);
}

/** The page cache and the slab that the pod has not shown a need for. */
export function idleBytes({ use, provenBytes, freshBytes }: Need): bigint {
  const neededBytes = provenBytes + freshBytes;
  return greatest(use.cacheBytes - neededBytes, 0n) + greatest(use.slabBytes - neededBytes / SLAB_PARTS, 0n);
}

/** The rest of its memory. */
export function inUseBytes(need: Need): bigint {
  return greatest(need.use.currentBytes - idleBytes(need), 0n);
}

/** How much of what it needs will soon turn out to be idle, unless it goes on reading. */
export function doubtfulBytes(need: Need): bigint {
  return inUseBytes(need) - inUseBytes({ ...need, freshBytes: 0n });
}
