// Diagnoses a cgroup tree that was made with mkdir and echo. The kernel creates all of a cgroup's files at once, but such a tree can
// lack any of them.

import { type TreeRepairs, treeRepairs } from '#agent/decide/node/tree-repairs.ts';
import type { Pod } from '#agent/model/pod.ts';
import { counted } from '#agent/text/human.ts';
import { detectDriver, findCgroupRoot } from '#cgroup/tree/driver.ts';
import { directoriesIn, type FileTree, subtree } from '#cgroup/tree/file-tree.ts';
import { type CgroupLayout, cgroupLayout, parsePodCgroup } from '#cgroup/tree/layout.ts';
import { MEMORY_FILES } from '#cgroup/tree/memory-files.ts';

interface Tree {
  readonly files: FileTree;
  readonly cgroups: FileTree;
}

/** A file, and the keys that it must have. */
type Need = readonly [file: string, ...keys: string[]];

const OF_PROC: readonly Need[] = [['meminfo', 'MemTotal', 'MemAvailable']];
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
const OF_POD: readonly Need[] = [...OF_EVERY_CGROUP, ['cgroup.kill']];

/** Where people put kubepods by mistake, besides the top of the root. */
const WRONG_PLACES: readonly string[] = ['cgroup', 'cgroups', 'sys/cgroup', 'sys/fs', 'sys/fs/cgroups'];
/** The depth of a container below kubepods, a tier and a pod, with room for a cgroupRoot. */
const MAX_DEPTH = 6;
/** Enough for a pod of each QoS class. */
const MAX_NAMED_CGROUPS = 9;

export const TREE_RECIPE =
  'see "A tree made by hand" in docs/reference/inputs.md, or let nodeqos fake-tree build one';

/** The directory in which the user has started to create the kubelet's cgroups; undefined if there is none. */
export function handMadeCgroupRoot({ files, cgroups }: Tree): FileTree | undefined {
  if (topsOf(cgroups).length > 0) return cgroups;
  return [files, ...WRONG_PLACES.map((place) => subtree(files, place))].find((tree) =>
    topsOf(tree).some((name) => name.startsWith('kubepods')),
  );
}

/**
 * Lists the directories to move and then the files to add, one line per directory; empty for a usable tree. A pod that has no cgroup,
 * or no UID to name one, is listed only along with other problems: that also happens on a real node, and has its own warning.
 */
export function treeProblems(
  root: Tree,
  configured: CgroupLayout,
  pods: readonly Pod[] | undefined,
): readonly string[] {
  const { files, cgroups } = root;
  const begun = handMadeCgroupRoot(root) ?? cgroups;
  const layout = layoutIn(begun, configured);
  const directories = topsOf(begun).flatMap((top) => withDescendants(begun, top, MAX_DEPTH));
  const repairs = treeRepairs(directories, layout, pods);
  const gaps = repairs.cgroups.map((one) => gapOf(begun, one)).filter(({ missing }) => missing.length > 0);
  const strayFiles = OF_ROOT.filter(([file]) => !hasFile(cgroups, file) && hasFile(begun, file));
  const strays = begun === cgroups ? [] : [...topsOf(begun), ...strayFiles.map(([file]) => file)];
  const first = [
    ...strays.map((name) => `move ${begun.nameOf(name)} to ${cgroups.nameOf(name)}`),
    ...repairs.moves.map(({ from, to }) => `move ${cgroups.nameOf(from)} to ${cgroups.nameOf(to)}`),
    ...lacks(
      files.nameOf('proc'),
      OF_PROC.flatMap((need) => missingIn(subtree(files, 'proc'), need)),
    ),
    ...lacks(
      cgroups.nameOf(''),
      OF_ROOT.flatMap((need) => missingIn(strayFiles.includes(need) ? begun : cgroups, need)),
    ),
  ];
  if (first.length === 0 && !gaps.some(({ exists }) => exists)) return [];
  const { unnamed } = repairs;
  const isAtTop = cgroups.nameOf('') === files.nameOf('');
  return [
    ...first,
    ...gapLines(gaps, cgroups),
    ...unnamed.slice(0, MAX_NAMED_CGROUPS),
    ...(unnamed.length > MAX_NAMED_CGROUPS
      ? ['the other pods and containers need a UID or an ID in the same way']
      : []),
    ...(isAtTop
      ? [
          `for apply and run, then move the cgroups to ${files.nameOf('sys/fs/cgroup')}, and leave out --cgroup-root`,
        ]
      : []),
  ];
}

/** The configured layout, unless the tree follows another. */
function layoutIn(tree: FileTree, configured: CgroupLayout): CgroupLayout {
  if (tree.readDirectory(configured.kubepods).kind === 'read') return configured;
  const cgroupRoot = findCgroupRoot(tree) ?? '/';
  const driver = detectDriver(tree, cgroupRoot);
  return driver === undefined ? configured : cgroupLayout(driver, cgroupRoot);
}

interface Gap {
  readonly cgroup: string;
  readonly exists: boolean;
  readonly missing: readonly string[];
}

function gapOf(tree: FileTree, { cgroup, foundAt }: TreeRepairs['cgroups'][number]): Gap {
  const needs = parsePodCgroup(cgroup) === undefined ? OF_EVERY_CGROUP : OF_POD;
  const missing = needs.flatMap((need) => missingIn(subtree(tree, foundAt ?? cgroup), need));
  return { cgroup, exists: foundAt !== undefined, missing };
}

function gapLines(gaps: readonly Gap[], tree: FileTree): readonly string[] {
  const named = gaps
    .slice(0, MAX_NAMED_CGROUPS)
    .flatMap(({ cgroup, exists, missing }) =>
      exists
        ? lacks(tree.nameOf(cgroup), missing)
        : `create ${tree.nameOf(cgroup)} with ${missing.join(', ')}`,
    );
  const rest = gaps.slice(MAX_NAMED_CGROUPS);
  if (rest.length === 0) return named;
  const files = [...new Set(rest.flatMap(({ missing }) => missing))].join(', ');
  return [
    ...named,
    `${counted(BigInt(rest.length), 'more cgroup lacks', 'more cgroups lack')} some or all of ${files}`,
  ];
}

function lacks(directory: string, missing: readonly string[]): readonly string[] {
  return missing.length === 0 ? [] : [`${directory} lacks ${missing.join(', ')}`];
}

function topsOf(tree: FileTree): readonly string[] {
  return directoriesIn(tree, '').filter((name) => name.startsWith('kube'));
}

function withDescendants(tree: FileTree, path: string, depth: number): readonly string[] {
  const children = depth === 1 ? [] : directoriesIn(tree, path);
  return [path, ...children.flatMap((name) => withDescendants(tree, `${path}/${name}`, depth - 1))];
}

function hasFile(tree: FileTree, file: string): boolean {
  return tree.readFile(file).kind !== 'missing';
}

/** Lists the missing file or its missing keys. An unreadable file is not listed, since its reader reports the reason. */
function missingIn(directory: FileTree, [file, ...keys]: Need): readonly string[] {
  const read = directory.readFile(file);
  if (read.kind === 'failed') return [];
  if (read.kind === 'missing') return [keys.length === 0 ? file : `${file} (with ${keys.join(', ')})`];
  const words = read.text.split(/[\s:]+/);
  return keys.filter((key) => !words.includes(key)).map((key) => `${key} in ${file}`);
}
