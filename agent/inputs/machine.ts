import { absoluteAllocatableBytes } from '#cgroup/memory-qos/allocatable.ts';
import {
  chooseDriver,
  type DriverChoice,
  detectDriver,
  findCgroupRoot,
  liveDrivers,
} from '#cgroup/tree/driver.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { CgroupDriver, KubeletSettings } from '#config/kubelet/settings.ts';
import { defined } from '#config/text/defined.ts';
import { type MisplacedPods, misplacedWarnings } from '../decide/node/misplaced-pods.ts';
import type { NodeObject } from '../model/node.ts';
import { type CapturedTexts } from '../observe/captured/captured-inputs.ts';
import { readNodeFile, readNodeText } from '../observe/manifests/node-object.ts';
import {
  DEFAULT_PAGE_SIZE_BYTES,
  hugepagesBytesOf,
  type Machine,
  type MachineObservation,
  observeMachine,
  readMeminfo,
} from '../observe/node/machine.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import { type MachineOverrides } from './params.ts';
import { type InputRoot } from './root.ts';

/** The fetched or named Node, else the captured one. Throws Failure 65, 66 and 77. */
export function nodeObjectOf(
  overrides: MachineOverrides,
  captured: CapturedTexts | undefined,
): NodeObject | undefined {
  if (overrides.nodeText !== undefined) return readNodeText(overrides.nodeText);
  if (overrides.nodeFile !== undefined) return readNodeFile(overrides.nodeFile, overrides.nodeName);
  return captured?.node === undefined ? undefined : { ...readNodeText(captured.node), isCaptured: true };
}

/** The observed machine, with the overrides of the command line, the capture and the Node applied. */
export function machineOf(
  overrides: MachineOverrides,
  root: NodeRoot | undefined,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): MachineObservation {
  const observed: MachineObservation =
    root === undefined ? { pageSizeBytes: DEFAULT_PAGE_SIZE_BYTES, warnings: [] } : observeMachine(root);
  const { memoryCapacityBytes, ...rest } = observed;
  const explicitBytes = explicitCapacityBytes(overrides, nodeObject, captured);
  const capacity = explicitBytes ?? memoryCapacityBytes;
  const nodeHugepagesBytes = nodeObject?.hugepagesCapacityBytes ?? 0n;
  const machine = {
    ...rest,
    ...(explicitBytes === undefined && root !== undefined ? { followsMemTotal: true as const } : {}),
    ...(nodeHugepagesBytes === 0n ? {} : { nodeHugepagesBytes }),
    // A capacity of 0 means unknown.
    ...(capacity === undefined || capacity <= 0n ? {} : { memoryCapacityBytes: capacity }),
    ...(overrides.pageSizeBytes === undefined
      ? {}
      : { pageSizeBytes: overrides.pageSizeBytes, warnings: [] }),
  };
  return { ...machine, ...defined({ hugepagesBytes: hugepagesBytesOf(readMeminfo(root?.files), machine) }) };
}

/**
 * The capacity that is given explicitly rather than detected. The command line overrides the capture; within each,
 * `--memory-capacity` overrides a Node.
 */
function explicitCapacityBytes(
  overrides: MachineOverrides,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): bigint | undefined {
  if (overrides.memoryCapacityBytes !== undefined) return overrides.memoryCapacityBytes;
  const given = overrides.nodeFile === undefined ? undefined : nodeObject?.memoryCapacityBytes;
  return given ?? captured?.memoryCapacityBytes ?? nodeObject?.memoryCapacityBytes;
}

/** How far the kubelet's capacity may be from the container's limit. k3d gives its kubelet a MemTotal that is 2.4% above the limit. */
const NEAR_LIMIT_PERCENT = 3n;

/**
 * Corrects the machine's capacity to the one that its kubelet sees. In k3d and LXC, the kubelet reads the container's limit from
 * an emulated /proc/meminfo, while a pod sees the host's file. The kubelet's capacity is inferred from the memory.max that it
 * gave kubepods.
 */
export function withKubeletsCapacity<Observed extends Machine>(
  machine: Observed,
  {
    root,
    layout,
    kubelet,
  }: {
    readonly root: NodeRoot | undefined;
    readonly layout: CgroupLayout;
    readonly kubelet: KubeletSettings;
  },
): Observed {
  const { memoryCapacityBytes: totalBytes, nesting, followsMemTotal } = machine;
  const limitBytes = nesting?.limitBytes;
  if (followsMemTotal !== true || totalBytes === undefined || limitBytes === undefined) return machine;
  const podsBytes = root && parseCounter(textOf(root.cgroups, `${layout.kubepods}/memory.max`));
  if (podsBytes === undefined) return machine;
  const capacityBytes = podsBytes + totalBytes - absoluteAllocatableBytes(totalBytes, kubelet);
  const isOwn = capacityBytes < totalBytes - BigInt(machine.pageSizeBytes);
  const gapBytes = capacityBytes > limitBytes ? capacityBytes - limitBytes : limitBytes - capacityBytes;
  return isOwn && gapBytes * 100n <= limitBytes * NEAR_LIMIT_PERCENT
    ? { ...machine, memoryCapacityBytes: capacityBytes, followsMemTotal: undefined }
    : machine;
}

/** The cgroup driver to use, and the one that was detected in the tree. */
export function driverOf(
  overrides: MachineOverrides,
  root: InputRoot | undefined,
  kubelet: KubeletSettings,
): DriverChoice & {
  readonly found: ReturnType<typeof detectDriver>;
  readonly misplaced: MisplacedPods | undefined;
} {
  const found = root && detectDriver(root.cgroups, kubelet.cgroupRoot);
  const choice = chooseDriver({
    asked: overrides.cgroupDriver ?? root?.captured?.cgroupDriver,
    found,
    configured: kubelet.cgroupDriver,
    isConfiguredExplicitly: kubelet.isCgroupDriverExplicit,
  });
  const misplaced = misplacedPods(root, kubelet, choice.driver);
  return { ...choice, found, misplaced, warnings: [...choice.warnings, ...misplacedWarnings(misplaced)] };
}

function misplacedPods(
  root: InputRoot | undefined,
  kubelet: KubeletSettings,
  driver: CgroupDriver,
): MisplacedPods | undefined {
  if (kubelet.hasNoPodCgroups === true) return { cause: 'no-pod-cgroups' };
  if (root === undefined) return undefined;
  const { length } = liveDrivers(root.cgroups, kubelet.cgroupRoot);
  if (length > 0) return length > 1 ? { cause: 'both-drivers', driver } : undefined;
  const cgroupRoot = findCgroupRoot(root.cgroups);
  return cgroupRoot === undefined ? undefined : { cause: 'other-root', cgroupRoot };
}

/** Warns of a capacity that was typed without its unit. */
export function smallCapacityWarnings(bytes: bigint | undefined): readonly Warning[] {
  if (bytes === undefined || bytes >= 1n << 20n) return [];
  const message = `--memory-capacity is in bytes, and ${bytes} is less than 1Mi; did you mean ${bytes}${bytes <= 1024n ? 'Gi' : 'Mi'}?`;
  return [warning('capacity-doubtful', message)];
}

/** Warns about a node that does not run Linux, since a cluster may have Windows nodes. */
export function systemWarnings(node: NodeObject | undefined): readonly Warning[] {
  if (node?.operatingSystem === undefined || node.operatingSystem === 'linux') return [];
  const message = `node ${node.name} runs ${node.operatingSystem}, which has no cgroups; this answer holds for Linux only`;
  return [warning('not-linux', message)];
}
