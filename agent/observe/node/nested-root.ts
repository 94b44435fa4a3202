// A node that is itself a container (kind, minikube, k3d, LXC). The root of its cgroups is an ordinary cgroup of the host, and
// most of /proc describes that host.

import type { Nesting } from '#agent/model/node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import type { ProcMountEntry } from './cgroup2.ts';

/**
 * Describes a node that is a container; undefined otherwise. The kernel's own root cgroup is recognised by its lack of memory.current.
 */
export function observeNesting(cgroups: FileTree, mounts: readonly ProcMountEntry[]): Nesting | undefined {
  if (counterIn(cgroups, 'memory.current') === undefined) return undefined;
  return {
    limitBytes: rootLimitBytes(cgroups),
    isProtected: ['memory.min', 'memory.low'].some((file) => counterIn(cgroups, file) !== 0n),
    hasOwnMeminfo: mounts.some(({ mountPoint }) => mountPoint === '/proc/meminfo'),
  };
}

/** The container's limit; undefined if it has none. At its memory.high all of its processes stall, so that counts too. */
export function rootLimitBytes(cgroups: FileTree): bigint | undefined {
  const [first, ...others] = ['memory.max', 'memory.high'].flatMap((file) => counterIn(cgroups, file) ?? []);
  return first === undefined ? undefined : least(first, ...others);
}

/** The part of the host's free swap that the container may still use; undefined if it may have none at all. */
export function swapFreeWithin(cgroups: FileTree, freeBytes: bigint): bigint | undefined {
  const mostBytes = counterIn(cgroups, 'memory.swap.max');
  if (mostBytes === undefined) return freeBytes;
  const leftBytes = mostBytes - (counterIn(cgroups, 'memory.swap.current') ?? 0n);
  return mostBytes === 0n ? undefined : least(freeBytes, greatest(leftBytes, 0n));
}

/** Undefined if the file is unreadable or contains `max`. */
function counterIn(cgroups: FileTree, file: string): bigint | undefined {
  return parseCounter(textOf(cgroups, file));
}
