// `protection: safe` from one reading. Without a history a plan cannot tell needed page cache from idle, so it leaves a value
// alone that a running agent may have arrived at (followed.ts).
import { humanLimit, least } from '../../config/numbers/bytes.ts';
import { floorToPage, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import { SPARE_BYTES, STEPS, TOLERATED_STEPS } from './followed.ts';
import type { DesiredValue, QosInputs, QosPod } from './model.ts';
import { containerClaimant, lowProtection, minProtection, plannedProtection } from './protection.ts';
import type { ExplainedLimit } from './throttling.ts';

/**
 * The protection of a parent for the pods of these classes. An unknown working set counts in full, so an unmeasured pod loses
 * no protection.
 */
export function safeSum(
  pods: readonly QosPod[],
  classes: readonly QosPod['qosClass'][],
  { cgroup, kind }: { readonly cgroup: string; readonly kind: 'min' | 'low' },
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
  const reason = `${classes.join(' and ')} pods use ${humanLimit(neededBytes)} of their memory.${kind}`;
  const planned = { limit: toKernelLimit(neededBytes, node.pageSizeBytes), reason };
  const allBytes = used.reduce((sum, ofClass) => sum + ofClass.allBytes, 0n);
  const current = node.current?.get(cgroup)?.[kind];
  // A higher value is that of another layout.
  const isOurs = typeof current === 'bigint' && current > 0n && current <= allBytes + tolerance(allBytes);
  return keptBetween(planned, current, target, mostBytes, isOurs && node.hasAgent);
}

/** The sum of the Burstable requests, or the lower value in the file if that covers what they use. */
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

/** The protection of a pod, or the lower value in the file if that leaves out only inactive page cache. */
export function keptPodValue(
  pod: QosPod,
  kind: 'min' | 'low',
  planned: ExplainedLimit,
  inputs: QosInputs,
): ExplainedLimit {
  const { [kind]: current, currentBytes } = inputs.node.current?.get(pod.cgroup ?? '') ?? {};
  const { workingSetBytes, overrides } = pod;
  if (workingSetBytes === undefined || currentBytes === undefined) return planned;
  if (kind === 'low' && inputs.policy.memoryReservationPolicy !== 'Soft') return planned;
  if (!isLowered(planned, current, inputs) || overrides?.protection?.value === 'kubelet') return planned;
  if (!isApplied(pod, inputs)) return planned;
  const { minBytes, lowBytes } = plannedProtection(pod, inputs);
  const plannedBytes = minBytes + lowBytes;
  const mostBytes = currentBytes + tolerance(plannedBytes);
  return keptBetween(planned, current, least(workingSetBytes, plannedBytes), mostBytes, inputs.node.hasAgent);
}

/** A memory.min of 0, or what the running agent has lent. */
export function keptLoan(value: DesiredValue, { node }: QosInputs): DesiredValue {
  const { cgroup, file } = value;
  const isLendable = file === 'memory.min' && !node.reserved.some((one) => one.cgroup === cgroup);
  const current = isLendable ? (node.current?.get(cgroup ?? '')?.min ?? 0n) : 0n;
  return current === 0n
    ? value
    : { ...value, desired: current, reason: 'lent by the running agent', loan: 'lent' };
}

function isLowered({ limit }: ExplainedLimit, current: Limit | undefined, { policy }: QosInputs): boolean {
  const isBelow = typeof current === 'bigint' && current > 0n && (limit === 'max' || current < limit);
  return policy.protection === 'safe' && isBelow;
}

/** Whether the pod's containers have their protection. If not, it is new or resized, and a value above it is merely old. */
function isApplied(pod: QosPod, inputs: QosInputs): boolean {
  return pod.containers.every((container) => {
    const current = inputs.node.current?.get(container.cgroup ?? '');
    const claimant = containerClaimant(pod, container);
    return (
      current === undefined ||
      container.cgroup === inputs.node.unwritable ||
      ((inputs.node.hasLoans === true || current.min === minProtection(pod, claimant, inputs).limit) &&
        current.low === lowProtection(pod, claimant, inputs).limit)
    );
  });
}

/** How much of their protection these pods use by their working sets, and the most that an agent would give them. */
function usedProtection(
  pods: readonly QosPod[],
  inputs: QosInputs,
): { readonly neededBytes: bigint; readonly mostBytes: bigint; readonly allBytes: bigint } {
  const { current } = inputs.node;
  let [neededBytes, heldBytes, allBytes] = [0n, 0n, 0n];
  for (const pod of pods) {
    const reading = current?.get(pod.cgroup ?? '');
    const { minBytes, lowBytes } = plannedProtection(pod, inputs);
    const plannedBytes = minBytes + lowBytes;
    allBytes += plannedBytes;
    // A pod that has no cgroup in the tree yet uses nothing.
    if (current !== undefined && reading === undefined) continue;
    neededBytes += least(pod.workingSetBytes ?? plannedBytes, plannedBytes);
    heldBytes += least(reading?.currentBytes ?? pod.workingSetBytes ?? plannedBytes, plannedBytes);
  }
  const wantedBytes = least(heldBytes + SPARE_BYTES, allBytes);
  return { neededBytes, mostBytes: wantedBytes + tolerance(wantedBytes), allBytes };
}

function keptBetween(
  planned: ExplainedLimit,
  current: Limit | undefined,
  neededBytes: bigint,
  mostBytes: bigint,
  hasAgent = false,
): ExplainedLimit {
  if (hasAgent && current !== undefined)
    return { limit: current, reason: `${planned.reason}; the running agent makes it follow usage` };
  const fits =
    typeof current === 'bigint' && current >= neededBytes - tolerance(neededBytes) && current <= mostBytes;
  return fits
    ? { limit: current, reason: `${planned.reason}; the current value fits the usage and stays` }
    : planned;
}

function tolerance(bytes: bigint): bigint {
  return (bytes * TOLERATED_STEPS) / STEPS;
}
