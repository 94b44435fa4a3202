import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { SCHEDULER_RULES, type SchedulerRelease, type SchedulerRules } from '../releases.ts';
import { Loads, resourcesOf, scoredRequest } from './load.ts';
import { type OccupiedNode, occupiedNodes } from './node-fit.ts';
import { NodeResources } from './node-resources.ts';

/** The scheduler's view of a cluster. It is immutable: binding a pod gives a new one that shares the unchanged nodes. */
export interface Cluster {
  readonly snapshot: ClusterSnapshot;
  readonly rules: SchedulerRules;
  /** By name, and in the order of names. */
  readonly nodes: ReadonlyMap<string, OccupiedNode>;
  /** The pods that are pending in the snapshot and have been bound since, in that order. */
  readonly assumed: readonly SchedulingPod[];
  /** The requests on each node, for cpu, memory and every other resource that a pending pod requests. */
  readonly usage: NodeUsage;
  /** Cpu and memory with the defaults that scoring assumes for containers without a request. */
  readonly scoredUsage: NodeUsage;
}

/** The cluster as the scheduler of this name sees it; by default, default-scheduler. */
export function clusterOf(
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
  schedulerName?: string,
): Cluster {
  const requested = resourcesOf(snapshot.pods.filter(({ nodeName }) => nodeName === undefined));
  const rules = SCHEDULER_RULES[release];
  return {
    snapshot,
    rules,
    nodes: new Map(occupiedNodes(snapshot, rules, schedulerName).map((one) => [one.node.name, one])),
    assumed: [],
    usage: new NodeUsage(new Loads([...new Set(['cpu', 'memory', ...requested])].sort(), rules.requests)),
    scoredUsage: new NodeUsage(new Loads(['cpu', 'memory'], rules.requests, scoredRequest)),
  };
}

/** The cluster after a pending pod is bound to a node. */
export function withPodBound(cluster: Cluster, pod: SchedulingPod, nodeName: string): Cluster {
  const bound = { ...pod, nodeName };
  const changed = withNodes(withNomination(cluster, pod, undefined), [nodeName], ({ pods }) => ({
    pods: [...pods, bound],
  }));
  return { ...changed, assumed: [...cluster.assumed, bound] };
}

/** The cluster after some of its pods have terminated. */
export function withPodsGone(cluster: Cluster, gone: readonly SchedulingPod[]): Cluster {
  const isGone = new Set(gone);
  return withNodes(
    cluster,
    gone.map(({ nodeName }) => nodeName),
    ({ pods }) => ({ pods: pods.filter((one) => !isGone.has(one)) }),
  );
}

/** Undoes `withPodsGone` for these pods. */
export function withPodsBack(cluster: Cluster, back: readonly SchedulingPod[]): Cluster {
  const byNode = groupedBy(back, ({ nodeName }) => nodeName);
  return withNodes(cluster, [...byNode.keys()], ({ node, pods }) => ({
    pods: [...pods, ...(byNode.get(node.name) ?? [])],
  }));
}

/** The cluster after the scheduler has deleted these victims, which keep their resources until they have terminated. */
export function withPodsTerminating(cluster: Cluster, victims: readonly SchedulingPod[]): Cluster {
  const isVictim = new Set(
    victims.filter(({ terminating }) => !terminating || cluster.rules.marksTerminatingVictims),
  );
  return withNodes(
    cluster,
    victims.map(({ nodeName }) => nodeName),
    ({ pods }) => ({
      pods: pods.map((one) =>
        isVictim.has(one) ? { ...one, terminating: true, isPreemptedByScheduler: true } : one,
      ),
    }),
  );
}

/** The cluster with the nominations of some pods replaced by those of their new versions. A bound pod has none. */
export function withNominations(cluster: Cluster, pods: readonly SchedulingPod[]): Cluster {
  const names = new Set(pods.map(podName));
  const isReplaced = (pod: SchedulingPod): boolean => names.has(podName(pod));
  const added = groupedBy(pods, (pod) => (pod.nodeName === undefined ? pod.nominatedNodeName : undefined));
  const former = [...cluster.nodes.values()].filter(({ nominated }) => nominated.some(isReplaced));
  return withNodes(
    cluster,
    [...former.map(({ node }) => node.name), ...added.keys()],
    ({ node, nominated }) => ({
      nominated: [...nominated.filter((pod) => !isReplaced(pod)), ...(added.get(node.name) ?? [])],
    }),
  );
}

/** The cluster with a pod's nomination moved to a node, or cleared. */
export function withNomination(cluster: Cluster, pod: SchedulingPod, nodeName: string | undefined): Cluster {
  const cleared = withNodes(cluster, [pod.nominatedNodeName], ({ nominated }) => ({
    nominated: nominated.filter((one) => one !== pod),
  }));
  return withNodes(cleared, [nodeName], ({ nominated }) => ({ nominated: [...nominated, pod] }));
}

/** The cluster right after a pod has preempted: its victims terminate, and pods of lower priority lose their nomination there. */
export function withPreemption(
  cluster: Cluster,
  pod: SchedulingPod,
  nodeName: string,
  victims: readonly SchedulingPod[],
): Cluster {
  const marked = withPodsTerminating(cluster, victims);
  return withoutLowerNominations(withNomination(marked, pod, nodeName), [nodeName], priorityOf(pod));
}

export function withoutLowerNominations(
  cluster: Cluster,
  nodeNames: readonly string[],
  priority: number,
): Cluster {
  return withNodes(cluster, nodeNames, ({ nominated }) => ({
    nominated: nominated.filter((one) => priorityOf(one) >= priority),
  }));
}

function withNodes(
  cluster: Cluster,
  names: readonly (string | undefined)[],
  change: (occupied: OccupiedNode) => Partial<OccupiedNode>,
): Cluster {
  const affected = [...new Set(names)].flatMap((name) => cluster.nodes.get(name ?? '') ?? []);
  if (affected.length === 0) return cluster;
  const nodes = new Map(cluster.nodes);
  for (const occupied of affected) nodes.set(occupied.node.name, { ...occupied, ...change(occupied) });
  return { ...cluster, nodes };
}

/** Sums the requests of each node's pods, and caches the result. */
export class NodeUsage {
  readonly loads: Loads;
  readonly #known = new WeakMap<OccupiedNode, NodeResources>();

  constructor(loads: Loads) {
    this.loads = loads;
  }

  /** The node's resources, not counting nominated pods. The result is shared: clone it before changing it. */
  of(occupied: OccupiedNode): NodeResources {
    const known = this.#known.get(occupied);
    if (known !== undefined) return known;
    const resources = new NodeResources(occupied.node.allocatable ?? new Map(), this.loads.names);
    for (const pod of occupied.pods) resources.add(this.loads.of(pod));
    this.#known.set(occupied, resources);
    return resources;
  }
}
