import { statfsSync, statSync } from 'node:fs';
import type { FilesystemStats, NodeFilesystems } from '#agent/model/node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { KubeletFlags } from '#config/kubelet/flags.ts';
import { embeddedRuntimeRoot } from '#config/kubelet/rancher.ts';
import type { NodeRoot } from './root.ts';

/** Where the kubelet's files may be, and the runtime's images and writable layers. In each list, the first that exists is used. */
interface DiskDirectories {
  readonly kubelet: readonly string[];
  readonly runtime: readonly string[];
}

/** The directories that a node's configuration has moved. */
export interface MovedDirectories {
  readonly kubelet?: string;
  /** The containerd of k3s or RKE2. */
  readonly embedded?: string;
  readonly containerd?: string;
  readonly crio?: string;
}

/** A distribution's own directory comes before the usual one, since its host may have Docker as well. */
function diskDirectories(moved: MovedDirectories = {}): DiskDirectories {
  const absolute = (...paths: readonly (string | undefined)[]): readonly string[] =>
    paths.flatMap((path) => (path?.startsWith('/') === true ? path : []));
  return {
    // In a pod, the kubelet's --root-dir is not visible, and a directory on the same disk is mounted at the default path instead.
    kubelet: absolute(
      moved.kubelet,
      '/var/lib/k0s/kubelet',
      '/var/snap/microk8s/common/var/lib/kubelet',
      '/var/lib/kubelet',
    ),
    runtime: absolute(
      moved.embedded ?? '/var/lib/rancher/k3s/agent/containerd',
      moved.embedded ?? '/var/lib/rancher/rke2/agent/containerd',
      '/var/lib/k0s/containerd',
      '/var/snap/microk8s/common/var/lib/containerd',
      moved.containerd ?? '/var/lib/containerd',
      moved.crio ?? '/var/lib/containers/storage',
      '/var/lib/docker',
    ),
  };
}

/** Finds relocated directories from the kubelet's flags, the path of its drop-ins, and the main files of containerd and CRI-O. */
export function readMovedDirectories(
  files: FileTree,
  flags: KubeletFlags | undefined,
  dropInDir: string | undefined,
): MovedDirectories {
  // Search only the top level, since some of containerd's plugins have a `root` key in their own tables.
  const [topLevel = ''] = textOf(files, 'etc/containerd/config.toml').split(/^[ \t]*\[/m);
  return {
    kubelet: flags?.rootDir,
    embedded: embeddedRuntimeRoot(flags?.configDir ?? dropInDir),
    containerd: tomlString(topLevel, 'root'),
    crio: tomlString(textOf(files, 'etc/containers/storage.conf'), 'graphroot'),
  };
}

function tomlString(text: string, key: string): string | undefined {
  return new RegExp(`^[ \\t]*${key}[ \\t]*=[ \\t]*["']([^"'\\n]+)["']`, 'm').exec(text)?.[1];
}

/**
 * The filesystems of a root: measured on the host, or taken from a capture's manifest. Other roots have none, since statfs
 * would describe this machine's disk.
 */
export function filesystemsOf(root: NodeRoot, moved: MovedDirectories | undefined): NodeFilesystems {
  if (root.capture !== undefined) return root.capture.filesystems ?? new Map();
  return root.kind === 'host' ? observeHostFilesystems(moved) : new Map();
}

/**
 * statfs of the kubelet's and the runtime's directories. A shared device is measured once, so that the numbers are equal.
 * `prefix` is for tests.
 */
export function observeHostFilesystems(moved: MovedDirectories | undefined, prefix = ''): NodeFilesystems {
  const places = diskDirectories(moved);
  const firstOf = (directories: readonly string[]): string | undefined =>
    directories.map((one) => `${prefix}${one}`).find((one) => deviceOf(one) !== undefined);
  const [kubelet, runtime] = [firstOf(places.kubelet), firstOf(places.runtime)];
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
