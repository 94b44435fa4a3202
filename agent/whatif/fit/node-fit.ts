import { type Warning, warning } from '../../../cgroup/warning.ts';
import { isFinished } from '../../decide/pods/pod.ts';
import { priorityOf } from '../../decide/pods/priority.ts';
import { taintText } from '../../decide/taints/taint.ts';
import { tolerates } from '../../decide/taints/tolerations.ts';
import type { ClusterNode, ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import type { Taint } from '../../model/node.ts';
import { byText } from '../../text/ordered-by.ts';
import { truncatedList } from '../../text/sentences.ts';
import { groupedBy } from '../grouped-by.ts';
import { type FilterFailure, unresolvable } from './filter.ts';
import type { Load, Loads } from './load.ts';
import { insufficiencyText, NodeResources } from './node-resources.ts';
import { hasLabels, matchesNodeTerms } from './selectors.ts';

/**
 * The filter result for a pod on a node. `unschedulable`: preemption might help; `unresolvable`: it would not (scheduler:
 * UnschedulableAndUnresolvable).
 */
export type NodeFit =
  | { readonly kind: 'fits' }
  | { readonly kind: 'unschedulable'; readonly reasons: readonly string[] }
  | { readonly kind: 'unresolvable'; readonly reasons: readonly string[] };

/** A pod to be scheduled, with its load. */
export interface Placement {
  readonly pod: SchedulingPod;
  readonly load: Load;
}

/**
 * Runs the filters that depend on one node alone: taints (including cordon), node selector and required affinity,
 * resources, pod count, host ports. `resources` is undefined if the node's allocatable is unknown.
 */
export function nodeFit(
  { pod, load }: Placement,
  node: ClusterNode,
  resources: NodeResources | undefined,
): NodeFit {
  const reasons = [
    ...nodeFailures(pod, node).map(({ describe }) => describe()),
    ...capacityReasons(load, resources),
  ];
  if (reasons.length > 0) return { kind: 'unresolvable', reasons };
  const shortages = resources?.shortages(load) ?? [];
  return shortages.length === 0
    ? { kind: 'fits' }
    : { kind: 'unschedulable', reasons: shortages.map(insufficiencyText) };
}

function capacityReasons(load: Load, resources: NodeResources | undefined): readonly string[] {
  if (resources === undefined) return ['its status reports no allocatable resources'];
  return resources
    .shortagesWhenEmpty(load)
    .map((shortage) => `${insufficiencyText(shortage)} even if it were empty`);
}

/** The filter failures that do not depend on the other pods on the node. */
export function nodeFailures(pod: SchedulingPod, node: ClusterNode): readonly FilterFailure[] {
  const failures = untoleratedTaints(pod, node).map((taint) =>
    unresolvable('taint', () => `its taint ${taintText(taint)} is not tolerated`),
  );
  if (!hasLabels(node.labels, pod.nodeSelector)) {
    failures.push(unresolvable('node-selector', () => 'its labels do not match the node selector'));
  }
  if (!matchesRequiredTerms(pod, node)) {
    failures.push(unresolvable('node-affinity', () => 'it does not match the required node affinity'));
  }
  return failures;
}

/** Whether a node matches both the pod's node selector and its required node affinity. */
export function matchesNodeAffinity(pod: SchedulingPod, node: ClusterNode): boolean {
  return hasLabels(node.labels, pod.nodeSelector) && matchesRequiredTerms(pod, node);
}

function matchesRequiredTerms({ requiredNodeTerms }: SchedulingPod, node: ClusterNode): boolean {
  return requiredNodeTerms === undefined || matchesNodeTerms(requiredNodeTerms, node);
}

/** The taints that keep a pod from being scheduled, in the node's order (scheduler: TaintToleration). */
export function untoleratedTaints(pod: SchedulingPod, { taints }: ClusterNode): readonly Taint[] {
  return taints.filter(
    (taint) =>
      (taint.effect === 'NoSchedule' || taint.effect === 'NoExecute') &&
      !pod.tolerations.some((toleration) => tolerates(toleration, taint)),
  );
}

/** Whether a pod waits in the queue of a scheduler; undefined names the default one. */
export function isQueued(pod: SchedulingPod, schedulerName: string | undefined): boolean {
  return (
    pod.nodeName === undefined &&
    !isFinished(pod) &&
    pod.schedulerName === schedulerName &&
    pod.schedulingGates === undefined
  );
}

/** A node and its pods. */
export interface OccupiedNode {
  readonly node: ClusterNode;
  /** Scheduled pods that have not finished. Terminating pods still hold their resources. */
  readonly pods: readonly SchedulingPod[];
  /** Pods in this scheduler's queue that are nominated to this node. */
  readonly nominated: readonly SchedulingPod[];
}

/** The nodes of a snapshot, sorted by name, with their pods. Pods on unknown nodes are dropped. */
export function occupiedNodes(
  { nodes, pods }: ClusterSnapshot,
  schedulerName?: string,
): readonly OccupiedNode[] {
  const active = pods.filter((pod) => !isFinished(pod));
  const placed = groupedBy(active, ({ nodeName }) => nodeName);
  const nominated = groupedBy(active, (pod) =>
    isQueued(pod, schedulerName) ? pod.nominatedNodeName : undefined,
  );
  return nodes.toSorted(byText(({ name }) => name)).map((node) => ({
    node,
    pods: placed.get(node.name) ?? [],
    nominated: nominated.get(node.name) ?? [],
  }));
}

/**
 * What a node has left for a pod of this priority, after its own pods and nominated pods of equal or higher priority
 * (scheduler: Filter with nominated pods; without affinity, a pod that fits with them also fits without them). `incoming`
 * is not counted. Undefined if the node's allocatable is unknown.
 */
export function resourcesLeftFor(
  incoming: readonly SchedulingPod[],
  priority: number,
  occupied: OccupiedNode,
  loads: Loads,
): NodeResources | undefined {
  if (occupied.node.allocatable === undefined) return undefined;
  const resources = new NodeResources(occupied.node.allocatable, loads.names);
  for (const pod of occupied.pods) resources.add(loads.of(pod));
  for (const pod of occupied.nominated) {
    if (priorityOf(pod) >= priority && !incoming.includes(pod)) resources.add(loads.of(pod));
  }
  return resources;
}

/** `allocatable` is absent if the node does not report it. */
type NodeAllocatable = Pick<ClusterNode, 'name' | 'allocatable'>;

/** Warns about missing node status and names the assumption made instead. */
export function nodeWarnings(nodes: readonly NodeAllocatable[]): readonly Warning[] {
  const unspecified = nodes.filter(({ allocatable }) => allocatable === undefined);
  const uncounted = nodes.filter(({ allocatable }) => allocatable?.has('pods') === false);
  return [
    ...about(
      unspecified,
      'allocatable-unknown',
      'neither status.allocatable nor status.capacity is set, so no pod is assumed to fit',
    ),
    ...about(uncounted, 'pods-not-limited', 'no pod limit is set, so any number of pods is assumed to fit'),
  ];
}

function about(nodes: readonly NodeAllocatable[], code: string, what: string): readonly Warning[] {
  if (nodes.length === 0) return [];
  const names = nodes.map(({ name }) => name).sort();
  return [warning(code, `${names.length === 1 ? 'node' : 'nodes'} ${truncatedList(names)}: ${what}`)];
}
