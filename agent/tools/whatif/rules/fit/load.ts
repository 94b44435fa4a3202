import {
  aggregateResource,
  isPodLevelResource,
  podRequest,
  withClaimed,
} from '#agent/decide/pods/resources.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Container, ContainerType, HostPort, Pod, Resources } from '#agent/model/pod.ts';
import {
  addQuantities,
  isPositive,
  maxQuantity,
  type Quantity,
  quantityToInteger,
  quantityToMilli,
  subtractQuantities,
  ZERO,
} from '#config/numbers/quantity.ts';
import type { RequestRules } from '../releases.ts';

/** The resources that the incoming pods request; no others affect the result. Amounts are indexed in this order. */
export type ResourceNames = readonly string[];

/** The resources (millicores for cpu, otherwise whole units) and host ports that a pod occupies on a node, besides one pod slot. */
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

/**
 * A trie of cached loads, keyed by each container's type and requests in turn. The snapshot reader shares one object among equal
 * requests, so they can be compared by identity.
 */
interface LoadTrie {
  load?: Load;
  readonly next: Map<Resources | ContainerType, LoadTrie>;
}

/** Computes and caches loads: once for all replicas, or once per pod if its load depends on more than its containers' specs. */
export class Loads {
  readonly names: ResourceNames;
  readonly #rules: RequestRules;
  readonly #requestOf: typeof reservedRequest;
  readonly #known = new Map<SchedulingPod, Load>();
  readonly #shared: LoadTrie = { next: new Map() };

  constructor(names: ResourceNames, rules: RequestRules, requestOf = reservedRequest) {
    this.names = names;
    this.#rules = rules;
    this.#requestOf = requestOf;
  }

  of(pod: SchedulingPod): Load {
    const known = this.#known.get(pod);
    if (known !== undefined) return known;
    const isPlain =
      pod.hostPorts === undefined &&
      pod.podLevel === undefined &&
      pod.claimed === undefined &&
      pod.overhead.size === 0 &&
      isAsSpecified(pod);
    const load = isPlain ? this.#sharedLoad(pod) : this.#compute(pod);
    this.#known.set(pod, load);
    return load;
  }

  #sharedLoad(pod: SchedulingPod): Load {
    let trie = this.#shared;
    for (const { type, requests } of pod.containers) trie = branch(branch(trie, type), requests);
    trie.load ??= this.#compute(pod);
    return trie.load;
  }

  /** Computes a pod's load. Each amount is rounded up once for the whole pod (scheduler: PodRequests, Resource.Add). */
  #compute(pod: SchedulingPod): Load {
    return {
      amounts: this.names.map((name) => toAmount(name, this.#requestOf(pod, name, this.#rules))),
      hostPorts: pod.hostPorts ?? NO_PORTS,
    };
  }
}

function branch({ next }: LoadTrie, key: Resources | ContainerType): LoadTrie {
  const known = next.get(key);
  if (known !== undefined) return known;
  const added: LoadTrie = { next: new Map() };
  next.set(key, added);
  return added;
}

const NO_PORTS: readonly HostPort[] = [];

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
  const declared = [...containers, ...[pod.podLevel, pod.claimed].filter((part) => part !== undefined)];
  return [...declared.flatMap(({ requests }) => [...requests.keys()]), ...pod.overhead.keys()];
}

/** The two status views of in-place resize (KEP-1287): requests allocated by the kubelet, or actuated in the runtime. */
type StatusView = 'allocatedRequests' | 'actualRequests';

type ResizablePod = Pod & Pick<SchedulingPod, 'containersWithEmptyStatus'>;

/**
 * A pod's request as the scheduler counts it: the maximum of its spec, allocated and actuated requests (upstream: PodRequests with
 * UseStatusResources). `ifUnset` stands in for a container without a request.
 */
export function reservedRequest(
  pod: ResizablePod,
  resource: string,
  rules: RequestRules,
  ifUnset?: Quantity,
): Quantity {
  if (pod.nodeName === undefined || isAsSpecified(pod)) {
    if (ifUnset === undefined) return podRequest(pod, resource);
    return requestWith(pod, resource, ({ requests }) => requests.get(resource) ?? ifUnset);
  }
  if (rules.compares === 'totals') {
    const request = podLevelMaximum(pod, resource, rules) ?? largestSum(pod, resource, rules, ifUnset);
    return addQuantities(request, pod.overhead.get(resource) ?? ZERO);
  }
  if (isSizedAsWhole(pod, resource)) return largestTotal(pod, resource);
  return requestWith(pod, resource, (container) => largestIn(viewsOf(container, pod), resource) ?? ifUnset);
}

type AmountOf = (container: Container) => Quantity | undefined;

/** The pod's request if its containers asked for these amounts. */
function requestWith(pod: Pod, resource: string, amountOf: AmountOf): Quantity {
  return podRequest({ ...pod, containers: containersWith(pod, resource, amountOf) }, resource);
}

function containersWith({ containers }: Pod, resource: string, amountOf: AmountOf): readonly Container[] {
  return containers.map((one) => ({ ...one, requests: new Map([[resource, amountOf(one) ?? ZERO]]) }));
}

/** Undefined if none of the lists names the resource. */
function largestIn(lists: readonly (Resources | undefined)[], resource: string): Quantity | undefined {
  const amounts = lists.flatMap((list) => list?.get(resource) ?? []);
  return amounts.length === 0 ? undefined : amounts.reduce(maxQuantity);
}

/** The request of a pod with pod-level requests, without overhead. Undefined if its containers decide. */
function podLevelMaximum(pod: Pod, resource: string, rules: RequestRules): Quantity | undefined {
  const { podLevel, allocatedRequests, actualRequests } = pod;
  if (podLevel === undefined || podLevel.requests.size === 0 || !isPodLevelResource(resource))
    return undefined;
  const status = rules.podLevelNeedsActuated ? actualRequests : (actualRequests ?? allocatedRequests);
  if (status === undefined) return podLevel.requests.get(resource);
  const specified = notInfeasible(pod, podLevel.requests).get(resource);
  const reported = reportedTotal(pod, resource, rules);
  return specified && reported ? maxQuantity(specified, reported) : (specified ?? reported);
}

/** The larger of the totals in the pod's own status, as the scheduler takes it before it adds the overhead. */
function reportedTotal(pod: Pod, resource: string, rules: RequestRules): Quantity | undefined {
  const total = largestIn([pod.allocatedRequests, pod.actualRequests], resource);
  return total === undefined || rules.countsOverheadTwice ? total : withoutOverhead(total, pod, resource);
}

function withoutOverhead(total: Quantity, { overhead }: Pod, resource: string): Quantity {
  const rest = subtractQuantities(total, overhead.get(resource) ?? ZERO);
  return isPositive(rest) ? rest : ZERO;
}

/**
 * The largest of the containers' specified, allocated and actuated sums, without overhead. The pod's own status replaces the last
 * two if it has both. The spec of an infeasible resize does not count.
 */
function largestSum(pod: Pod, resource: string, rules: RequestRules, ifUnset?: Quantity): Quantity {
  const sumOf = (view?: StatusView): Quantity => {
    const amountOf: AmountOf = (one) =>
      ((view && inView(view, one)) ?? notInfeasible(pod, one.requests)).get(resource) ?? ifUnset;
    const sum = aggregateResource(containersWith(pod, resource, amountOf), 'requests', resource);
    return view === 'actualRequests' ? sum : withClaimed(sum, pod, 'requests', resource);
  };
  const inStatus =
    pod.allocatedRequests !== undefined && pod.actualRequests !== undefined
      ? (reportedTotal(pod, resource, rules) ?? ZERO)
      : maxQuantity(sumOf('allocatedRequests'), sumOf('actualRequests'));
  return pod.isResizeInfeasible === true ? inStatus : maxQuantity(sumOf(), inStatus);
}

/**
 * The requests that count for a container. A status without `resources` is ignored. If the status has them and a resize is
 * infeasible, the spec is ignored.
 */
function viewsOf(
  { name, type, requests, allocatedRequests, actualRequests }: Container,
  pod: ResizablePod,
): readonly (Resources | undefined)[] {
  const hasStatus = actualRequests !== undefined || pod.containersWithEmptyStatus?.includes(name) === true;
  if (type === 'init' || !hasStatus) return [requests];
  return [pod.isResizeInfeasible === true ? undefined : requests, allocatedRequests, actualRequests];
}

/** Whether the request is a pod-level one, or only the pod's own status reports it. */
function isSizedAsWhole({ podLevel, actualRequests, containers }: Pod, resource: string): boolean {
  return (
    podLevel?.requests.has(resource) === true ||
    (actualRequests?.has(resource) === true && containers.every((one) => one.actualRequests === undefined))
  );
}

/** The requests that scoring assumes for a container without any, so that such pods do not pile up on one node. */
const SCORING_DEFAULTS: Resources = new Map([
  ['cpu', { unscaled: 100n, exponent: -3, format: 'DecimalSI' }],
  ['memory', { unscaled: 200n << 20n, exponent: 0, format: 'BinarySI' }],
]);

/** A pod's request as scoring counts it (scheduler: NonZeroRequested). */
export function scoredRequest(pod: ResizablePod, resource: string, rules: RequestRules): Quantity {
  return reservedRequest(pod, resource, rules, SCORING_DEFAULTS.get(resource));
}

/** The maximum of a pod's specified, allocated and actuated totals, ignoring the spec of an infeasible resize. */
function largestTotal(pod: Pod, resource: string): Quantity {
  const actual = requestIn('actualRequests', pod, resource, notInfeasible);
  const allocated = requestIn('allocatedRequests', pod, resource, notInfeasible);
  const inStatus = maxQuantity(actual, allocated);
  return pod.isResizeInfeasible === true ? inStatus : maxQuantity(podRequest(pod, resource), inStatus);
}

/**
 * A pod's request as its kubelet counts it: the maximum of allocated and actuated requests. The kubelet replaces the spec
 * with the allocation first (kubelet: UpdatePodFromAllocation).
 */
export function reservedAtKubelet(pod: Pod, resource: string): Quantity {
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

/**
 * A pod's request according to one status view. It includes overhead, which pod-level status requests already contain. Only the
 * pod's own status overrides pod-level requests, not that of its containers.
 */
function requestIn(view: StatusView, pod: Pod, resource: string, fallback: Fallback): Quantity {
  const overhead = pod.overhead.get(resource) ?? ZERO;
  const own = pod[view]?.get(resource);
  if (own !== undefined) return addQuantities(withoutOverhead(own, pod, resource), overhead);
  const declared = pod.podLevel?.requests.get(resource);
  const request = declared ?? aggregateOf(view, pod, resource, fallback);
  return addQuantities(request, overhead);
}

function aggregateOf(view: StatusView, pod: Pod, resource: string, fallback: Fallback): Quantity {
  const containers = pod.containers.map(
    (container): Container => ({
      ...container,
      requests: inView(view, container) ?? fallback(pod, container.requests),
    }),
  );
  return withClaimed(aggregateResource(containers, 'requests', resource), pod, 'requests', resource);
}

/** Falls back to the allocation until the requests are actuated. */
function inView(view: StatusView, container: Container): Resources | undefined {
  return container[view] ?? container.allocatedRequests;
}

const NOTHING: Resources = new Map();

/** Fast path for nearly all pods: the status agrees with the spec. */
function isAsSpecified(pod: Pod): boolean {
  if (pod.allocatedRequests !== undefined || pod.actualRequests !== undefined) return false;
  if (pod.isResizeInfeasible === true) return false;
  return pod.containers.every(
    ({ requests, allocatedRequests = requests, actualRequests = requests }) =>
      allocatedRequests === requests && actualRequests === requests,
  );
}
