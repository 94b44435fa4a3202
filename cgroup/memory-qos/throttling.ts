import { humanLimit } from '#config/numbers/bytes.ts';
import { floorToPage, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import type { QosContainer, QosInputs, QosPod } from './model.ts';
import { releaseRules } from './releases.ts';

/** A limit, and the reason for it. */
export interface ExplainedLimit {
  readonly limit: Limit;
  readonly reason: string;
  /** `limit` is `max` only as a placeholder, because the node's capacity is unknown. It must not be written. */
  readonly needsCapacity?: true;
}

interface ThrottlingRule {
  readonly factor: number;
  readonly pageSizeBytes: number;
}

const NO_FACTOR: ExplainedLimit = { limit: 'max', reason: 'memoryThrottlingFactor is not set' };
const IGNORED_FACTOR: ExplainedLimit = {
  limit: 'max',
  reason:
    "under protection: safe, the kubelet's memoryThrottlingFactor does not count while its MemoryQoS gate is off, or may be off",
};
const GUARANTEED: ExplainedLimit = { limit: 'max', reason: 'a Guaranteed pod is not throttled' };
const NO_POD_LEVEL: ExplainedLimit = { limit: 'max', reason: 'the pod has no pod-level resources' };
const NO_POD_LIMIT: ExplainedLimit = { limit: 'max', reason: 'the pod declares no memory limit' };
const THROTTLED_BY_POD: ExplainedLimit = {
  limit: 'max',
  reason: "no limit of its own; the pod's memory.high applies",
};
const NO_CAPACITY: ExplainedLimit = {
  limit: 'max',
  reason: 'no limit, and node allocatable is not known',
  needsCapacity: true,
};

/**
 * memory.high of a container. It is the kubelet's value, except that a Guaranteed pod is never throttled. The kubelet does
 * throttle some containers of a pod that is Guaranteed by pod-level resources; `reason` then says what the kubelet would write.
 */
export function containerThrottling(pod: QosPod, container: QosContainer, inputs: QosInputs): ExplainedLimit {
  const { memoryThrottlingFactor: factor } = inputs.policy;
  if (factor === null) {
    return withoutFactor(inputs);
  }
  const ofKubelet = kubeletThrottling(pod, container, factor, inputs);
  if (pod.qosClass !== 'Guaranteed') {
    return ofKubelet;
  }
  if (ofKubelet.limit === 'max') {
    return GUARANTEED;
  }
  const departure = `the kubelet would write ${humanLimit(ofKubelet.limit)}`;
  return { limit: 'max', reason: `${GUARANTEED.reason} (${departure})` };
}

/** The kubelet's memory.high, from the container's limit or else from node allocatable (generateLinuxContainerResources). */
function kubeletThrottling(
  pod: QosPod,
  container: QosContainer,
  factor: number,
  inputs: QosInputs,
): ExplainedLimit {
  const { requestBytes, limitBytes } = container;
  if (limitBytes === requestBytes || container.isEqualWithoutClaims === true) {
    return { limit: 'max', reason: `request equals limit (${humanLimit(requestBytes)})` };
  }
  const rule = { factor, pageSizeBytes: inputs.node.pageSizeBytes };
  if (limitBytes !== null) {
    return throttlingLimit(requestBytes, limitBytes, rule, '');
  }
  const { name, throttlesPods, throttlesWithoutResources } = releaseRules(inputs.policy);
  if (pod.podLevelLimitBytes !== null && throttlesPods) {
    return THROTTLED_BY_POD;
  }
  if (requestBytes === 0n && !throttlesWithoutResources) {
    return { limit: 'max', reason: `${name} does not throttle without a memory request or limit` };
  }
  const { allocatableBytes } = inputs.node;
  return allocatableBytes === undefined
    ? NO_CAPACITY
    : throttlingLimit(requestBytes, allocatableBytes, rule, '; no limit, so capacity minus reservations');
}

/**
 * memory.high of a pod's own cgroup. It is `max` unless the pod has pod-level resources and a memory limit: unlike for a
 * container, node allocatable is not used in place of a missing limit. Both the request and the limit include the pod's overhead.
 */
export function podThrottling(pod: QosPod, inputs: QosInputs): ExplainedLimit {
  const { memoryThrottlingFactor: factor } = inputs.policy;
  if (factor === null) {
    return withoutFactor(inputs);
  }
  if (pod.qosClass === 'Guaranteed') {
    return GUARANTEED;
  }
  if (!pod.podLevel) {
    return NO_POD_LEVEL;
  }
  if (pod.limitBytes === null) {
    return NO_POD_LIMIT;
  }
  const { name, throttlesPods } = releaseRules(inputs.policy);
  if (!throttlesPods) {
    return { limit: 'max', reason: `${name} throttles containers only` };
  }
  const rule = { factor, pageSizeBytes: inputs.node.pageSizeBytes };
  return throttlingLimit(pod.requestBytes, pod.limitBytes, rule, '');
}

/**
 * The formula of KEP-2570: request + factor × (limit − request), rounded down to a page; undefined unless that is above the
 * request. It is computed in float64 like the kubelet's, so it can be a page below the exact result.
 */
export function memoryHighBytes(
  requestBytes: bigint,
  limitBytes: bigint,
  factor: number,
  pageSizeBytes: number,
): bigint | undefined {
  const high = throttlingBytes(requestBytes, limitBytes, factor, pageSizeBytes);
  return high > requestBytes && high > 0n ? high : undefined;
}

function throttlingBytes(
  requestBytes: bigint,
  limitBytes: bigint,
  factor: number,
  pageSizeBytes: number,
): bigint {
  const request = Number(requestBytes);
  const high = Math.floor(request + (Number(limitBytes) - request) * factor);
  return floorToPage(BigInt(high), pageSizeBytes);
}

/**
 * Computes memory.high, with the filled-in formula as its reason. `basis` is appended to the reason, to say where `limitBytes`
 * comes from if it is not a declared limit.
 */
function throttlingLimit(
  requestBytes: bigint,
  limitBytes: bigint,
  rule: ThrottlingRule,
  basis: string,
): ExplainedLimit {
  const { factor, pageSizeBytes } = rule;
  const value = throttlingBytes(requestBytes, limitBytes, factor, pageSizeBytes);
  const request = humanLimit(requestBytes);
  const formula = `${request} + ${factor} × (${humanLimit(limitBytes)} − ${request})`;
  const high = memoryHighBytes(requestBytes, limitBytes, factor, pageSizeBytes);
  if (high === undefined) {
    const why = value > 0n ? 'is not above the request' : 'is less than a page';
    return { limit: 'max', reason: `${formula} ${why}${basis}` };
  }
  return { limit: toKernelLimit(high, pageSizeBytes), reason: `${formula}${basis}` };
}

function withoutFactor({ policy }: QosInputs): ExplainedLimit {
  return policy.ignoresKubeletFactor === true ? IGNORED_FACTOR : NO_FACTOR;
}
