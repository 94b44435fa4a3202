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

/** The resources that a question is about, in the order that amounts go by. All others cannot decide it. */
export type ResourceNames = readonly string[];

/** What one pod takes of a node: whole units of each resource, thousandths of cpu, its host ports, and one place. */
export interface Load {
  readonly amounts: readonly bigint[];
  readonly hostPorts: readonly HostPort[];
}

/** The resources of which the pods ask more than nothing, by name. */
export function resourcesOf(pods: readonly Pod[]): ResourceNames {
  const names = new Set<string>();
  for (const pod of pods) {
    for (const name of namedBy(pod)) {
      if (isPositive(podRequest(pod, name))) names.add(name);
    }
  }
  return [...names].sort();
}

/** What pods take of the resources that a question is about; each pod is added up once. */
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

/** What a node lets pods request of each resource; what it does not name it does not have. */
export function amountsOf(resources: Resources, names: ResourceNames): readonly bigint[] {
  return names.map((name) => toAmount(name, resources.get(name) ?? ZERO));
}

function toAmount(name: string, quantity: Parameters<typeof quantityToInteger>[0]): bigint {
  return name === 'cpu' ? quantityToMilli(quantity) : quantityToInteger(quantity);
}

function namedBy(pod: Pod): readonly string[] {
  const containers = pod.containers.filter(({ type }) => type !== 'ephemeral');
  const stated = [...containers, ...(pod.podLevel === undefined ? [] : [pod.podLevel])];
  return [...stated.flatMap(({ requests }) => [...requests.keys()]), ...pod.overhead.keys()];
}

/** Which of the requests of a pod that may be resized while it runs (KEP-1287): what was set aside, or what it was told. */
type StatusView = 'allocatedRequests' | 'actualRequests';

/**
 * What a pod holds of its node to the scheduler: the most of what its spec asks for, what was set aside for it and what it was
 * told; a spec that the node can never meet does not count (upstream: PodRequests with UseStatusResources). A pod that no node
 * has holds nothing yet, so that its spec alone counts.
 */
export function heldRequest(pod: Pod, resource: string): Quantity {
  if (pod.nodeName === undefined || isAsSpecified(pod)) return podRequest(pod, resource);
  const actual = requestIn('actualRequests', pod, resource, notInfeasible);
  const allocated = requestIn('allocatedRequests', pod, resource, notInfeasible);
  const inStatus = maxQuantity(actual, allocated);
  return pod.isResizeInfeasible === true ? inStatus : maxQuantity(podRequest(pod, resource), inStatus);
}

/**
 * What a pod holds to the kubelet of its node: what it set aside, or what the pod was told where that is still more. It puts
 * what it set aside in the place of the spec before it counts (kubelet: UpdatePodFromAllocation).
 */
export function heldAtKubelet(pod: Pod, resource: string): Quantity {
  if (isAsSpecified(pod)) return podRequest(pod, resource);
  return maxQuantity(
    allocatedRequest(pod, resource),
    requestIn('actualRequests', pod, resource, asSpecified),
  );
}

/** What the kubelet set aside for a pod, else what its spec asks for: what a pod has to be let in with. */
export function allocatedRequest(pod: Pod, resource: string): Quantity {
  return isAsSpecified(pod)
    ? podRequest(pod, resource)
    : requestIn('allocatedRequests', pod, resource, asSpecified);
}

/** What counts for a container of which the status says nothing. */
type Fallback = (pod: Pod, specified: Resources) => Resources;

const asSpecified: Fallback = (_, specified) => specified;
const notInfeasible: Fallback = (pod, specified) => (pod.isResizeInfeasible === true ? NOTHING : specified);

/** With the overhead, which a pod's own status requests hold already. What a pod states for itself goes by that status alone. */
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

/** A container that was told nothing yet holds what was set aside for it. */
function inView(view: StatusView, container: Container): Resources | undefined {
  return container[view] ?? container.allocatedRequests;
}

const NOTHING: Resources = new Map();

/** Whether its status says nothing else than its spec, as of nearly all pods: then nothing has to be compared. */
function isAsSpecified(pod: Pod): boolean {
  if (pod.isResizeInfeasible === true) return false;
  if (pod.allocatedRequests !== undefined || pod.actualRequests !== undefined) return false;
  return pod.containers.every(
    ({ requests, allocatedRequests = requests, actualRequests = requests }) =>
      allocatedRequests === requests && actualRequests === requests,
  );
}
