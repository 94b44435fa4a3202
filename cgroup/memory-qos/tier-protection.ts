import { humanLimit } from '#config/numbers/bytes.ts';
import { protectsRequests } from '#config/policy.ts';
import { toKernelLimit } from '../tree/memory-files.ts';
import type { QosInputs, QosPod } from './model.ts';
import { claimedBytes, floored, NO_POLICY, noLow, ONLY_LOW, podClaimant } from './protection.ts';
import { releaseRules } from './releases.ts';
import { keptBurstableSum, safeRootMin } from './safe-plan.ts';
import type { ExplainedLimit } from './throttling.ts';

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
  if (!protectsRequests(inputs.policy)) {
    return { rootMin: NO_POLICY, rootLow: NO_POLICY, burstableLow: NO_POLICY };
  }
  const rules = releaseRules(inputs.policy);
  const pods = all.filter(({ overrides }) => overrides?.protection?.value !== 'none');
  const burstable = floored('Burstable requests', requestsBytes(pods, 'Burstable', inputs), inputs);
  const { layout, node, policy } = inputs;
  // `protection: safe` counts only what pods use of their requests, since memory_recursiveprot gives any surplus to other pods.
  const isSafe = policy.protection === 'safe';
  if (policy.memoryReservationPolicy === 'Soft') {
    // If it is safe, both sums are replaced by values that follow usage (parent-lows.ts).
    const sums = { rootMin: ONLY_LOW, rootLow: allRequests(pods, inputs), burstableLow: burstable };
    return isSafe ? { ...sums, burstableMin: ONLY_LOW } : sums;
  }
  const classes = rules.isTiered ? (['Guaranteed'] as const) : BOTH_CLASSES;
  const rootMin = isSafe ? safeRootMin(pods, classes, inputs) : allRequests(pods, inputs);
  if (!rules.isTiered) {
    const burstableMin = keptBurstableSum(pods, burstable, node.current?.get(layout.burstable)?.min, inputs);
    return { rootMin, rootLow: noLow(inputs), burstableMin, burstableLow: noLow(inputs) };
  }
  const lowOf = (cgroup: string): ExplainedLimit =>
    keptBurstableSum(pods, burstable, node.current?.get(cgroup)?.low, inputs);
  const rootLow = rules.hasRootLow
    ? lowOf(layout.kubepods)
    : { limit: 0n, reason: `${rules.name} gives kubepods no memory.low` };
  return { rootMin, rootLow, burstableLow: lowOf(layout.burstable) };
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
    (sum, pod) => (pod.qosClass === qosClass ? sum + claimedBytes(podClaimant(pod), inputs) : sum),
    0n,
  );
}
