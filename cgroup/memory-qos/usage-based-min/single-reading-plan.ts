// Plans the memory.min of `protection: safe` from a single reading, as `plan` and `apply` do. One reading cannot tell
// needed page cache from idle, so any value that a running agent could have set is kept.

import { humanLimit, least } from '#config/numbers/bytes.ts';
import { floorToPage, type Limit, toKernelLimit } from '../../tree/memory-files.ts';
import type { QosInputs, QosPod } from '../model.ts';
import {
  containerMin,
  containerRequestAndLimit,
  lowProtection,
  strongestProtectionBytes,
} from '../protection.ts';
import type { ExplainedLimit } from '../throttling.ts';
import { SPARE_BYTES, STEPS, TOLERATED_STEPS } from './track-usage.ts';

/**
 * The memory.min of kubepods: the part of their own memory.min that the pods of these classes use. The current value is kept if it
 * is close enough, or if a running agent maintains it.
 */
export function safeRootMin(
  pods: readonly QosPod[],
  classes: readonly QosPod['qosClass'][],
  inputs: QosInputs,
): ExplainedLimit {
  const { node } = inputs;
  const used = classes.map((name) =>
    usedProtection(
      pods.filter(({ qosClass }) => qosClass === name),
      inputs,
    ),
  );
  const neededBytes = used.reduce((sum, ofClass) => sum + ofClass.neededBytes, 0n);
  const mostBytes = used.reduce((sum, ofClass) => sum + ofClass.mostBytes, 0n);
  const target = floorToPage(neededBytes, node.pageSizeBytes);
  const reason = `${classes.join(' and ')} pods use ${humanLimit(neededBytes)} of their memory.min`;
  const planned = { limit: toKernelLimit(neededBytes, node.pageSizeBytes), reason };
  const allBytes = used.reduce((sum, ofClass) => sum + ofClass.allBytes, 0n);
  const current = node.current?.get(inputs.layout.kubepods)?.min;
  // The agent never writes more than the sum of the requests, so a higher value was not set for these pods.
  const isOurs = typeof current === 'bigint' && current > 0n && current <= allBytes + tolerance(allBytes);
  return keptBetween(planned, current, target, mostBytes, isOurs && node.hasAgent);
}

/** The current value, which a running agent maintains, in place of a planned one. */
export function leftToAgent({ reason }: Pick<ExplainedLimit, 'reason'>, current: Limit): ExplainedLimit {
  return { limit: current, reason: `${reason}; the running agent makes it follow usage` };
}

/**
 * The protection that a parent cgroup needs for its Burstable pods: normally `planned`, the sum of their requests. A lower,
 * usage-based value that an agent may have set is kept.
 */
export function keptBurstableSum(
  all: readonly QosPod[],
  planned: ExplainedLimit,
  current: Limit | undefined,
  inputs: QosInputs,
): ExplainedLimit {
  if (!isLowered(planned, current, inputs)) return planned;
  const pods = all.filter(({ qosClass }) => qosClass === 'Burstable');
  if (!pods.every((pod) => isApplied(pod, inputs))) return planned;
  const { neededBytes, mostBytes } = usedProtection(pods, inputs);
  return keptBetween(planned, current, neededBytes, mostBytes, inputs.node.hasAgent);
}

/** The memory.min of a pod: normally `planned`. A lower value that an agent may have set to exclude idle page cache is kept. */
export function keptPodMin(pod: QosPod, planned: ExplainedLimit, inputs: QosInputs): ExplainedLimit {
  const { min: current, currentBytes } = inputs.node.current?.get(pod.cgroup ?? '') ?? {};
  const { workingSetBytes, overrides } = pod;
  if (workingSetBytes === undefined || currentBytes === undefined) return planned;
  if (!isLowered(planned, current, inputs) || overrides?.protection?.value === 'kubelet') return planned;
  if (!isApplied(pod, inputs)) return planned;
  const plannedBytes = strongestProtectionBytes(pod, inputs);
  const mostBytes = currentBytes + tolerance(plannedBytes);
  return keptBetween(planned, current, least(workingSetBytes, plannedBytes), mostBytes, inputs.node.hasAgent);
}

function isLowered({ limit }: ExplainedLimit, current: Limit | undefined, { policy }: QosInputs): boolean {
  const isBelow = typeof current === 'bigint' && current > 0n && (limit === 'max' || current < limit);
  return policy.scheme.isSafe && isBelow;
}

/** Whether the pod's containers already have their planned protection. If not, the pod is probably new or resized. */
function isApplied(pod: QosPod, inputs: QosInputs): boolean {
  return pod.containers.every((container) => {
    const current = inputs.node.current?.get(container.cgroup ?? '');
    const amounts = containerRequestAndLimit(pod, container);
    return (
      current === undefined ||
      container.cgroup === inputs.node.unwritable ||
      (current.min === containerMin(pod, amounts, inputs).limit &&
        current.low === lowProtection(pod, amounts, inputs).limit)
    );
  });
}

/**
 * Sums up the pods' protection. `allBytes` is all that is planned, `neededBytes` is the part that their working sets use, and
 * `mostBytes` is the highest value that an agent would keep on their parent cgroup at this usage.
 */
function usedProtection(
  pods: readonly QosPod[],
  inputs: QosInputs,
): { readonly neededBytes: bigint; readonly mostBytes: bigint; readonly allBytes: bigint } {
  const { current } = inputs.node;
  let [neededBytes, usedBytes, allBytes] = [0n, 0n, 0n];
  for (const pod of pods) {
    const reading = current?.get(pod.cgroup ?? '');
    const plannedBytes = strongestProtectionBytes(pod, inputs);
    allBytes += plannedBytes;
    // A pod that has no cgroup in the tree yet uses nothing.
    if (current !== undefined && reading === undefined) continue;
    neededBytes += least(pod.workingSetBytes ?? plannedBytes, plannedBytes);
    usedBytes += least(reading?.currentBytes ?? pod.workingSetBytes ?? plannedBytes, plannedBytes);
  }
  const wantedBytes = least(usedBytes + SPARE_BYTES, allBytes);
  return { neededBytes, mostBytes: wantedBytes + tolerance(wantedBytes), allBytes };
}

function keptBetween(
  planned: ExplainedLimit,
  current: Limit | undefined,
  neededBytes: bigint,
  mostBytes: bigint,
  hasAgent = false,
): ExplainedLimit {
  if (hasAgent && current !== undefined) return leftToAgent(planned, current);
  const fits =
    typeof current === 'bigint' && current >= neededBytes - tolerance(neededBytes) && current <= mostBytes;
  return fits
    ? { limit: current, reason: `${planned.reason}; the current value fits the usage and stays` }
    : planned;
}

function tolerance(bytes: bigint): bigint {
  return (bytes * TOLERATED_STEPS) / STEPS;
}
