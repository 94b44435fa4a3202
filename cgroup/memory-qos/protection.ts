import { protectsRequests } from '../../config/policy.ts';
import { floorToPage, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import type { QosInputs, QosPod } from './model.ts';
import { type ReleaseRules, releaseRules } from './releases.ts';
import type { ExplainedLimit } from './throttling.ts';

const NO_POLICY: ExplainedLimit = { limit: 0n, reason: '0: memoryReservationPolicy is None' };
const NO_REQUEST: ExplainedLimit = { limit: 0n, reason: '0: no memory request' };
const BEST_EFFORT: ExplainedLimit = { limit: 0n, reason: '0: a BestEffort pod is not protected' };
const LOW_OF_GUARANTEED: ExplainedLimit = {
  limit: 0n,
  reason: '0: a Guaranteed pod is protected by memory.min',
};
const MIN_OF_BURSTABLE: ExplainedLimit = {
  limit: 0n,
  reason: '0: a Burstable pod is protected by memory.low',
};
/** Under `safe`, root protection follows working sets, which fluctuate constantly; changes within 5% are ignored. */
const ROOT_TOLERANCE_DIVISOR = 20n;

/** The request and limit of a pod or container. */
export interface Claimant {
  /** The label used in the reason. */
  readonly what: 'request' | 'pod request';
  readonly requestBytes: bigint;
  /** The base of the `safe` headroom; null without a limit. */
  readonly limitBytes: bigint | null;
}

/**
 * memory.min of a pod or container: the request of a Guaranteed one, and before 1.36 of a Burstable one too (KEP-2570).
 * With `protection: safe` at most the limit less the headroom, since min equal to max leaves page cache no room and ends in
 * OOM kills.
 */
export function minProtection(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit {
  const without = unprotected(pod, claimant, inputs);
  if (without !== undefined) {
    return without;
  }
  if (pod.qosClass !== 'Guaranteed' && releaseRules(inputs.policy).isTiered) {
    return pod.qosClass === 'Burstable' ? MIN_OF_BURSTABLE : BEST_EFFORT;
  }
  const override = pod.overrides?.protection;
  const value = hardProtection(claimant, (override?.value ?? inputs.policy.protection) === 'safe', inputs);
  return override === undefined
    ? value
    : { ...value, reason: `${value.reason}; ${override.source} says ${override.value}` };
}

function hardProtection(
  { requestBytes, limitBytes, what }: Claimant,
  isSafe: boolean,
  inputs: QosInputs,
): ExplainedLimit {
  if (!isSafe || limitBytes === null) {
    return floored(what, requestBytes, inputs);
  }
  const { headroom } = inputs.policy;
  const spared = BigInt(Math.floor(Number(limitBytes) * (1 - headroom)));
  const bytes = spared < requestBytes ? spared : requestBytes;
  const limit = toKernelLimit(bytes, inputs.node.pageSizeBytes);
  const formula = `floor_page(min(${what} ${requestBytes}, limit ${limitBytes} x (1 - ${headroom})))`;
  return { limit, reason: `${formula} = ${limit}` };
}

/** memory.low of a pod or container: the request of a Burstable one under TieredReservation (KEP-2570). */
export function lowProtection(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit {
  const without = unprotected(pod, claimant, inputs);
  if (without !== undefined) {
    return without;
  }
  const rules = releaseRules(inputs.policy);
  if (!rules.isTiered) {
    return noLow(rules);
  }
  return pod.qosClass === 'Guaranteed'
    ? LOW_OF_GUARANTEED
    : floored(claimant.what, claimant.requestBytes, inputs);
}

function noLow({ name }: ReleaseRules): ExplainedLimit {
  return { limit: 0n, reason: `0: ${name} protects by memory.min only` };
}

function unprotected(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit | undefined {
  if (!protectsRequests(inputs.policy)) {
    return NO_POLICY;
  }
  if (pod.overrides?.protection?.value === 'none') {
    return { limit: 0n, reason: `0: ${pod.overrides.protection.source} says none` };
  }
  // The kubelet writes a BestEffort pod's overhead as its protection. That has no effect under an unprotected tier, so it is
  // only planned to match an older release.
  const matchesOverhead = claimant.requestBytes > 0n && inputs.policy.kubeletMinor !== undefined;
  if (pod.qosClass === 'BestEffort' && !matchesOverhead) {
    return BEST_EFFORT;
  }
  return claimant.requestBytes === 0n ? NO_REQUEST : undefined;
}

function floored(what: string, bytes: bigint, inputs: QosInputs): ExplainedLimit {
  const limit = toKernelLimit(bytes, inputs.node.pageSizeBytes);
  return { limit, reason: `floor_page(${what} ${bytes}) = ${limit}` };
}

/** The protection of kubepods and of the Burstable tier. */
export interface TierProtection {
  readonly rootMin: ExplainedLimit;
  readonly rootLow: ExplainedLimit;
  /** Absent where the rules do not use that file. */
  readonly burstableMin?: ExplainedLimit;
  readonly burstableLow: ExplainedLimit;
}

/**
 * Sums over all pods, so that parents cover their children (kubelet: qos_container_manager_linux.go): the root's min is
 * Guaranteed and Burstable together, the rest is Burstable. With `protection: safe` the root's min is what the pods with a
 * memory.min use of their requests, so that an idle one does not shield others through memory_recursiveprot.
 */
export function tierProtection(all: readonly QosPod[], inputs: QosInputs): TierProtection {
  if (!protectsRequests(inputs.policy)) {
    return { rootMin: NO_POLICY, rootLow: NO_POLICY, burstableLow: NO_POLICY };
  }
  const rules = releaseRules(inputs.policy);
  const pods = all.filter(({ overrides }) => overrides?.protection?.value !== 'none');
  const burstable = floored('Burstable requests', requestsBytes(pods, 'Burstable'), inputs);
  const rootMin =
    inputs.policy.protection === 'safe' ? safeRootMin(pods, inputs) : summedRootMin(pods, inputs);
  if (!rules.isTiered) {
    return { rootMin, rootLow: noLow(rules), burstableMin: burstable, burstableLow: noLow(rules) };
  }
  const noRootLow = { limit: 0n, reason: `0: ${rules.name} gives kubepods no memory.low` };
  return { rootMin, rootLow: rules.hasRootLow ? burstable : noRootLow, burstableLow: burstable };
}

/** The classes whose pods get a memory.min. */
export function classesWithMin(policy: QosInputs['policy']): readonly QosPod['qosClass'][] {
  return releaseRules(policy).isTiered ? ['Guaranteed'] : ['Guaranteed', 'Burstable'];
}

function summedRootMin(pods: readonly QosPod[], inputs: QosInputs): ExplainedLimit {
  const guaranteedBytes = requestsBytes(pods, 'Guaranteed');
  const burstableBytes = requestsBytes(pods, 'Burstable');
  const limit = toKernelLimit(guaranteedBytes + burstableBytes, inputs.node.pageSizeBytes);
  const reason = `floor_page(Guaranteed requests ${guaranteedBytes} + Burstable requests ${burstableBytes}) = ${limit}`;
  return { limit, reason };
}

/** An unknown working set counts as the full request, so an unmeasured pod loses no protection. */
function safeRootMin(pods: readonly QosPod[], inputs: QosInputs): ExplainedLimit {
  const classes = classesWithMin(inputs.policy);
  const withMin = pods.filter(({ qosClass }) => classes.includes(qosClass));
  const bytes = sum(
    withMin.map(({ workingSetBytes, requestBytes }) =>
      workingSetBytes !== undefined && workingSetBytes < requestBytes ? workingSetBytes : requestBytes,
    ),
  );
  const target = floorToPage(bytes, inputs.node.pageSizeBytes);
  const formula = `floor_page(sum of min(working set, request) of ${classes.join(' and ')} pods ${bytes}) = ${target}`;
  const current = inputs.node.currentRootMin;
  if (isNear(current, target)) {
    return { limit: current, reason: `${formula}; ${current} is within 5% of it and stays` };
  }
  return { limit: toKernelLimit(bytes, inputs.node.pageSizeBytes), reason: formula };
}

function isNear(current: Limit | undefined, target: bigint): current is bigint {
  if (current === undefined || current === 'max') {
    return false;
  }
  const off = current > target ? current - target : target - current;
  return off * ROOT_TOLERANCE_DIVISOR <= target;
}

function requestsBytes(pods: readonly QosPod[], qosClass: QosPod['qosClass']): bigint {
  return sum(pods.filter((pod) => pod.qosClass === qosClass).map(({ requestBytes }) => requestBytes));
}

function sum(values: readonly bigint[]): bigint {
  let total = 0n;
  for (const value of values) {
    total += value;
  }
  return total;
}
