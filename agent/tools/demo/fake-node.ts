import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Lru } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { LRU_FILE } from '#agent/observe/node/lru.ts';
import { FAKE_MARKER, PODS_FILE } from '#agent/observe/node/root.ts';
import { podListText } from '#agent/report/trace/pod-document.ts';
import { makeDirectories } from '#cgroup/disk/directories.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { absoluteAllocatableBytes, reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { withPossibleReservations } from '#config/eviction/capacity.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { cgroupFiles, type FakeCgroup, rootCgroupFiles } from './cgroup-files.ts';
import { fakeCgroups, rootUsage } from './fake-cgroups.ts';
import type { UsageByContainer } from './memory-usage.ts';
import { procFiles } from './proc-files.ts';

/** The inputs from which a fake node is built. */
export interface FakeNodeInputs {
  /** All given pods, with IDs; they are saved for `--pods`. */
  readonly pods: readonly Pod[];
  /** The active pods of the node, which get cgroups. */
  readonly running: readonly Pod[];
  readonly layout: CgroupLayout;
  readonly kubelet: KubeletSettings;
  /** The KubeletConfiguration to copy in. */
  readonly kubeletText: string | undefined;
  readonly usage: UsageByContainer;
  readonly memoryCapacityBytes: bigint;
  readonly kernelRelease: string;
  /** If absent, an existing node keeps its LRU, and a new node does not report one. */
  readonly lru?: Lru;
  /** Whether page cache fills nearly all of the remaining memory. */
  readonly isFull?: boolean;
  /** Whether a leak has pushed out all page cache. */
  readonly isCacheReclaimed?: boolean;
}

/** The path of the fake node's KubeletConfiguration, the same as on a real node. */
export const KUBELET_FILE = 'var/lib/kubelet/config.yaml';

/** Where the cgroup2 mount of a fake node is. */
export const FAKE_CGROUP_MOUNT = 'sys/fs/cgroup';

const MARKER_TEXT =
  'This folder is a fake node, built by nodeqos fake-tree. No process of this machine is in it.\n';
/** Tasks outside pods: kernel threads and system services. */
const OTHER_TASKS = 214;
/** A full node has its capacity divided by this free, which is a little above the watermark at which kswapd stops. */
const FULL_NODE_FREE_DIVISOR = 200n;

export function cgroupsOf(inputs: FakeNodeInputs): readonly FakeCgroup[] {
  const { layout, memoryCapacityBytes } = inputs;
  const { kubelet } = withPossibleReservations(inputs.kubelet, memoryCapacityBytes);
  const allocatable = absoluteAllocatableBytes(memoryCapacityBytes, kubelet);
  return fakeCgroups({
    pods: inputs.running,
    layout,
    usage: inputs.usage,
    isCacheReclaimed: inputs.isCacheReclaimed,
    kubepodsMaxBytes: kubelet.enforceNodeAllocatable.includes('pods') ? allocatable : memoryCapacityBytes,
    reserved: new Map(reservedCgroups(kubelet, layout).map(({ cgroup, bytes }) => [cgroup, bytes])),
    filledToBytes:
      inputs.isFull === true ? memoryCapacityBytes - memoryCapacityBytes / FULL_NODE_FREE_DIVISOR : undefined,
  });
}

/** The contents of every file of a fake node, by path below the node's root. The same inputs always give the same files. */
export function fakeNodeFiles(inputs: FakeNodeInputs): ReadonlyMap<string, string> {
  const { memoryCapacityBytes } = inputs;
  const cgroups = cgroupsOf(inputs);
  const usage = rootUsage(cgroups);
  const tasks = cgroups
    .filter(({ cgroup }) => !cgroup.includes('/'))
    .reduce((sum, one) => sum + one.tasks, 0);
  const files = new Map([
    [FAKE_MARKER, MARKER_TEXT],
    [PODS_FILE, podListText(inputs.pods)],
    [`${FAKE_CGROUP_MOUNT}/${FAKE_MARKER}`, MARKER_TEXT],
  ]);
  if (inputs.kubeletText !== undefined) {
    files.set(KUBELET_FILE, inputs.kubeletText);
  }
  if (inputs.lru !== undefined) files.set(LRU_FILE, inputs.lru === 'classic' ? '0x0000\n' : '0x0007\n');
  addAll(files, FAKE_CGROUP_MOUNT, rootCgroupFiles(usage));
  for (const cgroup of cgroups) {
    addAll(files, `${FAKE_CGROUP_MOUNT}/${cgroup.cgroup}`, cgroupFiles(cgroup));
  }
  addAll(
    files,
    'proc',
    procFiles({
      memoryCapacityBytes,
      kernelRelease: inputs.kernelRelease,
      usage,
      tasks: tasks + OTHER_TASKS,
    }),
  );
  return files;
}

function addAll(files: Map<string, string>, directory: string, added: ReadonlyMap<string, string>): void {
  for (const [name, text] of added) {
    files.set(`${directory}/${name}`, text);
  }
}

/** The state of the directory that a fake node is to be built in. */
export type TargetState = 'free' | 'fake' | 'taken';

/** `free` if the directory is missing or empty, `fake` if it contains a fake node, else `taken`. Throws system errors. */
export function targetState(directory: string): TargetState {
  if (!existsSync(directory)) return 'free';
  const names = readdirSync(directory);
  if (names.includes(FAKE_MARKER)) return 'fake';
  return names.length === 0 ? 'free' : 'taken';
}

/**
 * Writes a fake node. An existing one is updated in place: cgroups keep their inodes and the files that `kept` names, and those
 * of deleted pods are removed. Throws system errors.
 */
export function writeFakeNode(
  directory: string,
  files: ReadonlyMap<string, string>,
  kept: readonly string[],
): void {
  const wanted = new Set([...files.keys()].map((path) => dirname(path)));
  for (const path of wanted) makeDirectories(join(directory, path));
  const tree = diskTree(directory);
  for (const [path, text] of files) {
    if (!existsSync(join(directory, path))) writeFileSync(join(directory, path), text);
    else if (!kept.includes(basename(path)) && textOf(tree, path) !== text)
      replaceFile(directory, path, text);
  }
  removeOthers(directory, FAKE_CGROUP_MOUNT, wanted);
}

/** Replaces the file atomically, so that a running agent never reads half of it. */
export function replaceFile(directory: string, path: string, text: string): void {
  const next = join(directory, `.next-${process.pid}`);
  writeFileSync(next, text);
  renameSync(next, join(directory, path));
}

/** Removes the cgroup atomically, as the kernel does. */
export function removeCgroup(directory: string, path: string): void {
  const removed = join(directory, `.removed-${process.pid}`);
  renameSync(join(directory, path), removed);
  rmSync(removed, { recursive: true });
}

function removeOthers(directory: string, parent: string, wanted: ReadonlySet<string>): void {
  for (const entry of readdirSync(join(directory, parent), { withFileTypes: true })) {
    const path = join(parent, entry.name);
    if (!entry.isDirectory()) continue;
    if (wanted.has(path)) removeOthers(directory, path, wanted);
    else removeCgroup(directory, path);
  }
}
