import type { Pod, QosClass, ResourceRequirements, Resources } from '#agent/model/pod.ts';
import {
  addQuantities,
  compareQuantities,
  isPositive,
  type Quantity,
  ZERO,
} from '#config/numbers/quantity.ts';

/** The only resources that affect the QoS class. */
const CLASSIFYING = ['cpu', 'memory'] as const;

/**
 * Computes the QoS class (kubelet: ComputePodQOS, with pod-level resources). Zero counts as unset. Pod-level resources
 * override the containers; otherwise all but ephemeral containers count. The pod must be defaulted.
 */
export function computeQosClass(pod: Pod): QosClass {
  if (pod.isBestEffortByPodLevel === true) return 'BestEffort';
  const declared =
    pod.podLevel === undefined
      ? pod.containers.filter((container) => container.type !== 'ephemeral')
      : [pod.podLevel];
  const requests = positiveSums(declared.map((one) => one.requests));
  const limits = positiveSums(declared.map((one) => one.limits));
  if (requests.size === 0 && limits.size === 0) {
    return 'BestEffort';
  }
  const guaranteed =
    declared.every(hasBothLimits) && CLASSIFYING.every((resource) => isEqual(requests, limits, resource));
  return guaranteed ? 'Guaranteed' : 'Burstable';
}

/** The class the kubelet uses: status.qosClass if set, else the computed one. */
export function qosClassInForce(pod: Pod): QosClass {
  return pod.reportedQosClass ?? computeQosClass(pod);
}

function positiveSums(all: readonly Resources[]): ReadonlyMap<string, Quantity> {
  const sums = new Map<string, Quantity>();
  for (const resource of CLASSIFYING) {
    const sum = all
      .map((resources) => resources.get(resource) ?? ZERO)
      .filter(isPositive)
      .reduce(addQuantities, ZERO);
    if (isPositive(sum)) {
      sums.set(resource, sum);
    }
  }
  return sums;
}

function hasBothLimits({ limits }: ResourceRequirements): boolean {
  return CLASSIFYING.every((resource) => isPositive(limits.get(resource) ?? ZERO));
}

function isEqual(
  requests: ReadonlyMap<string, Quantity>,
  limits: ReadonlyMap<string, Quantity>,
  resource: string,
): boolean {
  return compareQuantities(requests.get(resource) ?? ZERO, limits.get(resource) ?? ZERO) === 0;
}
