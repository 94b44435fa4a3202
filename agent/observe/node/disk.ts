import { statfsSync, statSync } from 'node:fs';
import type { FilesystemStats, NodeFilesystems } from '#agent/model/node.ts';
import type { NodeRoot } from './root.ts';

const KUBELET_DIRECTORY = '/var/lib/kubelet';
/** Where containerd, CRI-O and docker keep images and writable layers. The first that exists is used. */
const RUNTIME_DIRECTORIES = [
  '/var/lib/containerd',
  '/var/lib/containers/storage',
  '/var/lib/docker',
] as const;

/**
 * The filesystems of a root: measured on the host, or taken from a capture's manifest. Other roots have none, since statfs
 * would describe this machine's disk.
 */
export function filesystemsOf(root: NodeRoot): NodeFilesystems {
  if (root.capture !== undefined) return root.capture.filesystems ?? new Map();
  return root.kind === 'host' ? observeHostFilesystems() : new Map();
}

/**
 * statfs of the kubelet's and the runtime's directories. A shared device is measured once, so that the numbers are equal.
 * Missing directories are skipped. The parameters are for tests.
 */
export function observeHostFilesystems(
  kubeletDirectory = KUBELET_DIRECTORY,
  runtimeDirectories: readonly string[] = RUNTIME_DIRECTORIES,
): NodeFilesystems {
  const filesystems = new Map<string, FilesystemStats>();
  const kubeletDevice = deviceOf(kubeletDirectory);
  const nodefs = kubeletDevice === undefined ? undefined : statsOf(kubeletDirectory);
  if (nodefs !== undefined) filesystems.set('nodefs', nodefs);
  for (const directory of runtimeDirectories) {
    const device = deviceOf(directory);
    if (device === undefined) continue;
    const imagefs = nodefs !== undefined && device === kubeletDevice ? nodefs : statsOf(directory);
    if (imagefs !== undefined) filesystems.set('imagefs', imagefs).set('containerfs', imagefs);
    break;
  }
  return filesystems;
}

function statsOf(directory: string): FilesystemStats | undefined {
  try {
    const stats = statfsSync(directory, { bigint: true });
    return {
      capacityBytes: stats.blocks * stats.bsize,
      availableBytes: stats.bavail * stats.bsize,
      inodes: stats.files,
      inodesFree: stats.ffree,
    };
  } catch {
    return undefined;
  }
}

function deviceOf(directory: string): bigint | undefined {
  try {
    return statSync(directory, { bigint: true, throwIfNoEntry: false })?.dev;
  } catch {
    return undefined;
  }
}
