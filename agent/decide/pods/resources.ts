import type { ClaimedResources, Container, Pod } from '#agent/model/pod.ts';
import {
  addQuantities,
  isPositive,
  maxQuantity,
  type Quantity,
  quantityToInteger,
  ZERO,
} from '#config/numbers/quantity.ts';
import { podRules } from './releases.ts';

/** Selects nodeqos' own behaviour, or the kubelet's with its known bugs. */
export type Compatibility = 'nodeqos' | 'kubelet';

export type ResourceKind = 'requests' | 'limits';

/** Whether a resource may be declared for a whole pod: cpu, memory and huge pages (KEP-2837). */
export function isPodLevelResource(resource: string): boolean {
  return resource === 'cpu' || resource === 'memory' || isHugePages(resource);
}

/** Whether a resource can only be limited, so that its limit implies no request. */
export function isLimitOnly(resource: string): boolean {
  return resource === 'swap' || resource === 'pids';
}

export function isHugePages(resource: string): boolean {
  return resource.startsWith('hugepages-');
}

/**
 * The containers' exact aggregate of a resource (KEP-753): the larger of all regular containers plus sidecars, and the
 * startup peak, where each init container runs with the sidecars declared before it. Unset values add nothing;
 * ephemeral containers never count.
 */
export function aggregateResource(
  containers: readonly Container[],
  kind: ResourceKind,
  resource: string,
): Quantity {
  let regular = ZERO;
  let sidecars = ZERO;
  let startPeak = ZERO;
  for (const container of containers) {
    const own = container[kind].get(resource) ?? ZERO;
    switch (container.type) {
      case 'regular':
        regular = addQuantities(regular, own);
        break;
      case 'sidecar':
        sidecars = addQuantities(sidecars, own);
        break;
      case 'init':
        startPeak = maxQuantity(startPeak, addQuantities(own, sidecars));
        break;
      case 'ephemeral':
        break;
    }
  }
  return maxQuantity(addQuantities(regular, sidecars), startPeak);
}

/**
 * Adds the resources of DRA claims to a container's amount, or to the containers' aggregate. Claims raise a limit, but never create
 * one.
 */
export function withClaimed(
  amount: Quantity,
  { claimed }: ClaimedResources,
  kind: ResourceKind,
  resource: string,
): Quantity {
  const extra = claimed?.[kind].get(resource);
  return extra === undefined || (kind === 'limits' && !isPositive(amount))
    ? amount
    : addQuantities(amount, extra);
}

/**
 * The pod's exact request: the pod-level one if set, else the containers' aggregate plus its DRA claims. RuntimeClass overhead is
 * always added (kubelet: PodRequests). The pod must be defaulted.
 */
export function podRequest(pod: Pod, resource: string): Quantity {
  const overhead = pod.overhead.get(resource) ?? ZERO;
  return addQuantities(declaredRequest(pod, resource), overhead);
}

/** The pod's memory request, rounded up to whole bytes. */
export function podMemoryRequestBytes(pod: Pod): bigint {
  return quantityToInteger(podRequest(pod, 'memory'));
}

/**
 * The pod's memory limit including overhead, or null: the pod-level limit, else the containers' aggregate if every
 * container and init container has one. 0 means no limit (the kubelet writes a pod's memory.max only if limits are
 * declared).
 */
export function podMemoryLimitBytes(pod: Pod): bigint | null {
  const declared = pod.podLevel?.limits.get('memory') ?? ZERO;
  const limit = isPositive(declared)
    ? declared
    : withClaimed(aggregateLimit(pod.containers, 'memory') ?? ZERO, pod, 'limits', 'memory');
  return isPositive(limit)
    ? quantityToInteger(addQuantities(limit, pod.overhead.get('memory') ?? ZERO))
    : null;
}

/** The RuntimeClass overhead in bytes, rounded up; undefined without any. */
export function memoryOverheadBytes({ overhead }: Pod): bigint | undefined {
  const amount = overhead.get('memory');
  return amount && quantityToInteger(amount);
}

/**
 * The containers' aggregate limit for a resource; undefined unless every container, apart from ephemeral ones, has a positive
 * limit.
 */
export function aggregateLimit(containers: readonly Container[], resource: string): Quantity | undefined {
  const counted = containers.filter((container) => container.type !== 'ephemeral');
  const allLimited = counted.every((container) => isPositive(container.limits.get(resource) ?? ZERO));
  return counted.length > 0 && allLimited ? aggregateResource(counted, 'limits', resource) : undefined;
}

/**
 * The request used in the eviction ranking. Overhead counts only if the request is above zero. For a pod with pod-level
 * resources, a kubelet before 1.38 ignores the containers, and so misses their ephemeral-storage requests; nodeqos counts them.
 */
export function rankingRequest(
  pod: Pod,
  resource: string,
  compatibility: Compatibility,
  kubeletMinor?: number,
): Quantity {
  const request =
    compatibility === 'kubelet' && !podRules(kubeletMinor).fallsBackToContainers
      ? rankedByOlderKubelet(pod, resource)
      : declaredRequest(pod, resource);
  return isPositive(request) ? addQuantities(request, pod.overhead.get(resource) ?? ZERO) : request;
}

function rankedByOlderKubelet(pod: Pod, resource: string): Quantity {
  if (pod.podLevel !== undefined) return pod.podLevel.requests.get(resource) ?? ZERO;
  return pod.hasUnrankedClaims === true
    ? aggregateResource(pod.containers, 'requests', resource)
    : declaredRequest(pod, resource);
}

/** The container's own memory request plus its DRA claims, rounded up to whole bytes; 0 if it has none. */
export function memoryRequestBytes(container: Container): bigint {
  return quantityToInteger(
    withClaimed(container.requests.get('memory') ?? ZERO, container, 'requests', 'memory'),
  );
}

/** The container's own memory limit plus its DRA claims, rounded up to whole bytes; null if it has no limit, or a limit of 0. */
export function memoryLimitBytes(container: Container): bigint | null {
  const limit = withClaimed(container.limits.get('memory') ?? ZERO, container, 'limits', 'memory');
  return isPositive(limit) ? quantityToInteger(limit) : null;
}

/** The pod-level memory limit in bytes, without overhead: the memory.max of containers that have no limit. Null if there is none. */
export function podLevelMemoryLimitBytes(pod: Pod): bigint | null {
  const limit = pod.podLevel?.limits.get('memory') ?? ZERO;
  return isPositive(limit) ? quantityToInteger(limit) : null;
}

function declaredRequest(pod: Pod, resource: string): Quantity {
  return (
    pod.podLevel?.requests.get(resource) ??
    withClaimed(aggregateResource(pod.containers, 'requests', resource), pod, 'requests', resource)
  );
}

/** Whether the resource is defined outside Kubernetes, such as nvidia.com/gpu (API: IsExtendedResourceName). */
export function isExtendedResource(name: string): boolean {
  return name.includes('/') && !name.includes('kubernetes.io/') && !name.startsWith('requests.');
}
