import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Pod } from '#agent/model/pod.ts';
import { FAKE_MARKER, PODS_FILE } from '#agent/observe/node/root.ts';
import { podListText } from '#agent/report/trace/pod-document.ts';
import { makeDirectories } from '#cgroup/disk/directories.ts';
import { absoluteAllocatableBytes, reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { cgroupFiles, LIMIT_FILES, rootCgroupFiles } from './cgroup-files.ts';
import { fakeCgroups, rootUsage } from './fake-cgroups.ts';
import type { UsageByContainer } from './memory-usage.ts';
import { procFiles } from './proc-files.ts';

/** What a fake node is made from. */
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
}

/** Where its KubeletConfiguration is, as on any node. */
export const KUBELET_FILE = 'var/lib/kubelet/config.yaml';

/** Where the cgroup2 mount of a fake node is. */
export const FAKE_CGROUP_MOUNT = 'sys/fs/cgroup';

const MARKER_TEXT =
  'This folder is a fake node, built by nodeqos fake-tree. No process of this machine is in it.\n';
/** Tasks of a machine beside those in pods: the kernel's own threads, and services'. */
const OTHER_TASKS = 214;

/** Every file of a fake node by its path below the node's root. Same inputs, same files. */
export function fakeNodeFiles(inputs: FakeNodeInputs): ReadonlyMap<string, string> {
  const { kubelet, layout, memoryCapacityBytes } = inputs;
  const allocatable = absoluteAllocatableBytes(memoryCapacityBytes, kubelet);
  const cgroups = fakeCgroups({
    pods: inputs.running,
    layout,
    usage: inputs.usage,
    kubepodsMaxBytes: kubelet.enforceNodeAllocatable.includes('pods') ? allocatable : memoryCapacityBytes,
    reserved: new Map(reservedCgroups(kubelet, layout).map(({ cgroup, bytes }) => [cgroup, bytes])),
  });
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
 * Writes a fake node. An existing one is updated in place: cgroups keep their inodes and their min, low and high values,
 * and those of deleted pods are removed. Throws system errors.
 */
export function writeFakeNode(
  directory: string,
  files: ReadonlyMap<string, string>,
  state: TargetState,
): void {
  const mount = join(directory, FAKE_CGROUP_MOUNT);
  const wanted = new Set<string>();
  for (const path of files.keys()) {
    wanted.add(dirname(join(directory, path)));
  }
  if (state === 'fake' && existsSync(mount)) {
    removeOthers(mount, wanted);
  }
  for (const path of wanted) {
    makeDirectories(path);
  }
  for (const [path, text] of files) {
    const name = join(directory, path);
    if (!(state === 'fake' && isLimit(path) && existsSync(name))) {
      writeFileSync(name, text);
    }
  }
}

function removeOthers(directory: string, wanted: ReadonlySet<string>): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (!entry.isDirectory()) continue;
    if (wanted.has(path)) {
      removeOthers(path, wanted);
    } else {
      rmSync(path, { recursive: true });
    }
  }
}

function isLimit(path: string): boolean {
  return LIMIT_FILES.some((file) => path.endsWith(`/${file}`));
}
