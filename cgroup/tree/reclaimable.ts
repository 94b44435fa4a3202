import { greatest, sumOf } from '#config/numbers/bytes.ts';
import { effectiveOfChildren } from '../memory-qos/effective.ts';
import { directoriesIn, type FileTree, textOf } from './file-tree.ts';
import { parseLimit } from './memory-files.ts';
import { MemoryStat, type PageCache } from './memory-stat.ts';
import { parseCounter } from './parse.ts';

/** Page cache and reclaimable slab that reclaim spares. */
export interface ProtectedCache {
  /** The cache under memory.min, which is never reclaimed. */
  readonly minBytes: bigint;
  /** The cache under memory.low only, which is reclaimed last. */
  readonly lowBytes: bigint;
  /** All the page cache of each cgroup that has a memory.min. */
  readonly cacheUnderMin: ReadonlyMap<string, bigint>;
}

/** The part of a cgroup's page cache that is being counted. */
type CacheIn = (cache: PageCache) => bigint;

interface Protection {
  readonly cgroup: string;
  readonly min: bigint;
  readonly low: bigint;
}

const UNLIMITED = 1n << 63n;
/** Below this many levels a cgroup is taken as a whole, since a workload can nest without limit. */
const MAX_DEPTH = 8;

/**
 * One scan of what reclaim can take from a cgroup tree. Reads each file once, and only where something is protected or may
 * swap. A cgroup that cannot be read, usually because it was just removed, adds nothing.
 */
export class ReclaimableScan {
  readonly #tree: FileTree;
  readonly #isRecursive: boolean;
  readonly #lowOnlyIn: string;
  readonly #texts = new Map<string, string>();
  readonly #listings = new Map<string, readonly string[]>();

  /** `isRecursive`: the mount has memory_recursiveprot. `lowOnlyIn`: memory.low is ignored outside this cgroup. */
  constructor(tree: FileTree, isRecursive: boolean, lowOnlyIn = '') {
    this.#tree = tree;
    this.#isRecursive = isRecursive;
    this.#lowOnlyIn = lowOnlyIn;
  }

  /**
   * The cache that reclaim spares when `target` runs out of memory; '' is the node. The subtree `except` is neither counted nor
   * read.
   */
  protectedCache(target: string, except?: string): ProtectedCache {
    let [minBytes, lowBytes] = [0n, 0n];
    const cacheUnderMin = new Map<string, bigint>();
    for (const { cgroup, min, low } of target === except ? [] : this.#protectedLeaves(target, except)) {
      // MemAvailable includes nearly all reclaimable slab, whereas the estimate of freeable memory under a limit includes half of
      // it.
      const slab = this.#stat(cgroup).bytes('slab_reclaimable') ?? 0n;
      const cache = this.#onLists(cgroup, 'file') + (target === '' ? slab : slab / 2n);
      const protectedCache = (protection: bigint): bigint =>
        cache - within(this.#usage(cgroup) - protection, cache);
      minBytes += protectedCache(min);
      if (min > 0n) cacheUnderMin.set(cgroup, cache);
      if (low > min) lowBytes += protectedCache(low) - protectedCache(min);
    }
    return { minBytes, lowBytes, cacheUnderMin };
  }

  /**
   * The page cache in a top-level cgroup that its effective protection covers. Without `countsSurplus`, any part of the cgroup's
   * own value beyond its children's protected usage protects nothing, as is the case in a write to its memory.reclaim.
   */
  protectedPageCache(top: string, countsSurplus: boolean): PageCache {
    const covered = (cacheIn: CacheIn): bigint =>
      this.#cacheUnder(this.#configured(top), cacheIn, countsSurplus && this.#isRecursive);
    const cleanBytes = covered((cache) => cache.cleanBytes);
    return { cleanBytes, dirtyBytes: covered((cache) => cache.cleanBytes + cache.dirtyBytes) - cleanBytes };
  }

  /**
   * Picks a sentinel: a cgroup whose own `low` event count rises whenever a write to the memory.reclaim of `top` takes protected
   * memory. The kernel takes such memory in a last pass, which visits every cgroup that is within its memory.low. A pod or service
   * at its own limit causes such events only deeper in the tree. So the sentinel is one of the shallowest cgroups within their
   * memory.low, and of those the one with the most headroom below it.
   */
  lowSentinel(top: string): string | undefined {
    const spareBytes = ({ cgroup }: Protection): bigint => this.#configured(cgroup).low - this.#usage(cgroup);
    let level = this.#children(top).map((child) => this.#configured(child));
    while (level.length > 0) {
      const [first, ...others] = level.filter(
        ({ cgroup, min, low }) => this.#usage(cgroup) > min && this.#usage(cgroup) <= low,
      );
      if (first !== undefined)
        return others.reduce((a, b) => (spareBytes(b) > spareBytes(a) ? b : a), first).cgroup;
      level = level.flatMap((parent) => (parent.low === 0n ? [] : this.#sharedOut(parent).children));
    }
    return undefined;
  }

  /** How many cgroups the scan has come across. */
  get cgroupCount(): number {
    return [...this.#listings.values()].reduce((count, children) => count + children.length, 0);
  }

  /** The memory below `top` that memory.swap.max and memory.min allow to be swapped out when `target` runs out. */
  swappableBytes(top: string, target: string): bigint {
    const mins = new Map(this.#protectedLeaves(target).map(({ cgroup, min }) => [cgroup, min]));
    const below = (cgroup: string): bigint => {
      const headroom = this.#limit(cgroup, 'memory.swap.max') - this.#counter(cgroup, 'memory.swap.current');
      if (headroom <= 0n) return 0n;
      const children = this.#children(cgroup);
      if (children.length > 0)
        return within(
          children.reduce((sum, child) => sum + below(child), 0n),
          headroom,
        );
      const unprotected = this.#usage(cgroup) - (mins.get(cgroup) ?? 0n);
      return within(within(unprotected, this.#onLists(cgroup, 'anon')), headroom);
    };
    return below(top);
  }

  /** The protected leaves below `target`. In reclaim from `target`, the kernel takes its direct children's values as configured. */
  #protectedLeaves(target: string, except?: string): readonly Protection[] {
    return this.#children(target).flatMap((child) => this.#leavesOf(this.#configured(child), except));
  }

  #leavesOf(parent: Protection, except: string | undefined): readonly Protection[] {
    if ((parent.min === 0n && parent.low === 0n) || parent.cgroup === except) return [];
    const { children } = this.#sharedOut(parent);
    return children.length === 0 ? [parent] : children.flatMap((child) => this.#leavesOf(child, except));
  }

  #cacheUnder(parent: Protection, cacheIn: CacheIn, sharesSurplus = this.#isRecursive): bigint {
    if (parent.min === 0n && parent.low === 0n) return 0n;
    const { children, rest } = this.#sharedOut(parent, sharesSurplus);
    const ofChildren = sumOf(children, (child) => this.#cacheUnder(child, cacheIn));
    const restBytes = children.length === 0 ? greatest(parent.min, parent.low) : greatest(rest.min, rest.low);
    if (restBytes === 0n) return ofChildren;
    const cacheOf = ({ cgroup }: Protection): bigint => cacheIn(this.#stat(cgroup).pageCache);
    const cache = greatest(cacheOf(parent) - sumOf(children, cacheOf), 0n);
    return ofChildren + cache - within(rest.usage - restBytes, cache);
  }

  /**
   * The effective protection of a cgroup's children, and of the `rest` of its usage. The rest is charged to removed children, such
   * as a container's earlier run, which share a surplus like any other child.
   */
  #sharedOut(
    parent: Protection,
    sharesSurplus = this.#isRecursive,
  ): {
    readonly children: readonly Protection[];
    readonly rest: Readonly<Record<'usage' | 'min' | 'low', bigint>>;
  } {
    const children = this.#children(parent.cgroup).map((child) => this.#configured(child));
    const usage = this.#usage(parent.cgroup);
    const restUsage = greatest(usage - sumOf(children, (child) => this.#usage(child.cgroup)), 0n);
    const shares = (knob: 'min' | 'low'): readonly bigint[] =>
      effectiveOfChildren(
        { usage, effective: parent[knob] },
        [
          ...children.map((child) => ({ usage: this.#usage(child.cgroup), value: child[knob] })),
          { usage: restUsage, value: 0n },
        ],
        sharesSurplus,
      );
    const [mins, lows] = [shares('min'), shares('low')];
    return {
      children: children.map(({ cgroup }, at) => ({ cgroup, min: mins[at] ?? 0n, low: lows[at] ?? 0n })),
      rest: { usage: restUsage, min: mins.at(-1) ?? 0n, low: lows.at(-1) ?? 0n },
    };
  }

  #configured(cgroup: string): Protection {
    const low = cgroup.startsWith(this.#lowOnlyIn) ? this.#limit(cgroup, 'memory.low') : 0n;
    return { cgroup, min: this.#limit(cgroup, 'memory.min'), low };
  }

  /** The children that have the memory controller. The others are charged to their parent, which is then a leaf. */
  #children(cgroup: string): readonly string[] {
    const known = this.#listings.get(cgroup);
    if (known !== undefined) return known;
    const isLeaf = cgroup.split('/').length >= MAX_DEPTH || this.#tree.isLeaf?.(cgroup) === true;
    const children = (isLeaf ? [] : directoriesIn(this.#tree, cgroup))
      .map((name) => (cgroup === '' ? name : `${cgroup}/${name}`))
      .filter((child) => this.#text(child, 'memory.min') !== '');
    this.#listings.set(cgroup, children);
    return children;
  }

  /** The memory on the LRU lists, which count tmpfs as anonymous memory and leave out locked pages. */
  #onLists(cgroup: string, kind: 'anon' | 'file'): bigint {
    return this.#stat(cgroup).sumBytes(`active_${kind}`, `inactive_${kind}`);
  }

  #stat(cgroup: string): MemoryStat {
    return new MemoryStat(this.#text(cgroup, 'memory.stat'));
  }

  #usage(cgroup: string): bigint {
    return this.#counter(cgroup, 'memory.current');
  }

  #counter(cgroup: string, file: string): bigint {
    return parseCounter(this.#text(cgroup, file)) ?? 0n;
  }

  #limit(cgroup: string, file: string): bigint {
    const limit = parseLimit(this.#text(cgroup, file)) ?? 0n;
    return limit === 'max' ? UNLIMITED : limit;
  }

  #text(cgroup: string, file: string): string {
    const path = `${cgroup}/${file}`;
    const known = this.#texts.get(path);
    if (known !== undefined) return known;
    const text = textOf(this.#tree, path);
    this.#texts.set(path, text);
    return text;
  }
}

/** `bytes`, but no less than 0 and no more than `most`. */
export function within(bytes: bigint, most: bigint): bigint {
  if (bytes < 0n) return 0n;
  return bytes > most ? most : bytes;
}
