import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDirectories } from '../../cgroup/disk/directories.ts';
import { absoluteAllocatableBytes, reservedCgroups } from '../../cgroup/memory-qos/allocatable.ts';
import type { CgroupLayout } from '../../cgroup/tree/layout.ts';
import type { KubeletSettings } from '../../config/kubelet/settings.ts';
import type { Pod } from '../model/pod.ts';
import { FAKE_MARKER } from '../observe/node/root.ts';
import { podListText } from '../report/trace/pod-document.ts';
import { cgroupFiles, LIMIT_FILES, rootCgroupFiles } from './cgroup-files.ts';
import { fakeCgroups, rootUsage } from './fake-cgroups.ts';
import type { UsageByContainer } from './memory-usage.ts';
import { procFiles } from './proc-files.ts';

/** What a fake node is made from. */
export interface FakeNodeInputs {
  /** All pods that were given, with identities; they are written down for `--pods`. */
  readonly pods: readonly Pod[];
  /** Those of the node that count: they get cgroups. */
  readonly running: readonly Pod[];
  readonly layout: CgroupLayout;
  readonly kubelet: KubeletSettings;
  /** The KubeletConfiguration to copy in. */
  readonly kubeletText: string | undefined;
  readonly usage: UsageByContainer;
  readonly memoryCapacityBytes: bigint;
  readonly kernelRelease: string;
}

/** The pods' file of a fake node. */
export const PODS_FILE = 'pods.json';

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

function addAll(files: Map<string, string>, folder: string, added: ReadonlyMap<string, string>): void {
  for (const [name, text] of added) {
    files.set(`${folder}/${name}`, text);
  }
}

/** What a folder is to a builder of fake nodes. */
export type TargetState = 'free' | 'fake' | 'taken';

/**
 * Whether a fake node may be built in a folder: free if it is absent or empty, fake if it already holds one, taken
 * otherwise. Throws what the system throws.
 */
export function targetState(folder: string): TargetState {
  if (!existsSync(folder)) {
    return 'free';
  }
  const names = readdirSync(folder);
  if (names.includes(FAKE_MARKER)) {
    return 'fake';
  }
  return names.length === 0 ? 'free' : 'taken';
}

/**
 * Writes a fake node's files. In a folder that holds one already the node goes on: cgroups stay the same ones (their
 * folders are not made again, so their inodes stay), what an agent wrote into min, low and high stays, and cgroups of pods
 * that are gone are removed. Throws what the system throws.
 */
export function writeFakeNode(folder: string, files: ReadonlyMap<string, string>, state: TargetState): void {
  const cgroupFolder = join(folder, FAKE_CGROUP_MOUNT);
  const wanted = new Set<string>();
  for (const path of files.keys()) {
    wanted.add(dirname(join(folder, path)));
  }
  if (state === 'fake' && existsSync(cgroupFolder)) {
    removeOthers(cgroupFolder, wanted);
  }
  for (const path of wanted) {
    makeDirectories(path);
  }
  for (const [path, text] of files) {
    const name = join(folder, path);
    if (!(state === 'fake' && isLimit(path) && existsSync(name))) {
      writeFileSync(name, text);
    }
  }
}

function removeOthers(folder: string, wanted: ReadonlySet<string>): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) {
      continue;
    }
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
