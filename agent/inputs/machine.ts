import { chooseDriver, type DriverChoice, detectDriver } from '../../cgroup/tree/layout.ts';
import { type Warning, warning } from '../../cgroup/warning.ts';
import type { KubeletSettings } from '../../config/kubelet/settings.ts';
import type { NodeObject } from '../model/node.ts';
import { type CapturedTexts } from '../observe/captured/captured-inputs.ts';
import { readNodeFile, readNodeText } from '../observe/cluster/node-object.ts';
import { present } from '../observe/files/present.ts';
import {
  DEFAULT_PAGE_SIZE_BYTES,
  hugepagesBytesOf,
  type MachineObservation,
  observeMachine,
  readMeminfo,
} from '../observe/node/machine.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import { type MachineOverrides } from './question.ts';
import { type InputRoot } from './root.ts';

/** The fetched or named Node, else the captured one. Throws Failure 65, 66 and 77. */
export function nodeObjectOf(
  overrides: MachineOverrides,
  captured: CapturedTexts | undefined,
): NodeObject | undefined {
  if (overrides.nodeText !== undefined) return readNodeText(overrides.nodeText);
  if (overrides.nodeFile !== undefined) return readNodeFile(overrides.nodeFile, overrides.nodeName);
  return captured?.node === undefined ? undefined : readNodeText(captured.node);
}

/** The observed machine, with the overrides of the question, the capture and the Node applied. */
export function machineOf(
  overrides: MachineOverrides,
  root: NodeRoot | undefined,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): MachineObservation {
  const observed: MachineObservation =
    root === undefined ? { pageSizeBytes: DEFAULT_PAGE_SIZE_BYTES, warnings: [] } : observeMachine(root);
  const { memoryCapacityBytes, ...rest } = observed;
  const stated = statedCapacityBytes(overrides, nodeObject, captured);
  const capacity = stated ?? memoryCapacityBytes;
  const nodeHugepagesBytes = nodeObject?.hugepagesCapacityBytes ?? 0n;
  const machine = {
    ...rest,
    ...(stated === undefined && root !== undefined ? { followsMemTotal: true as const } : {}),
    ...(nodeHugepagesBytes === 0n ? {} : { nodeHugepagesBytes }),
    // A capacity of 0 means unknown.
    ...(capacity === undefined || capacity <= 0n ? {} : { memoryCapacityBytes: capacity }),
    ...(overrides.pageSizeBytes === undefined
      ? {}
      : { pageSizeBytes: overrides.pageSizeBytes, warnings: [] }),
  };
  return { ...machine, ...present('hugepagesBytes', hugepagesBytesOf(readMeminfo(root?.files), machine)) };
}

/** The question overrides the capture; within each, an explicit capacity overrides a Node. */
function statedCapacityBytes(
  overrides: MachineOverrides,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): bigint | undefined {
  if (overrides.memoryCapacityBytes !== undefined) return overrides.memoryCapacityBytes;
  const given = overrides.nodeFile === undefined ? undefined : nodeObject?.memoryCapacityBytes;
  return given ?? captured?.memoryCapacityBytes ?? nodeObject?.memoryCapacityBytes;
}

/** The cgroup driver to use, and the one that was detected in the tree. */
export function driverOf(
  overrides: MachineOverrides,
  root: InputRoot | undefined,
  kubelet: KubeletSettings,
): DriverChoice & { readonly found: ReturnType<typeof detectDriver> } {
  const found = root && detectDriver(root.cgroups, kubelet.cgroupRoot);
  const choice = chooseDriver({
    asked: overrides.cgroupDriver ?? root?.captured?.cgroupDriver,
    found,
    configured: kubelet.cgroupDriver,
    configuredIsStated: kubelet.cgroupDriverStated,
  });
  return { ...choice, found };
}

/** A cluster may have Windows nodes. */
export function systemWarnings(node: NodeObject | undefined): readonly Warning[] {
  if (node?.operatingSystem === undefined || node.operatingSystem === 'linux') return [];
  const message = `node ${node.name} runs ${node.operatingSystem}, which has no cgroups; this answer holds for Linux only`;
  return [warning('not-linux', message)];
}
