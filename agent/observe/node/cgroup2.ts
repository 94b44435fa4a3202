import { statfsSync } from 'node:fs';
import { controllerRemedy } from '#agent/decide/node/controller-remedy.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { handMadeCgroupRoot, TREE_RECIPE } from '../files/hand-made-tree.ts';

/** CGROUP2_SUPER_MAGIC of linux/magic.h: "cgrp". */
const CGROUP2_MAGIC = 0x63677270;

/** The part of a NodeRoot needed to detect cgroup v2. */
export interface Cgroup2Candidate {
  readonly kind: 'host' | 'folder' | 'archive';
  readonly files: FileTree;
  readonly cgroups: FileTree;
  readonly cgroupMountPath?: string;
  readonly isFake: boolean;
  readonly capture?: object;
}

/**
 * Returns a Failure unless the root has cgroup v2 with the memory controller. 69: no mount, a cgroup v1 or hybrid host
 * (memory on v1 beside an empty cgroup2 mount), or the controller is disabled; 77: not permitted. On the host the
 * filesystem type is checked too; a directory or archive holds copied files and is trusted.
 */
export function cgroup2Problem(root: Cgroup2Candidate): Failure | undefined {
  const read = root.cgroups.readFile('cgroup.controllers');
  const file = root.cgroups.nameOf('cgroup.controllers');
  if (read.kind === 'failed') {
    return new Failure(
      read.code === 'EACCES' ? EXIT.notPermitted : EXIT.unavailable,
      `${file} cannot be read (${read.code}), so it is not known whether this node has cgroup v2`,
    );
  }
  const controllers = read.kind === 'read' ? read.text.trim().split(/\s+/) : [];
  if (!controllers.includes('memory')) {
    return new Failure(EXIT.unavailable, withoutMemory(root, file, read.kind === 'read'));
  }
  return root.kind === 'host' && !root.isFake && !isCgroup2(root.cgroupMountPath)
    ? new Failure(
        EXIT.unavailable,
        `${root.cgroups.nameOf('')} is not a cgroup2 mount; --cgroup-root names another one, and --root a tree of plain files`,
      )
    : undefined;
}

function withoutMemory(root: Cgroup2Candidate, file: string, isThere: boolean): string {
  if (memoryIsOnV1(parseMounts(textOf(root.files, 'proc/mounts')))) {
    return (
      'this node is a cgroup v1 or hybrid host: its memory controller is on the old hierarchy, and nodeqos needs it on ' +
      'cgroup v2 (boot with systemd.unified_cgroup_hierarchy=1)'
    );
  }
  if (isHandMade(root))
    return `${file} ${isThere ? 'does not name the memory controller' : 'is not there'}; ${TREE_RECIPE}`;
  return isThere
    ? `${file} does not name the memory controller; ${controllerRemedy(isNestedRoot(root.cgroups))}`
    : `${file} is not there, so this is not a cgroup v2 node; check the directory that you gave`;
}

/** Whether the cgroups are ordinary files: neither a cgroup2 mount nor a capture. */
export function isPlainDirectory({ kind, capture, cgroupMountPath }: Cgroup2Candidate): boolean {
  return kind === 'folder' && capture === undefined && !isCgroup2(cgroupMountPath);
}

/** Whether the tree was made by hand, at least in part. */
export function isHandMade(root: Cgroup2Candidate): boolean {
  if (root.isFake || !isPlainDirectory(root)) return false;
  const begun = handMadeCgroupRoot(root);
  return begun !== undefined && !isCgroup2(begun.nameOf(''));
}

/** Whether the tree's root is an ordinary cgroup, as in a container. Every cgroup but the kernel's own root has cgroup.events. */
export function isNestedRoot(cgroups: FileTree): boolean {
  return cgroups.readFile('cgroup.events').kind === 'read';
}

function isCgroup2(path: string | undefined): boolean {
  try {
    return path !== undefined && statfsSync(path).type === CGROUP2_MAGIC;
  } catch {
    // Removed or inaccessible, so it cannot be verified.
    return false;
  }
}

/** One line of /proc/mounts. */
export interface ProcMountEntry {
  readonly mountPoint: string;
  readonly type: string;
  readonly options: readonly string[];
}

/** Parses /proc/mounts, skipping malformed lines and decoding octal escapes in paths (fstab(5)). */
export function parseMounts(text: string): readonly ProcMountEntry[] {
  const mounts: ProcMountEntry[] = [];
  for (const line of text.split('\n')) {
    const [, mountPoint, type, options] = line.split(' ');
    if (mountPoint !== undefined && type !== undefined && options !== undefined) {
      mounts.push({ mountPoint: unescapeOctal(mountPoint), type, options: options.split(',') });
    }
  }
  return mounts;
}

/**
 * The cgroup2 mount that contains a directory: the one with the longest mount point at or above it. Of two mounts on the same point,
 * the later one wins, since it hides the other. Undefined if there is none.
 */
export function cgroup2MountAt(
  mounts: readonly ProcMountEntry[],
  directory: string,
): ProcMountEntry | undefined {
  let found: ProcMountEntry | undefined;
  for (const mount of mounts) {
    const isAbove = directory === mount.mountPoint || directory.startsWith(`${mount.mountPoint}/`);
    const isNearer = found === undefined || mount.mountPoint.length >= found.mountPoint.length;
    if (mount.type === 'cgroup2' && isAbove && isNearer) {
      found = mount;
    }
  }
  return found;
}

/** Whether the memory controller is bound to the old hierarchy, which makes a hybrid host or a cgroup v1 one. */
export function memoryIsOnV1(mounts: readonly ProcMountEntry[]): boolean {
  return mounts.some((mount) => mount.type === 'cgroup' && mount.options.includes('memory'));
}

function unescapeOctal(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
