import type { Lru } from '#agent/model/node.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

/** This directory is also visible in a container's own sysfs. */
export const MM_DIRECTORY = 'sys/kernel/mm';
export const LRU_FILE = `${MM_DIRECTORY}/lru_gen/enabled`;
export const LRU_MIN_TTL_FILE = `${MM_DIRECTORY}/lru_gen/min_ttl_ms`;

/**
 * The LRU in use right now, since it can be switched at run time. The lowest bit is the main switch (kernel:
 * admin-guide/mm/multigen_lru.rst). Undefined if the root does not tell, like a capture of 0.2.0.
 */
export function readLru(files: FileTree): Lru | undefined {
  const read = files.readFile(LRU_FILE);
  if (read.kind === 'missing') return files.inodeOf(MM_DIRECTORY) === undefined ? undefined : 'classic';
  if (read.kind === 'failed' || !/^0x[0-9a-f]+$/i.test(read.text.trim())) return undefined;
  return Number(read.text) % 2 === 1 ? 'multi-generational' : 'classic';
}
