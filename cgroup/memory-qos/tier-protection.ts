import { humanLimit } from '#config/numbers/bytes.ts';
import { protectsRequests } from '#config/scheme.ts';
import { toKernelLimit } from '../tree/memory-files.ts';
import type { QosInputs, QosPod } from './model.ts';
import { bytesToProtect, floored, NO_POLICY, noLow, ONLY_LOW, podRequestAndLimit } from './protection.ts';
import type { ExplainedLimit } from './throttling.ts';
import { keptBurstableSum, safeRootMin } from './usage-based-min/single-reading-plan.ts';

const BOTH_CLASSES = ['Guaranteed', 'Burstable'] as const;

/** The protection of kubepods and of the Burstable tier. */
export interface TierProtection {
  readonly rootMin: ExplainedLimit;
  readonly rootLow: ExplainedLimit;
  /** If absent, the Burstable tier's memory.min is written only to clear a leftover value. */
  readonly burstableMin?: ExplainedLimit;
  readonly burstableLow: ExplainedLimit;
}

/**
 * The protection of kubepods and the Burstable tier, summed from their pods' requests (kubelet: qos_container_manager_linux.go).
 */
export function tierProtection(all: readonly QosPod[], inputs: QosInputs): TierProtection {
  if (!protectsRequests(inputs.policy.scheme)) {
    return { rootMin: NO_POLICY, rootLow: NO_POLICY, burstableLow: NO_POLICY };
  }
  const pods = all.filter(({ overrides }) => overrides?.protection?.value !== 'none');
  return { ...minSums(pods, inputs), ...lowSums(pods, inputs) };
}

/**
 * The memory.min sums. `protection: safe` counts only the part of their requests that pods use, since memory_recursiveprot gives
 * any surplus to other pods.
 */
function minSums(
  pods: readonly QosPod[],
  inputs: QosInputs,
): Pick<TierProtection, 'rootMin' | 'burstableMin'> {
  const { min, isSafe } = inputs.policy.scheme;
  if (min === 'none') return { rootMin: ONLY_LOW, ...(isSafe && { burstableMin: ONLY_LOW }) };
  const classes = min === 'both' ? BOTH_CLASSES : [min];
  const rootMin = isSafe ? safeRootMin(pods, classes, inputs) : allRequests(pods, inputs);
  if (min !== 'both') return { rootMin };
  return { rootMin, burstableMin: burstableSum(pods, inputs.layout.burstable, 'min', inputs) };
}

/** The memory.low sums. If the scheme has a usage-based memory.low, the planner replaces both (parent-lows.ts). */
function lowSums(
  pods: readonly QosPod[],
  inputs: QosInputs,
): Pick<TierProtection, 'rootLow' | 'burstableLow'> {
  const { low, hasRootLow, name } = inputs.policy.scheme;
  const { kubepods, burstable } = inputs.layout;
  if (low === 'none') return { rootLow: noLow(inputs), burstableLow: noLow(inputs) };
  if (low === 'both')
    return { rootLow: allRequests(pods, inputs), burstableLow: burstableRequests(pods, inputs) };
  return {
    rootLow: hasRootLow
      ? burstableSum(pods, kubepods, 'low', inputs)
      : { limit: 0n, reason: `${name} gives kubepods no memory.low` },
    burstableLow: burstableSum(pods, burstable, 'low', inputs),
  };
}

function burstableSum(
  pods: readonly QosPod[],
  cgroup: string,
  kind: 'min' | 'low',
  inputs: QosInputs,
): ExplainedLimit {
  return keptBurstableSum(
    pods,
    burstableRequests(pods, inputs),
    inputs.node.current?.get(cgroup)?.[kind],
    inputs,
  );
}

function burstableRequests(pods: readonly QosPod[], inputs: QosInputs): ExplainedLimit {
  return floored('Burstable requests', requestsBytes(pods, 'Burstable', inputs), inputs);
}

function allRequests(pods: readonly QosPod[], inputs: QosInputs): ExplainedLimit {
  const guaranteedBytes = requestsBytes(pods, 'Guaranteed', inputs);
  const burstableBytes = requestsBytes(pods, 'Burstable', inputs);
  const limit = toKernelLimit(guaranteedBytes + burstableBytes, inputs.node.pageSizeBytes);
  const reason = `Guaranteed requests ${humanLimit(guaranteedBytes)} + Burstable requests ${humanLimit(burstableBytes)}`;
  return { limit, reason };
}

function requestsBytes(pods: readonly QosPod[], qosClass: QosPod['qosClass'], inputs: QosInputs): bigint {
  return pods.reduce(
    (sum, pod) => (pod.qosClass === qosClass ? sum + bytesToProtect(podRequestAndLimit(pod), inputs) : sum),
    0n,
  );
}
