import { greatest } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from './file-tree.ts';
import { flatKeyedValue, workingSetBytes } from './parse.ts';

/** The keys whose values are bytes. Counts of pages, and keys that depend on the kernel's version, have getters. */
export type MemoryStatKey =
  | 'anon'
  | 'file'
  | 'shmem'
  | 'sock'
  | 'hugetlb'
  | 'zswap'
  | 'swapcached'
  | 'file_mapped'
  | 'file_dirty'
  | 'file_writeback'
  | `${'active' | 'inactive'}_${'anon' | 'file'}`
  | 'unevictable'
  | 'slab_reclaimable';

export interface PageCache {
  /** Reclaim can drop it without waiting for the disk. */
  readonly cleanBytes: bigint;
  /** Dirty or under writeback. */
  readonly dirtyBytes: bigint;
}

/** Before Linux 5.18 there is no key `kernel`, and only these parts of it are listed. */
const KERNEL_PARTS = ['kernel_stack', 'pagetables', 'percpu', 'slab'] as const;

/**
 * The content of a memory.stat. Readers need only a few of its 30 to 70 keys, so each access searches the text for its key, and
 * nothing is parsed in advance. A missing key is undefined, unless a method says that it counts as 0.
 */
export class MemoryStat {
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  /** Whether the file is empty or could not be read, as when the cgroup is gone or has no memory controller. */
  get isEmpty(): boolean {
    return this.#text === '';
  }

  bytes(key: MemoryStatKey): bigint | undefined {
    return this.#value(key);
  }

  /** The sum of these keys. A missing key counts as 0. */
  sumBytes(...keys: readonly MemoryStatKey[]): bigint {
    return this.#sum(keys);
  }

  /** The pages that reclaim has taken since the cgroup was created. */
  get reclaimedPages(): bigint | undefined {
    return this.#value('pgsteal');
  }

  /** The file pages that were read again after reclaim. Before Linux 5.9 only files had refaults, and the key had no suffix. */
  get fileRefaultPages(): bigint | undefined {
    return this.#value('workingset_refault_file') ?? this.#value('workingset_refault');
  }

  /** The anonymous pages that were read back from swap. */
  get anonRefaultPages(): bigint | undefined {
    return this.#value('workingset_refault_anon');
  }

  /** The kernel memory that is charged to the cgroup, without sockets. A missing part counts as 0. */
  get kernelBytes(): bigint {
    return this.#value('kernel') ?? this.#sum(KERNEL_PARTS);
  }

  /** The page cache on the LRU lists. A missing key counts as 0. */
  get pageCache(): PageCache {
    const dirtyBytes = this.sumBytes('file_dirty', 'file_writeback');
    return {
      cleanBytes: greatest(this.sumBytes('active_file', 'inactive_file') - dirtyBytes, 0n),
      dirtyBytes,
    };
  }

  /** The kubelet's working set for this memory.current; undefined if that or inactive_file is unknown. */
  workingSetBytes(currentBytes: bigint | undefined): bigint | undefined {
    const inactiveBytes = this.#value('inactive_file');
    if (currentBytes === undefined || inactiveBytes === undefined) return undefined;
    return workingSetBytes(currentBytes, inactiveBytes);
  }

  #value(key: string): bigint | undefined {
    return flatKeyedValue(this.#text, key);
  }

  #sum(keys: readonly string[]): bigint {
    let sum = 0n;
    for (const key of keys) sum += this.#value(key) ?? 0n;
    return sum;
  }
}

/** Reads the memory.stat of a cgroup; '' is the root. If the file cannot be read, every key is missing. */
export function readMemoryStat(tree: Pick<FileTree, 'readFile'>, cgroup: string): MemoryStat {
  return new MemoryStat(textOf(tree, cgroup === '' ? 'memory.stat' : `${cgroup}/memory.stat`));
}
