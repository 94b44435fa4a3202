import {
  type CgroupLayout,
  cgroupLayout,
  chooseDriver,
  type DriverChoice,
  detectDriver,
} from '../../cgroup/tree/layout.ts';
import type { Warning } from '../../cgroup/warning.ts';
import type { KubeletSettings } from '../../config/kubelet/settings.ts';
import { parseQuantity, quantityToInteger } from '../../config/numbers/quantity.ts';
import { type MemoryQosPolicy, memoryQosPolicy } from '../../config/policy.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import { type CapturedTexts, capturedTexts } from '../observe/captured/captured-inputs.ts';
import { readNodeFile, readNodeText } from '../observe/cluster/node-object.ts';
import { present } from '../observe/files/present.ts';
import {
  DEFAULT_PAGE_SIZE_BYTES,
  type Machine,
  type MachineObservation,
  observeMachine,
  readHugepagesBytes,
} from '../observe/node/machine.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import {
  type Configuration,
  type ConfigurationArguments,
  type WhatIfArguments,
  whatIfOf,
} from './configuration.ts';
import type { PodOrigin } from './pod-files.ts';

/** What the command line says of the machine. */
export interface MachineArguments {
  readonly node?: string | undefined;
  readonly memoryCapacity?: string | undefined;
  readonly pageSize?: string | undefined;
}

/** The Node of the command line, else the captured one. Throws Failure 65, 66 and 77. */
export function nodeObjectOf(
  args: MachineArguments,
  captured: CapturedTexts | undefined,
): NodeObject | undefined {
  if (args.node !== undefined) return readNodeFile(args.node);
  return captured?.node === undefined ? undefined : readNodeText(captured.node);
}

/** The machine as it is seen, with what the command line, a capture's command line or a Node say instead. Throws Failure 64. */
export function machineOf(
  args: MachineArguments,
  root: NodeRoot | undefined,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): MachineObservation {
  const seen: MachineObservation =
    root === undefined ? { pageSizeBytes: DEFAULT_PAGE_SIZE_BYTES, warnings: [] } : observeMachine(root);
  const { memoryCapacityBytes, ...rest } = seen;
  const capacity = statedCapacityBytes(args, nodeObject, captured) ?? memoryCapacityBytes;
  const nodeHugepagesBytes = nodeObject?.hugepagesCapacityBytes ?? 0n;
  const machine = {
    ...rest,
    ...(nodeHugepagesBytes === 0n ? {} : { nodeHugepagesBytes }),
    // No machine has 0 bytes: a file that says so does not know.
    ...(capacity === undefined || capacity <= 0n ? {} : { memoryCapacityBytes: capacity }),
    ...statedPageSize(args),
  };
  return { ...machine, ...present('hugepagesBytes', readHugepagesBytes(root?.files, machine)) };
}

/** What is given now wins over what a capture was given; in each, a capacity wins over a Node. */
function statedCapacityBytes(
  args: MachineArguments,
  nodeObject: NodeObject | undefined,
  captured: CapturedTexts | undefined,
): bigint | undefined {
  if (args.memoryCapacity !== undefined) return capacityOf(args.memoryCapacity);
  const given = args.node === undefined ? undefined : nodeObject?.memoryCapacityBytes;
  return given ?? captured?.memoryCapacityBytes ?? nodeObject?.memoryCapacityBytes;
}

/** `--memory-capacity` in bytes. Throws Failure 64. */
export function capacityOf(text: string): bigint {
  const quantity = parseQuantity(text);
  if (!quantity.ok) throw new Failure(EXIT.usage, `--memory-capacity ${text}: ${quantity.message}`);
  const bytes = quantityToInteger(quantity.value);
  if (bytes <= 0n)
    throw new Failure(EXIT.usage, `--memory-capacity ${text}: a capacity is above 0, such as 16Gi`);
  return bytes;
}

function statedPageSize({ pageSize }: MachineArguments): Partial<MachineObservation> {
  return pageSize === undefined ? {} : { pageSizeBytes: pageSizeOf(pageSize), warnings: [] };
}

function pageSizeOf(text: string): number {
  const bytes = /^[0-9]{1,9}$/.test(text) ? Number(text) : 0;
  const isPowerOfTwo = bytes > 0 && (bytes & (bytes - 1)) === 0;
  if (isPowerOfTwo && bytes >= 1024) return bytes;
  throw new Failure(
    EXIT.usage,
    `--page-size ${text}: give a power of two in bytes, such as 4096, 16384 or 65536`,
  );
}

/** What the commands about a node take from the command line. */
export interface InputArguments extends ConfigurationArguments, MachineArguments, WhatIfArguments {
  readonly root: string;
  readonly cgroupRoot?: string | undefined;
  readonly pods?: string | undefined;
  readonly nodeName?: string | undefined;
  readonly cgroupDriver: 'systemd' | 'cgroupfs' | 'auto';
  readonly offline: boolean;
  /** Of the commands that look at usage. */
  readonly stats?: string | undefined;
}

/** What the configurations and the machine say, before anybody asks for pods. */
export interface NodeSetup extends Configuration {
  readonly policy: MemoryQosPolicy;
  readonly nodeObject: NodeObject | undefined;
  readonly machine: Machine;
  readonly layout: CgroupLayout;
  /** Where this setup has its pods from. */
  readonly places: PodOrigin;
  readonly machineWarnings: readonly Warning[];
  readonly driverWarnings: readonly Warning[];
}

/** Looks at the machine of an opened root, under configurations that were read. Throws Failure. */
export function loadSetup(
  args: InputArguments,
  root: NodeRoot | undefined,
  configuration: Configuration,
): NodeSetup {
  const { kubelet, nodeqos, files } = configuration;
  const captured = root && capturedTexts(root);
  const nodeObject = nodeObjectOf(args, captured);
  const machine = machineOf(args, root, nodeObject, captured);
  const driver = driverOf(args, root, kubelet, captured);
  return {
    kubelet,
    nodeqos,
    files,
    policy: memoryQosPolicy(kubelet, nodeqos, whatIfOf(args)),
    nodeObject,
    machine:
      kubelet.hugepageGateStatedFalse === true ? { ...machine, hugepagesCountAsAvailable: true } : machine,
    layout: cgroupLayout(driver.driver, kubelet.cgroupRoot),
    places: {
      named: args.pods,
      root,
      captured,
      nodeName: args.nodeName ?? nodeObject?.name ?? captured?.nodeName,
    },
    machineWarnings: machine.warnings,
    driverWarnings: driver.warnings,
  };
}

function driverOf(
  args: InputArguments,
  root: NodeRoot | undefined,
  kubelet: KubeletSettings,
  captured: CapturedTexts | undefined,
): DriverChoice {
  return chooseDriver({
    asked: args.cgroupDriver === 'auto' ? captured?.cgroupDriver : args.cgroupDriver,
    found: root && detectDriver(root.cgroups, kubelet.cgroupRoot),
    configured: kubelet.cgroupDriver,
    configuredIsStated: kubelet.cgroupDriverStated,
  });
}
