import type { Container, Pod, ResourceRequirements, Resources } from '#agent/model/pod.ts';
import { compareQuantities, isPositive, type Quantity, ZERO } from '#config/numbers/quantity.ts';
import { systemClass } from './priority-class.ts';
import { aggregateLimit, aggregateResource, isLimitOnly, isPodLevelResource } from './resources.ts';

/**
 * Applies the API's defaulting, per resource and in this order (KEP-2837). Idempotent.
 *
 * A container's request defaults to its limit. If the pod has pod-level resources, its request defaults to the
 * containers' aggregate request if any has one, else to its limit; and its limit defaults to their aggregate limit if
 * every container and init container has one. The API server of 1.37 raises that limit to the pod's request.
 *
 * A request of 0 is set; a limit of 0 is not. A pod that names a system class gets its priority.
 */
export function withDefaults(pod: Pod): Pod {
  const system = pod.priority === undefined ? systemClass(pod.priorityClassName) : undefined;
  return withResourceDefaults(system === undefined ? pod : { ...pod, priority: system.value });
}

/** Treats a manifest as a static pod. The kubelet reads it directly, so the API server's defaulting does not apply. */
export function asStatic(pod: Pod): Pod {
  return withDefaults({
    ...pod,
    isStatic: true,
    podLevel: pod.podLevel && (pod.declaredPodLevel ?? pod.podLevel),
  });
}

const POD_LEVEL_FIXES_MINOR = 37;

/**
 * Adjusts a manifest to how an API server before 1.37 admits it. Such a server derives no pod-level limit, derives pod-level
 * requests only if a limit is declared, and takes the QoS class from spec.resources even if that is empty.
 */
export function asAdmittedByRelease<T extends Pod>(pod: T, minor = POD_LEVEL_FIXES_MINOR): T {
  const { declaredPodLevel: declared, podLevel } = pod;
  if (declared === undefined || minor >= POD_LEVEL_FIXES_MINOR) return pod;
  if (podLevel === undefined) return { ...pod, isBestEffortByPodLevel: true };
  return {
    ...pod,
    podLevel: declared.limits.size === 0 ? declared : { ...podLevel, limits: declared.limits },
  };
}

function withResourceDefaults(pod: Pod): Pod {
  const containers = pod.containers.map(withRequests);
  if (pod.podLevel === undefined && containers.every((container, at) => container === pod.containers[at])) {
    return pod;
  }
  if (pod.podLevel === undefined) {
    return { ...pod, containers };
  }
  return {
    ...pod,
    containers,
    podLevel: podLevelWithDefaults(pod.podLevel, containers, awaitsAdmission(pod)),
  };
}

/**
 * Whether an API server has yet to default the pod. Only then is a derived pod-level limit raised to the request. Any other pod
 * without a pod-level limit gets its containers' aggregate limit from the kubelet, even if that is below its request.
 */
function awaitsAdmission({ declaredPodLevel: declaredPodLevel, isStatic }: Pod): boolean {
  return declaredPodLevel !== undefined && !isStatic;
}

function withRequests(container: Container): Container {
  let requests: Map<string, Quantity> | undefined;
  for (const [resource, limit] of container.limits) {
    if (container.requests.has(resource) || !isPositive(limit) || isLimitOnly(resource)) continue;
    requests ??= new Map(container.requests);
    requests.set(resource, limit);
  }
  return requests === undefined ? container : { ...container, requests };
}

function podLevelWithDefaults(
  declared: ResourceRequirements,
  containers: readonly Container[],
  raisesLimit: boolean,
): ResourceRequirements {
  const requests = new Map(declared.requests);
  const limits = new Map(declared.limits);
  for (const resource of podLevelResources(declared, containers)) {
    const limit = positive(declared.limits, resource);
    const request = defaultRequest(containers, resource) ?? limit;
    if (!requests.has(resource) && request !== undefined) {
      requests.set(resource, request);
    }
    const limitOfContainers = aggregateLimit(containers, resource);
    if (limit === undefined && limitOfContainers !== undefined) {
      const lowest = raisesLimit ? (requests.get(resource) ?? ZERO) : ZERO;
      limits.set(resource, compareQuantities(lowest, limitOfContainers) > 0 ? lowest : limitOfContainers);
    }
  }
  return { requests, limits };
}

/** The containers' aggregate request; undefined if none of them declares a request, not even 0. */
function defaultRequest(containers: readonly Container[], resource: string): Quantity | undefined {
  return containers.some((container) => container.type !== 'ephemeral' && container.requests.has(resource))
    ? aggregateResource(containers, 'requests', resource)
    : undefined;
}

function podLevelResources(declared: ResourceRequirements, containers: readonly Container[]): Set<string> {
  const names = [declared, ...containers].flatMap(({ requests, limits }) => [
    ...requests.keys(),
    ...limits.keys(),
  ]);
  return new Set(names.filter(isPodLevelResource));
}

function positive(resources: Resources, resource: string): Quantity | undefined {
  const amount = resources.get(resource) ?? ZERO;
  return isPositive(amount) ? amount : undefined;
}
