// A kernel creates all of a cgroup's files at once. A tree that is made with mkdir and echo can lack any of them.

import { directoriesIn, type FileTree } from '#cgroup/tree/file-tree.ts';
import { parsePodCgroup } from '#cgroup/tree/layout.ts';
import { MEMORY_FILES } from '#cgroup/tree/memory-files.ts';

interface Tree {
  readonly files: FileTree;
  readonly cgroups: FileTree;
}

/** A file, and the keys that it must have. */
type Need = readonly [file: string, ...keys: string[]];

const OF_ROOT: readonly Need[] = [
  ['cgroup.controllers', 'memory'],
  ['memory.stat', 'anon', 'file', 'inactive_file'],
];
const OF_EVERY_CGROUP: readonly Need[] = [
  ...MEMORY_FILES.map((file): Need => [file]),
  ['memory.max'],
  ['memory.current'],
  ['memory.stat', 'inactive_file'],
];
/** The depth of a container below kubepods, a tier and a pod, with room for a cgroupRoot. */
const MAX_DEPTH = 6;
const MAX_NAMED_CGROUPS = 3;

/** All the files that a tree lacks, as one message; undefined if it lacks none. */
export function missingFilesMessage({ files, cgroups }: Tree): string | undefined {
  const byMissing = new Map<string, string[]>();
  for (const cgroup of cgroupsBelow(cgroups, '', MAX_DEPTH).filter((path) => path.includes('kubepods'))) {
    const ofPod: readonly Need[] = parsePodCgroup(cgroup) === undefined ? [] : [['cgroup.kill']];
    const missing = missingIn(cgroups, `${cgroup}/`, [...OF_EVERY_CGROUP, ...ofPod]).join(', ');
    if (missing !== '') byMissing.set(missing, [...(byMissing.get(missing) ?? []), cgroup]);
  }
  const ofRoot = missingIn(cgroups, '', OF_ROOT);
  const parts = [
    ...missingIn(files, '', [['proc/meminfo', 'MemTotal', 'MemAvailable']]),
    ...(ofRoot.length === 0 ? [] : [`${ofRoot.join(', ')} in the root cgroup`]),
    ...[...byMissing].map(([missing, places]) => `${missing} in ${placesText(places)}`),
  ];
  if (parts.length === 0) return undefined;
  return `this tree lacks ${parts.join('; ')}. Each pod also needs the metadata.uid and status.containerStatuses[].containerID that its cgroups are named after. Add these, or let nodeqos fake-tree build the tree`;
}

function cgroupsBelow(tree: FileTree, parent: string, depth: number): readonly string[] {
  if (depth === 0) return [];
  return directoriesIn(tree, parent).flatMap((name) => {
    const cgroup = parent === '' ? name : `${parent}/${name}`;
    return [cgroup, ...cgroupsBelow(tree, cgroup, depth - 1)];
  });
}

/** A file that is there and cannot be read is left to its reader, which says why. */
function missingIn(tree: FileTree, prefix: string, needs: readonly Need[]): readonly string[] {
  return needs.flatMap(([file, ...keys]) => {
    const read = tree.readFile(prefix + file);
    if (read.kind === 'failed') return [];
    if (read.kind === 'missing') return [keys.length === 0 ? file : `${file} (with ${keys.join(', ')})`];
    const words = read.text.split(/[\s:]+/);
    return keys.filter((key) => !words.includes(key)).map((key) => `${key} of ${file}`);
  });
}

function placesText(cgroups: readonly string[]): string {
  const more = cgroups.length - MAX_NAMED_CGROUPS;
  return cgroups.slice(0, MAX_NAMED_CGROUPS).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
