import {
  addQuantities,
  isPositive,
  maxQuantity,
  type Quantity,
  quantityToInteger,
  quantityToMilli,
  subtractQuantities,
  ZERO,
} from '../../../config/numbers/quantity.ts';
import { aggregateResource, podRequest } from '../../decide/pods/resources.ts';
import type { SchedulingPod } from '../../model/cluster.ts';
import type { Container, HostPort, Pod, Resources } from '../../model/pod.ts';

/** The resources that the incoming pods request; no others affect the result. Amounts are indexed in this order. */
export type ResourceNames = readonly string[];

/**
 * What a pod occupies on a node besides one pod slot: resources (millicores for cpu, otherwise whole units) and host
 * ports.
 */
export interface Load {
  readonly amounts: readonly bigint[];
  readonly hostPorts: readonly HostPort[];
}

/** The resources with a positive request in any of the pods, sorted by name. */
export function resourcesOf(pods: readonly Pod[]): ResourceNames {
  const names = new Set<string>();
  for (const pod of pods) {
    for (const name of namedBy(pod)) {
      if (isPositive(podRequest(pod, name))) names.add(name);
    }
  }
  return [...names].sort();
}

/** Computes the load of each pod once and caches it. */
export class Loads {
  readonly names: ResourceNames;
  readonly #known = new Map<SchedulingPod, Load>();

  constructor(names: ResourceNames) {
    this.names = names;
  }

  of(pod: SchedulingPod): Load {
    const known = this.#known.get(pod);
    if (known !== undefined) return known;
    const load = loadOf(pod, this.names);
    this.#known.set(pod, load);
    return load;
  }
}

const NO_PORTS: readonly HostPort[] = [];

/** Rounded up once for the whole pod (scheduler: PodRequests, Resource.Add). */
function loadOf(pod: SchedulingPod, names: ResourceNames): Load {
  return {
    amounts: names.map((name) => toAmount(name, heldRequest(pod, name))),
    hostPorts: pod.hostPorts ?? NO_PORTS,
  };
}

/** A node's allocatable amounts; a resource that it does not list counts as 0. */
export function amountsOf(resources: Resources, names: ResourceNames): readonly bigint[] {
  return names.map((name) => toAmount(name, resources.get(name) ?? ZERO));
}

/** Millicores for cpu, otherwise whole units, rounded up. */
export function toAmount(name: string, quantity: Quantity): bigint {
  return name === 'cpu' ? quantityToMilli(quantity) : quantityToInteger(quantity);
}

function namedBy(pod: Pod): readonly string[] {
  const containers = pod.containers.filter(({ type }) => type !== 'ephemeral');
  const stated = [...containers, ...(pod.podLevel === undefined ? [] : [pod.podLevel])];
  return [...stated.flatMap(({ requests }) => [...requests.keys()]), ...pod.overhead.keys()];
}

/** The two status views of in-place resize (KEP-1287): requests allocated by the kubelet, or actuated in the runtime. */
type StatusView = 'allocatedRequests' | 'actualRequests';

/**
 * A pod's request as the scheduler counts it: the maximum of spec, allocated and actuated requests, ignoring the spec of
 * an infeasible resize (upstream: PodRequests with UseStatusResources). For an unscheduled pod only the spec counts.
 */
export function heldRequest(pod: Pod, resource: string): Quantity {
  if (pod.nodeName === undefined || isAsSpecified(pod)) return podRequest(pod, resource);
  const actual = requestIn('actualRequests', pod, resource, notInfeasible);
  const allocated = requestIn('allocatedRequests', pod, resource, notInfeasible);
  const inStatus = maxQuantity(actual, allocated);
  return pod.isResizeInfeasible === true ? inStatus : maxQuantity(podRequest(pod, resource), inStatus);
}

/**
 * A pod's request as its kubelet counts it: the maximum of allocated and actuated requests. The kubelet replaces the spec
 * with the allocation first (kubelet: UpdatePodFromAllocation).
 */
export function heldAtKubelet(pod: Pod, resource: string): Quantity {
  if (isAsSpecified(pod)) return podRequest(pod, resource);
  return maxQuantity(
    allocatedRequest(pod, resource),
    requestIn('actualRequests', pod, resource, asSpecified),
  );
}

/** The request that a pod is admitted with: the kubelet's allocation, otherwise the spec. */
export function allocatedRequest(pod: Pod, resource: string): Quantity {
  return isAsSpecified(pod)
    ? podRequest(pod, resource)
    : requestIn('allocatedRequests', pod, resource, asSpecified);
}

/** The requests to use for a container whose status reports none. */
type Fallback = (pod: Pod, specified: Resources) => Resources;

const asSpecified: Fallback = (_, specified) => specified;
const notInfeasible: Fallback = (pod, specified) => (pod.isResizeInfeasible === true ? NOTHING : specified);

/** Includes overhead, which pod-level status requests already contain. Only that status overrides pod-level requests. */
function requestIn(view: StatusView, pod: Pod, resource: string, fallback: Fallback): Quantity {
  const overhead = pod.overhead.get(resource) ?? ZERO;
  const own = pod[view]?.get(resource);
  if (own !== undefined) {
    const rest = subtractQuantities(own, overhead);
    return addQuantities(isPositive(rest) ? rest : ZERO, overhead);
  }
  const stated = pod.podLevel?.requests.get(resource);
  const request = stated ?? aggregateOf(view, pod, resource, fallback);
  return addQuantities(request, overhead);
}

function aggregateOf(view: StatusView, pod: Pod, resource: string, fallback: Fallback): Quantity {
  const containers = pod.containers.map(
    (container): Container => ({
      ...container,
      requests: inView(view, container) ?? fallback(pod, container.requests),
    }),
  );
  return aggregateResource(containers, 'requests', resource);
}

/** Falls back to the allocation until the requests are actuated. */
function inView(view: StatusView, container: Container): Resources | undefined {
  return container[view] ?? container.allocatedRequests;
}

const NOTHING: Resources = new Map();

/** Fast path for nearly all pods: the status agrees with the spec. */
function isAsSpecified(pod: Pod): boolean {
  if (pod.isResizeInfeasible === true) return false;
  if (pod.allocatedRequests !== undefined || pod.actualRequests !== undefined) return false;
  return pod.containers.every(
    ({ requests, allocatedRequests = requests, actualRequests = requests }) =>
      allocatedRequests === requests && actualRequests === requests,
  );
}
