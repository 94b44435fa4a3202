import { asAllocated } from '#agent/decide/pods/allocated.ts';
import { isExtendedResource, rankingRequest } from '#agent/decide/pods/resources.ts';
import type { Pod, Resources } from '#agent/model/pod.ts';
import { least } from '#config/numbers/bytes.ts';
import { ZERO } from '#config/numbers/quantity.ts';
import { allocatedRequest, reservedAtKubelet, resourcesOf, toAmount } from '../fit/load.ts';

/** A resource that is insufficient for a pod: millicores for cpu, otherwise whole units. */
export interface InsufficientResource {
  readonly resource: string;
  readonly requested: bigint;
  readonly used: bigint;
  readonly capacity: bigint;
}

/** The kubelet checks these first and in this order; any other resource comes after them. */
const FIRST = ['pods', 'cpu', 'memory', 'ephemeral-storage'];

/**
 * The insufficient resources for a pod, in the kubelet's order: pod count, cpu, memory, ephemeral storage, then the rest
 * by name (scheduler: NodeResourcesFit, as the kubelet calls it). The pod count is unchecked if `allocatable` has no
 * limit for it. Extended resources unknown to the node are ignored (kubelet: removeMissingExtendedResources).
 */
export function insufficientResources(
  pod: Pod,
  others: readonly Pod[],
  allocatable: Resources,
): readonly InsufficientResource[] {
  const asked = resourcesOf([pod]).filter((name) => allocatable.has(name) || !isExtendedResource(name));
  const counted = allocatable.has('pods') ? ['pods', ...asked] : asked;
  return inKubeletOrder(counted)
    .map((resource) => ({
      resource,
      requested: requestOf(pod, resource),
      used: least(
        INT64_MAX,
        others.reduce((sum, other) => sum + reservedOf(other, resource), 0n),
      ),
      capacity: toAmount(resource, allocatable.get(resource) ?? ZERO),
    }))
    .filter(({ requested, used, capacity }) => requested > capacity - used);
}

/**
 * The amount that the kubelet's preemption expects a victim to free. As in the eviction ranking, overhead is added only to a
 * request above zero, and before 1.38 a pod with pod-level resources counts only the resources that they name (kubelet:
 * GetResourceRequest).
 */
export function freedBy(pod: Pod, resource: string, kubeletMinor: number | undefined): bigint {
  return resource === 'pods'
    ? 1n
    : toAmount(resource, rankingRequest(asAllocated(pod), resource, 'kubelet', kubeletMinor));
}

/** A pod's request at admission: 1 for `pods`, millicores for cpu, otherwise whole units, rounded up for the whole pod. */
export function requestOf(pod: Pod, resource: string): bigint {
  return resource === 'pods' ? 1n : toAmount(resource, allocatedRequest(pod, resource));
}

/** The amount of a resource that an admitted pod reserves. */
function reservedOf(pod: Pod, resource: string): bigint {
  return resource === 'pods' ? 1n : toAmount(resource, reservedAtKubelet(pod, resource));
}

/** Sums of requests are capped at this value. */
const INT64_MAX = (1n << 63n) - 1n;

function inKubeletOrder(names: readonly string[]): readonly string[] {
  return [...FIRST.filter((name) => names.includes(name)), ...names.filter((name) => !FIRST.includes(name))];
}
