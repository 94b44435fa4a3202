import { readlinkSync, statSync } from 'node:fs';
import { directoriesIn, type FileTree } from '#cgroup/tree/file-tree.ts';

/** The cgroup namespace that the kernel starts with: PROC_CGROUP_INIT_INO of linux/proc_ns.h. */
const INITIAL_NAMESPACE = 'cgroup:[4026531835]';

/** Where a process sees its own cgroups. */
export interface OwnCgroupPaths {
  readonly namespaceLink: string;
  /** The path at which the container runtime mounts the root of the process's cgroup namespace. */
  readonly mountPoint: string;
}

const OWN_CGROUP_PATHS: OwnCgroupPaths = {
  namespaceLink: '/proc/self/ns/cgroup',
  mountPoint: '/sys/fs/cgroup',
};

/**
 * The root of this process's cgroup namespace, as a path in a mount of the whole hierarchy; undefined in the initial
 * namespace or if the mount does not contain it. With `nsdelegate`, its limits cannot be written from inside the namespace,
 * regardless of capabilities (cgroup-v2, "Delegation Containment").
 */
export function ownNamespaceRoot(
  cgroups: FileTree,
  cgroupMountPath: string,
  view: OwnCgroupPaths = OWN_CGROUP_PATHS,
): string | undefined {
  try {
    if (readlinkSync(view.namespaceLink) === INITIAL_NAMESPACE) return undefined;
    const own = statSync(view.mountPoint, { bigint: true });
    const all = statSync(cgroupMountPath, { bigint: true });
    return own.dev === all.dev && own.ino !== all.ino ? pathOf(own.ino, cgroups, '') : undefined;
  } catch {
    // No /proc or no cgroup mount of its own: no restriction is known.
    return undefined;
  }
}

function pathOf(inode: bigint, cgroups: FileTree, above: string): string | undefined {
  for (const name of directoriesIn(cgroups, above)) {
    const cgroup = above === '' ? name : `${above}/${name}`;
    const found = cgroups.inodeOf(cgroup) === inode ? cgroup : pathOf(inode, cgroups, cgroup);
    if (found !== undefined) return found;
  }
  return undefined;
}
