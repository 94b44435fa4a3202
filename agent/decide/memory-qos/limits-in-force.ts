// Finds the memory limits that the kernel enforces now, from which memory.high is computed. A memory.high computed from a lower
// limit, as during a resize, would throttle a container far below what it may use, and may already be using.

import { isStopped, type Pod, type ResourceRequirements, type StatusRequests } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import type { QosContainer, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { containerHigh, podHigh } from '#cgroup/memory-qos/throttling-overrides.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import type { PlannedSize } from '#cgroup/write/resizes.ts';
import { isPositive, type Quantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { defined } from '#config/text/defined.ts';
import { limitsWithoutDraClaims, podLevelWithStatus } from '../pods/allocated.ts';
import { podName } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { memoryLimitBytes, podMemoryLimitBytes } from '../pods/resources.ts';
import { withLeftoversSharingLimit } from './shared-limit.ts';

/** A status may report a limit as the kernel does, in whole pages of up to this size. */
const LARGEST_PAGE_BYTES = 65_536n;
/** memory.max is well above a limit if it exceeds it by more than a tenth. */
const WELL_ABOVE_DIVISOR = 10n;

/** A pod with the limits that are in force, and a warning for each that differs from its spec. */
export interface InForce<T> {
  readonly pod: T;
  readonly warnings: readonly Warning[];
}

/**
 * Returns the pod with the memory limits that its status reports. A granted resize changes those only once it has been carried out.
 */
export function withStatusLimits(pod: Pod): InForce<Pod> {
  const warnings: Warning[] = [];
  const inForce = <T extends ResourceRequirements & StatusRequests>(
    part: T,
    whose: string,
    isRunning: boolean,
  ): T => {
    const [asked, reported] = [memoryLimit(part.limits), memoryLimit(limitsWithoutDraClaims(part))];
    const isKnown = reported !== undefined || (isRunning && saysNoLimit(pod, part));
    // Keep a spec without a limit as it is. A resize never removes a limit, and the status may show an inherited pod-level limit.
    if (asked === undefined || !isKnown || isSameLimit(asked, reported)) return part;
    const message = `pod ${podName(pod)}: the resize of ${whose} is not carried out, so the plan uses the memory limit in force (${limitText(reported)}) and not the new one (${limitText(asked)})`;
    warnings.push(podWarning('resize-in-progress', podName(pod), message));
    const limits = new Map(part.limits);
    if (reported === undefined) limits.delete('memory');
    else limits.set('memory', reported);
    return { ...part, limits };
  };
  // Keep the spec's limit for a stopped container, because it restarts with the new limit.
  const containers = pod.containers.map((one) =>
    isStopped(one) ? one : inForce(one, `container ${one.name}`, one.containerId !== undefined),
  );
  const declared = podLevelWithStatus(pod);
  const podLevel = declared && inForce(declared, 'the pod', false);
  return {
    pod: warnings.length === 0 ? pod : { ...pod, containers, ...defined({ podLevel }) },
    warnings,
  };
}

/** Whether a status without a memory limit means that there is none, and not that the kubelet reports no resources. */
function saysNoLimit(pod: Pod, { actualRequests, actualLimits }: StatusRequests): boolean {
  const isReported = (actualRequests ?? actualLimits) !== undefined || pod.isResizeInProgress === true;
  return isReported && qosClassInForce(pod) !== 'Guaranteed';
}

function memoryLimit(limits: StatusRequests['actualLimits']): Quantity | undefined {
  const limit = limits?.get('memory');
  return limit !== undefined && isPositive(limit) ? limit : undefined;
}

function isSameLimit(asked: Quantity, reported: Quantity | undefined): boolean {
  if (reported === undefined) return false;
  const lostBytes = quantityToInteger(asked) - quantityToInteger(reported);
  return lostBytes >= 0n && lostBytes < LARGEST_PAGE_BYTES;
}

function limitText(limit: Quantity | undefined): string {
  return limit === undefined ? 'none' : humanBytes(quantityToInteger(limit));
}

export interface CgroupLimitInputs {
  readonly inputs: QosInputs;
  readonly tree: Pick<FileTree, 'readFile'>;
}

/**
 * Replaces a throttled cgroup's limit with its memory.max if that is well above it, because another program has raised it or the
 * pod list is stale. `max` counts only during a resize, when a kubelet may report a first limit before it has set it. Also adds
 * the huge pages that the pod is charged for, the part of its request that the runtime does not show, and whether it holds memory
 * outside its containers. Returns the same object if nothing changes.
 */
export function withCgroupLimits(listed: QosPod, { inputs, tree }: CgroupLimitInputs): InForce<QosPod> {
  const pod = withLeftoversSharingLimit(withHugePages(withWholeRequest(listed, tree), tree), inputs, tree);
  const warnings: Warning[] = [];
  const inForce = <T extends QosPod | QosContainer>(part: T, whose: string): T => {
    const { cgroup, limitBytes } = part;
    if (cgroup === null || limitBytes === null) return part;
    const max = parseLimit(textOf(tree, `${cgroup}/memory.max`));
    if (max === undefined) return part;
    if (max === 'max' ? pod.isResizing !== true : max <= limitBytes + limitBytes / WELL_ABOVE_DIVISOR)
      return part;
    const message = `pod ${podName(pod)}: memory.max of ${whose} is ${max === 'max' ? max : humanBytes(max)}, well above its limit of ${humanBytes(limitBytes)}, so memory.high follows memory.max; check that the list of pods is current, and what else sets that limit`;
    warnings.push({ code: 'limit-not-in-force', message, cgroup, pod: podName(pod) });
    return { ...part, limitBytes: max === 'max' ? null : max };
  };
  const containers = pod.containers.map((one) =>
    containerHigh(pod, one, inputs).limit === 'max' ? one : inForce(one, `container ${one.name}`),
  );
  const whole = podHigh(pod, inputs).limit === 'max' ? pod : inForce(pod, 'the pod');
  return { pod: warnings.length === 0 ? pod : { ...whole, containers }, warnings };
}

/**
 * Takes a partly known request from the pod's memory.max. The kubelet sets that file of a Guaranteed pod to its whole request,
 * which includes its overhead and any container that is between two restarts. If the file cannot be read, the request counts as
 * unknown, since the running containers alone would lower the pod's protection.
 */
function withWholeRequest(pod: QosPod, tree: CgroupLimitInputs['tree']): QosPod {
  if (pod.hasPartialRequest !== true || pod.cgroup === null) return pod;
  const read = tree.readFile(`${pod.cgroup}/memory.max`);
  // A pod without a cgroup has no protection to lose.
  if (read.kind === 'missing') return pod;
  const max = read.kind === 'read' ? parseLimit(read.text) : undefined;
  if (typeof max !== 'bigint') return { ...pod, hasUnknownRequests: true };
  return max > pod.requestBytes ? { ...pod, requestBytes: max, limitBytes: max } : pod;
}

function withHugePages(pod: QosPod, tree: CgroupLimitInputs['tree']): QosPod {
  if (pod.hasHugePages !== true) return pod;
  const charged = <T extends QosPod | QosContainer>(part: T): T => {
    const stat = part.cgroup === null ? undefined : readMemoryStat(tree, part.cgroup);
    return { ...part, hugetlbBytes: stat?.bytes('hugetlb') };
  };
  return { ...charged(pod), containers: pod.containers.map(charged) };
}

/** The size of each cgroup that has a limit. `planned` is `granted` with the limits in force. */
export function plannedSizes(granted: Pod, planned: QosPod): readonly (readonly [string, PlannedSize])[] {
  const sizeOf = ({ cgroup, limitBytes }: QosPod | QosContainer, askedBytes: bigint | null) => {
    if (cgroup === null || limitBytes === null) return [];
    const isRaisePending = askedBytes !== null && askedBytes - limitBytes >= LARGEST_PAGE_BYTES;
    return [[cgroup, { limitBytes, isRaisePending }] as const];
  };
  const asked = new Map(granted.containers.map((one) => [one.name, memoryLimitBytes(one)]));
  return [
    ...sizeOf(planned, podMemoryLimitBytes(granted)),
    ...planned.containers.flatMap((one) => sizeOf(one, asked.get(one.name) ?? null)),
  ];
}
