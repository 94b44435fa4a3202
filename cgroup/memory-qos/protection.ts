import { floorToPage, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import type { QosInputs, QosPod } from './model.ts';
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
 * memory.min of a pod or container: the request of a Guaranteed one under TieredReservation (KEP-2570); with `protection:
 * safe` at most the limit less the headroom, since min equal to max leaves page cache no room and ends in OOM kills.
 */
export function minProtection(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit {
  const without = unprotected(pod, claimant, inputs);
  if (without !== undefined) {
    return without;
  }
  if (pod.qosClass === 'Burstable') {
    return MIN_OF_BURSTABLE;
  }
  const { requestBytes, limitBytes, what } = claimant;
  if (inputs.policy.protection !== 'safe' || limitBytes === null) {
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
  return pod.qosClass === 'Guaranteed'
    ? LOW_OF_GUARANTEED
    : floored(claimant.what, claimant.requestBytes, inputs);
}

function unprotected(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit | undefined {
  if (inputs.policy.memoryReservationPolicy === 'None') {
    return NO_POLICY;
  }
  if (pod.qosClass === 'BestEffort') {
    return BEST_EFFORT;
  }
  return claimant.requestBytes === 0n ? NO_REQUEST : undefined;
}

function floored(what: string, bytes: bigint, inputs: QosInputs): ExplainedLimit {
  const limit = toKernelLimit(bytes, inputs.node.pageSizeBytes);
  return { limit, reason: `floor_page(${what} ${bytes}) = ${limit}` };
}

/** memory.min of kubepods, and memory.low of kubepods and of the Burstable tier. */
export interface TierProtection {
  readonly rootMin: ExplainedLimit;
  readonly burstableLow: ExplainedLimit;
}

/**
 * Sums over all pods, so that parents cover their children (kubelet: qos_container_manager_linux.go, rules of 1.37): the
 * root's min is Guaranteed and Burstable together, low is Burstable. With `protection: safe` the root's min is what the
 * Guaranteed pods use of their requests, so that an idle one does not shield others through memory_recursiveprot.
 */
export function tierProtection(pods: readonly QosPod[], inputs: QosInputs): TierProtection {
  if (inputs.policy.memoryReservationPolicy === 'None') {
    return { rootMin: NO_POLICY, burstableLow: NO_POLICY };
  }
  const guaranteed = pods.filter(({ qosClass }) => qosClass === 'Guaranteed');
  const burstableBytes = sum(pods.filter(({ qosClass }) => qosClass === 'Burstable').map(requestOf));
  const burstableLow = floored('Burstable requests', burstableBytes, inputs);
  if (inputs.policy.protection === 'safe') {
    return { rootMin: safeRootMin(guaranteed, inputs), burstableLow };
  }
  const guaranteedBytes = sum(guaranteed.map(requestOf));
  const limit = toKernelLimit(guaranteedBytes + burstableBytes, inputs.node.pageSizeBytes);
  const reason = `floor_page(Guaranteed requests ${guaranteedBytes} + Burstable requests ${burstableBytes}) = ${limit}`;
  return { rootMin: { limit, reason }, burstableLow };
}

/** An unknown working set counts as the full request, so an unmeasured pod loses no protection. */
function safeRootMin(guaranteed: readonly QosPod[], inputs: QosInputs): ExplainedLimit {
  const bytes = sum(
    guaranteed.map(({ workingSetBytes, requestBytes }) =>
      workingSetBytes !== undefined && workingSetBytes < requestBytes ? workingSetBytes : requestBytes,
    ),
  );
  const target = floorToPage(bytes, inputs.node.pageSizeBytes);
  const formula = `floor_page(sum of min(working set, request) of Guaranteed pods ${bytes}) = ${target}`;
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

function requestOf(pod: QosPod): bigint {
  return pod.requestBytes;
}

function sum(values: readonly bigint[]): bigint {
  let total = 0n;
  for (const value of values) {
    total += value;
  }
  return total;
}
