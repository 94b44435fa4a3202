import { isUsageUnchanged } from '#agent/decide/memory-qos/scan-schedule.ts';
import { isFarFromThresholds, type MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { type CacheUse, readCacheUse } from '#cgroup/memory-qos/cache-use.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

/** The usage of a parent cgroup when its children were last read. The children are read again only once it has changed. */
export class LastUsage {
  readonly cgroup: string;
  readonly #tree: FileTree;
  readonly #pageSizeBytes: number;
  #use: CacheUse | undefined;

  constructor(tree: FileTree, cgroup: string, pageSizeBytes: number) {
    this.cgroup = cgroup;
    this.#tree = tree;
    this.#pageSizeBytes = pageSizeBytes;
  }

  get use(): CacheUse | undefined {
    return this.#use;
  }

  /** Reads the cgroup, and stores the new usage if it has changed significantly. Returns whether it has. */
  update({ spareBytes }: MemoryLeft): boolean {
    const use = readCacheUse(this.#tree, this.cgroup, this.#pageSizeBytes);
    if (isUsageUnchanged(this.#use, use, isFarFromThresholds(spareBytes))) return false;
    this.#use = use;
    return true;
  }
}
