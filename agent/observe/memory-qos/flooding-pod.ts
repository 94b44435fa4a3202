import type {
  CgroupMemory,
  ContainerMemory,
  FloodingPod,
} from '#agent/decide/memory-qos/keep-free/flood-limit.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { type Limit, parseLimit } from '#cgroup/tree/memory-files.ts';
import { type MemoryStat, readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { childCgroups, processCgroup } from '#cgroup/tree/placement.ts';
import { readUsageAndProtection } from './workload-reader.ts';

/** Reads what the flood limit of a pod depends on; undefined if any of it cannot be read. */
export function readFloodingPod(
  tree: FileTree,
  cgroup: string,
  { pageSizeBytes, hasSwap }: { readonly pageSizeBytes: number; readonly hasSwap: boolean },
): FloodingPod | undefined {
  // Read the figures that a flood changes in one go. Whatever the pod adds between two of them looks like leftover cache.
  const children = childCgroups(tree, cgroup).map((child) => ({ child, stat: readMemoryStat(tree, child) }));
  const stat = readMemoryStat(tree, cgroup);
  const [memory, high] = [readCgroupMemory(tree, cgroup, stat), readLimit(tree, cgroup, 'memory.high')];
  const containers: ContainerMemory[] = [];
  for (const { child, stat: ofChild } of children) {
    const own = readCgroupMemory(tree, child, ofChild);
    if (own === undefined) return undefined;
    containers.push({ ...own, cgroup: child, canSwap: hasSwap && maySwap(tree, cgroup, child) });
  }
  const { fileRefaultPages, reclaimedPages } = stat;
  if (memory === undefined || high === undefined) return undefined;
  if (fileRefaultPages === undefined || reclaimedPages === undefined) return undefined;
  return {
    ...memory,
    high,
    dirtyBytes: stat.pageCache.dirtyBytes,
    refaultBytes: fileRefaultPages * BigInt(pageSizeBytes),
    reclaimedBytes: reclaimedPages * BigInt(pageSizeBytes),
    containers,
  };
}

function readCgroupMemory(tree: FileTree, cgroup: string, stat: MemoryStat): CgroupMemory | undefined {
  const [usage, max] = [readUsageAndProtection(tree, cgroup), readLimit(tree, cgroup, 'memory.max')];
  if (usage === undefined || max === undefined || stat.isEmpty) return undefined;
  return { ...usage, max, cleanCacheBytes: stat.pageCache.cleanBytes };
}

function maySwap(tree: FileTree, pod: string, container: string): boolean {
  const path = [pod, container, processCgroup(tree, container)];
  return path.every((cgroup) => readLimit(tree, cgroup, 'memory.swap.max') !== 0n);
}

function readLimit(tree: FileTree, cgroup: string, file: string): Limit | undefined {
  return parseLimit(textOf(tree, `${cgroup}/${file}`));
}
