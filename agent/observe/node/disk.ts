import { statfsSync, statSync } from 'node:fs';
import type { FilesystemStats, NodeFilesystems } from '#agent/model/node.ts';
import type { NodeRoot } from './root.ts';

/** In each list, the first that exists is used. A distribution's own comes first, since its host may have Docker as well. */
const KUBELET_DIRECTORIES = [
  '/var/lib/k0s/kubelet',
  '/var/snap/microk8s/common/var/lib/kubelet',
  '/var/lib/kubelet',
] as const;
/** Where the runtimes keep images and writable layers. */
const RUNTIME_DIRECTORIES = [
  '/var/lib/rancher/k3s/agent/containerd',
  '/var/lib/rancher/rke2/agent/containerd',
  '/var/lib/k0s/containerd',
  '/var/snap/microk8s/common/var/lib/containerd',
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
 * `prefix` is for tests.
 */
export function observeHostFilesystems(prefix = ''): NodeFilesystems {
  const firstOf = (directories: readonly string[]): string | undefined =>
    directories.map((one) => `${prefix}${one}`).find((one) => deviceOf(one) !== undefined);
  const [kubelet, runtime] = [firstOf(KUBELET_DIRECTORIES), firstOf(RUNTIME_DIRECTORIES)];
  const filesystems = new Map<string, FilesystemStats>();
  const nodefs = kubelet === undefined ? undefined : statsOf(kubelet);
  if (nodefs !== undefined) filesystems.set('nodefs', nodefs);
  if (runtime === undefined) return filesystems;
  const isShared = kubelet !== undefined && deviceOf(runtime) === deviceOf(kubelet);
  const imagefs = (isShared ? nodefs : undefined) ?? statsOf(runtime);
  return imagefs === undefined
    ? filesystems
    : filesystems.set('imagefs', imagefs).set('containerfs', imagefs);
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
