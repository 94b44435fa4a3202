import type {
  ClaimedResources,
  Pod,
  ResourceRequirements,
  Resources,
  StatusRequests,
} from '#agent/model/pod.ts';
import {
  compareQuantities,
  isPositive,
  maxQuantity,
  type Quantity,
  subtractQuantities,
  ZERO,
} from '#config/numbers/quantity.ts';
import { defined } from '#config/text/defined.ts';

/** The resources that can be resized in place (KEP-1287). */
const RESIZABLE = ['cpu', 'memory'] as const;

/** The resources of a container or of a whole pod, from both its spec and its status. */
type Resizable = ResourceRequirements & StatusRequests & ClaimedResources;

/**
 * Returns the pod with the resources that the kubelet has allocated, rather than those in its spec: a resize that is proposed,
 * deferred or infeasible has not happened (kubelet: getAllocatedPods). A container whose status reports no allocation keeps its
 * spec. If nothing changes, the same object is returned, so that caches keyed by it stay valid.
 */
export function asAllocated(pod: Pod): Pod {
  const podLevel = podLevelWithStatus(pod);
  const parts = podLevel === undefined ? pod.containers : [...pod.containers, podLevel];
  // The kubelet grants a pod's resize as a whole, so while one new request is pending, no new limit applies either.
  const isPending =
    pod.isResizeInfeasible === true ||
    pod.isResizeDeferred === true ||
    parts.some(({ requests, allocatedRequests = requests }) => !areEqual(requests, allocatedRequests));
  if (!isPending || parts.every(isAsAllocated)) return pod;
  return {
    ...pod,
    containers: pod.containers.map((container) => ({ ...container, ...allocation(container) })),
    ...defined({ podLevel: podLevel && allocation(podLevel) }),
  };
}

function isAsAllocated(part: Resizable): boolean {
  const { requests, limits } = allocation(part);
  return areEqual(requests, part.requests) && areEqual(limits, part.limits);
}

function areEqual(a: Resources, b: Resources): boolean {
  return RESIZABLE.every((name) => compareQuantities(a.get(name) ?? ZERO, b.get(name) ?? ZERO) === 0);
}

function allocation(part: Resizable): ResourceRequirements {
  const { requests, limits, allocatedRequests } = part;
  if (allocatedRequests === undefined) return { requests, limits };
  return {
    requests: resized(requests, (name) => allocatedRequests.get(name)),
    limits: resized(limits, (name) => allocatedLimit(part, name)),
  };
}

/**
 * The allocated limit. No status reports it, so the limit in force is used. If there is none, as for a container that has not
 * started, a limit that equals its request follows the allocated request, which keeps a Guaranteed pod Guaranteed. The result is
 * never below the request.
 */
function allocatedLimit(part: Resizable, name: string): Quantity | undefined {
  const request = part.allocatedRequests?.get(name);
  const limit = (limitsWithoutDraClaims(part) ?? part.limits).get(name);
  if (request === undefined || limit === undefined || !isPositive(limit)) return undefined;
  const followsRequest =
    part.actualLimits === undefined && compareQuantities(limit, part.requests.get(name) ?? ZERO) === 0;
  return followsRequest ? request : maxQuantity(limit, request);
}

/** The limits in force as a spec would declare them, without the amounts that DRA claims add to a container's status. */
export function limitsWithoutDraClaims({
  actualLimits,
  claimed,
}: StatusRequests & ClaimedResources): Resources | undefined {
  if (actualLimits === undefined || claimed === undefined) return actualLimits;
  return resized(actualLimits, (name) => {
    const limit = actualLimits.get(name);
    const own = limit && subtractQuantities(limit, claimed.limits.get(name) ?? ZERO);
    return own !== undefined && isPositive(own) ? own : limit;
  });
}

/**
 * The pod-level resources, with the amounts from the pod's status made comparable to `spec.resources`. The status includes the
 * overhead, and resources that only containers declare, so both are removed.
 */
export function podLevelWithStatus({
  podLevel,
  overhead,
  allocatedRequests,
  actualLimits,
}: Pod): Resizable | undefined {
  if (podLevel === undefined || allocatedRequests === undefined) return podLevel;
  const asDeclared = (declared: Resources, reported: Resources): Resources =>
    resized(declared, (name) => {
      const amount = reported.get(name);
      return amount === undefined || !declared.has(name)
        ? declared.get(name)
        : maxQuantity(subtractQuantities(amount, overhead.get(name) ?? ZERO), ZERO);
    });
  return {
    ...podLevel,
    allocatedRequests: asDeclared(podLevel.requests, allocatedRequests),
    ...defined({ actualLimits: actualLimits && asDeclared(podLevel.limits, actualLimits) }),
  };
}

/** Replaces the amounts of the resizable resources; undefined removes one. */
function resized(resources: Resources, amountOf: (name: string) => Quantity | undefined): Resources {
  const result = new Map(resources);
  for (const name of RESIZABLE) {
    const amount = amountOf(name);
    if (amount === undefined) result.delete(name);
    else result.set(name, amount);
  }
  return result;
}
