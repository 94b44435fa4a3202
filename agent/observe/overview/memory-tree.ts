import type { MemoryReading, MemoryTree } from '#agent/decide/overview/cgroups.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import type { Machine } from '../node/machine.ts';

/** Reads kubepods, its tiers and its pods, but no container. `pause` is awaited before each cgroup. Throws nothing. */
export async function readMemoryTree(
  tree: FileTree,
  { layout, machine }: { readonly layout: CgroupLayout; readonly machine: Machine },
  pause: () => Promise<void>,
): Promise<MemoryTree> {
  const byCgroup = new Map<string, MemoryReading>();
  const parents = [layout.kubepods, layout.burstable, layout.besteffort];
  const walk = async (cgroup: string): Promise<MemoryReading> => {
    await pause();
    const listing = parents.includes(cgroup) ? tree.readDirectory(cgroup) : undefined;
    const children: MemoryReading[] = [];
    for (const name of listing?.kind === 'read' ? listing.directories : [])
      children.push(await walk(`${cgroup}/${name}`));
    const reading = readCgroup(tree, cgroup, children);
    byCgroup.set(cgroup, reading);
    return reading;
  };
  const { ancestors, warnings } = readCgroupSnapshot(without(tree, layout.kubepods), {
    layout,
    reserved: [],
    workingSets: false,
  });
  const kubepods =
    tree.readDirectory(layout.kubepods).kind === 'read' ? await walk(layout.kubepods) : undefined;
  const { memoryRecursiveProt: recursive, pageSizeBytes } = machine;
  return { kubepods, byCgroup, ancestors, warnings, layout, recursive, pageSizeBytes };
}

function readCgroup(tree: FileTree, cgroup: string, children: readonly MemoryReading[]): MemoryReading {
  const text = (file: string): string => textOf(tree, `${cgroup}/${file}`);
  return {
    cgroup,
    children,
    missing: [],
    currentBytes: parseCounter(text('memory.current')),
    min: parseLimit(text('memory.min')),
    low: parseLimit(text('memory.low')),
    high: parseLimit(text('memory.high')),
    max: parseLimit(text('memory.max')),
    highHits: flatKeyedValue(text('memory.events'), 'high'),
  };
}

/** Keeps a snapshot from descending into a directory. */
function without(tree: FileTree, directory: string): FileTree {
  return {
    readFile: (path) => tree.readFile(path),
    readDirectory: (path) => (path === directory ? { kind: 'missing' } : tree.readDirectory(path)),
    inodeOf: (path) => tree.inodeOf(path),
    nameOf: (path) => tree.nameOf(path),
  };
}
