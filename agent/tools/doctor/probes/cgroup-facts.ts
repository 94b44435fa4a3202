import { posix } from 'node:path';
import {
  cgroup2MountAt,
  cgroup2Problem,
  isNestedRoot,
  memoryIsOnV1,
  type ProcMountEntry,
  parseMounts,
} from '#agent/observe/node/cgroup2.ts';
import { cgroupMountPoint } from '#agent/observe/node/machine.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { podCgroups } from '#agent/observe/pods/pods-in-tree.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { childCgroups, processCgroup, soleOccupiedCgroup } from '#cgroup/tree/placement.ts';
import { RUNTIMES } from '#cgroup/tree/runtimes.ts';
import { NEWER_FILES } from '../rules/cgroup-checks.ts';
import type {
  AncestorProtection,
  CgroupFacts,
  CgroupLevel,
  Hierarchy,
  NonstandardCgroupPodCounts,
} from '../rules/facts.ts';
import { writeAccessError } from './access.ts';

/** The cgroup v2 facts of a root. Never throws. */
export function cgroupFacts(root: NodeRoot, layout: CgroupLayout, hasDacOverride: boolean): CgroupFacts {
  const { cgroups } = root;
  const { kubepods } = layout;
  const read = root.files.readFile('proc/mounts');
  const mounts = read.kind === 'read' ? parseMounts(read.text) : undefined;
  const mount = mounts && cgroup2MountAt(mounts, cgroupMountPoint(root));
  const rootRead = cgroups.readFile('cgroup.controllers');
  return {
    mountPoint: cgroups.nameOf(''),
    hierarchy: mounts && hierarchyOf(mounts, mount),
    options: mount?.options,
    problem: cgroup2Problem(root)?.message,
    rootRead: rootRead.kind === 'failed' ? { code: rootRead.code } : rootRead.kind,
    isNested: isNestedRoot(cgroups),
    levels: levelsOf(cgroups, layout),
    kubepods,
    files: rootRead.kind === 'read' ? filesOf(root, kubepods) : {},
    limitWrite: limitWrite(root, kubepods, hasDacOverride),
    ancestors: layout.ancestors.map((cgroup) => protectionOf(cgroups, cgroup)),
    stray: findStrayProcesses(cgroups),
    placements: countPlacements(cgroups, layout),
  };
}

function hierarchyOf(mounts: readonly ProcMountEntry[], mount: ProcMountEntry | undefined): Hierarchy {
  if (memoryIsOnV1(mounts)) return mounts.some(({ type }) => type === 'cgroup2') ? 'hybrid' : 'v1';
  return mount === undefined ? 'none' : 'unified';
}

function levelsOf(
  tree: FileTree,
  { ancestors, kubepods, burstable, besteffort }: CgroupLayout,
): readonly CgroupLevel[] {
  return [
    levelOf(tree, '', 'root'),
    ...ancestors.map((cgroup) => levelOf(tree, cgroup, 'above')),
    levelOf(tree, kubepods, 'kubepods'),
    ...[burstable, besteffort].map((cgroup) => levelOf(tree, cgroup, 'tier')),
  ];
}

function levelOf(tree: FileTree, cgroup: string, role: CgroupLevel['role']): CgroupLevel {
  const prefix = cgroup === '' ? '' : `${cgroup}/`;
  return {
    cgroup,
    role,
    isThere: tree.readDirectory(cgroup).kind !== 'missing',
    controllers: wordsOf(tree, `${prefix}cgroup.controllers`),
    subtreeControl: wordsOf(tree, `${prefix}cgroup.subtree_control`),
  };
}

function wordsOf(tree: FileTree, path: string): readonly string[] | undefined {
  const read = tree.readFile(path);
  return read.kind === 'read' ? read.text.split(/\s+/).filter((word) => word !== '') : undefined;
}

/**
 * Checks which of the newer interface files exist in kubepods, or else in another non-root cgroup. A capture without cgroup.freeze
 * gives no answer, since it is from a nodeqos release that did not capture these files.
 */
function filesOf({ cgroups, capture }: NodeRoot, kubepods: string): CgroupFacts['files'] {
  const here = cgroups.readDirectory(kubepods);
  const top = here.kind === 'read' ? undefined : cgroups.readDirectory('');
  const [first] = top?.kind === 'read' ? top.directories : [];
  const listed = here.kind === 'read' || first === undefined ? here : cgroups.readDirectory(first);
  if (listed.kind !== 'read' || listed.files.length === 0) return {};
  if (capture !== undefined && !listed.files.includes('cgroup.freeze')) return {};
  return Object.fromEntries(NEWER_FILES.map(({ file }) => [file, listed.files.includes(file)]));
}

/** Whether this user may write the limits of kubepods. Undefined for a capture, or if kubepods does not exist. */
function limitWrite(
  { cgroupMountPath, capture }: NodeRoot,
  kubepods: string,
  hasDacOverride: boolean,
): CgroupFacts['limitWrite'] {
  if (cgroupMountPath === undefined || capture !== undefined) return undefined;
  const code = writeAccessError(`${cgroupMountPath}/${kubepods}/memory.low`, hasDacOverride);
  if (code === undefined) return 'allowed';
  return code === 'ENOENT' || code === 'ENOTDIR' ? undefined : { code };
}

function protectionOf(tree: FileTree, cgroup: string): AncestorProtection {
  const limit = (file: string): bigint | 'max' | undefined => parseLimit(textOf(tree, `${cgroup}/${file}`));
  return { cgroup, min: limit('memory.min'), low: limit('memory.low') };
}

/** Counts the pods whose processes run in sub-cgroups or in a sandbox, judging only by the cgroup tree. */
function countPlacements(tree: FileTree, layout: CgroupLayout): NonstandardCgroupPodCounts {
  const pods = podCgroups({ tree, layout }).map(({ cgroup }) => cgroup);
  const hasSubgroup = (pod: string): boolean =>
    childCgroups(tree, pod).some((child) => processCgroup(tree, child) !== child);
  return {
    podsWithSubgroups: pods.filter(hasSubgroup).length,
    sandboxedPods: pods.filter((pod) => isSandbox(soleOccupiedCgroup(tree, pod))).length,
  };
}

/**
 * Whether a pod's only occupied cgroup is a sandbox. With a runtime that has no pause container, it is likely an ordinary
 * container.
 */
function isSandbox(soleCgroup: string | undefined): boolean {
  if (soleCgroup === undefined) return false;
  const name = posix.basename(soleCgroup);
  return Object.values(RUNTIMES).every(
    ({ prefix, hasPauseContainer }) => hasPauseContainer || !name.startsWith(`${prefix}-`),
  );
}
