import type { FileTree } from '#cgroup/tree/file-tree.ts';

const ZFS_STATS = 'proc/spl/kstat/zfs';
export const ARC_STATS: string = `${ZFS_STATS}/arcstats`;

/**
 * The memory that the ZFS ARC releases under pressure: its size above its minimum. It is not page cache, so MemAvailable counts it as
 * used. undefined without ZFS, whose module can be loaded at any time.
 */
export function readArcBytes(files: FileTree): bigint | undefined {
  // Check the directory first: it is missing on most nodes, and a failed read costs ten times as much as this check.
  if (files.inodeOf(ZFS_STATS) === undefined) return undefined;
  const read = files.readFile(ARC_STATS);
  if (read.kind !== 'read') return undefined;
  const size = /^size +\d+ +(\d+)$/m.exec(read.text)?.[1];
  const min = /^c_min +\d+ +(\d+)$/m.exec(read.text)?.[1];
  if (size === undefined || min === undefined) return undefined;
  return BigInt(size) > BigInt(min) ? BigInt(size) - BigInt(min) : 0n;
}
