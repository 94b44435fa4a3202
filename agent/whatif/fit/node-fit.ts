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
import type { Load, Loads } from './load.ts';
import { insufficiencyText, NodeResources } from './node-resources.ts';
import { hasLabels, matchesNodeTerms } from './selectors.ts';

/**
 * Whether a pod could go to a node now. `unschedulable`: not now, and the end of other pods might help; `unresolvable`:
 * it would not help (scheduler: UnschedulableAndUnresolvable).
 */
export type NodeFit =
  | { readonly kind: 'fits' }
  | { readonly kind: 'unschedulable'; readonly reasons: readonly string[] }
  | { readonly kind: 'unresolvable'; readonly reasons: readonly string[] };

/** A pod that looks for a place, with what it takes. */
export interface Placement {
  readonly pod: SchedulingPod;
  readonly load: Load;
}

/**
 * Judges a node for a pod as the filters of the scheduler that are modelled here do: taints (cordon included),
 * node selector and required affinity, resources, number of pods, host ports. `room` is what the node has left, undefined
 * where the node does not say what it has.
 */
export function nodeFit(
  { pod, load }: Placement,
  node: ClusterNode,
  room: NodeResources | undefined,
): NodeFit {
  const unresolvable = [...nodeReasons(pod, node), ...capacityReasons(load, room)];
  if (unresolvable.length > 0) return { kind: 'unresolvable', reasons: unresolvable };
  const lacks = room?.lacks(load) ?? [];
  return lacks.length === 0
    ? { kind: 'fits' }
    : { kind: 'unschedulable', reasons: lacks.map(insufficiencyText) };
}

function capacityReasons(load: Load, room: NodeResources | undefined): readonly string[] {
  if (room === undefined) return ['its status does not say what pods may request of it'];
  return room.lacksForGood(load).map((lack) => `${insufficiencyText(lack)} even if it were empty`);
}

/** What about the node itself keeps the pod away, whatever runs there. */
function nodeReasons(pod: SchedulingPod, node: ClusterNode): readonly string[] {
  const reasons: string[] = [];
  const taint = untolerated(pod, node.taints);
  if (taint !== undefined) reasons.push(`its taint ${taintText(taint)} is not tolerated`);
  if (!hasLabels(node.labels, pod.nodeSelector)) reasons.push('its labels do not meet the node selector');
  if (pod.requiredNodeTerms !== undefined && !matchesNodeTerms(pod.requiredNodeTerms, node)) {
    reasons.push('it does not meet the required node affinity');
  }
  return reasons;
}

/** The first taint that keeps a pod from being scheduled, in the node's order (scheduler: TaintToleration). */
function untolerated(pod: SchedulingPod, taints: readonly Taint[]): Taint | undefined {
  return taints.find(
    (taint) =>
      (taint.effect === 'NoSchedule' || taint.effect === 'NoExecute') &&
      !pod.tolerations.some((toleration) => tolerates(toleration, taint)),
  );
}

/** A node and who is there. */
export interface OccupiedNode {
  readonly node: ClusterNode;
  /** Pods that hold something: scheduled, and not finished. Terminating ones do. */
  readonly pods: readonly SchedulingPod[];
  /** Pods without a node that this one is being made free for. */
  readonly nominated: readonly SchedulingPod[];
}

/** The nodes of a snapshot with their pods, nodes by name; pods on other nodes are in none. */
export function occupiedNodes({ nodes, pods }: ClusterSnapshot): readonly OccupiedNode[] {
  const active = pods.filter((pod) => !isFinished(pod));
  const placed = groupedBy(active, ({ nodeName }) => nodeName);
  const nominated = groupedBy(active, ({ nodeName, nominatedNodeName }) =>
    nodeName === undefined ? nominatedNodeName : undefined,
  );
  return nodes.toSorted(byText(({ name }) => name)).map((node) => ({
    node,
    pods: placed.get(node.name) ?? [],
    nominated: nominated.get(node.name) ?? [],
  }));
}

/**
 * What a node has left for a pod of this priority: its pods take their share, and so do others that it is nominated for
 * and that are as important or more so (scheduler: Filter with nominated pods; without affinity a node that fits with them
 * fits without them too). `incoming` itself takes nothing. Undefined where the node does not say what it has.
 */
export function resourcesLeftFor(
  incoming: readonly SchedulingPod[],
  priority: number,
  occupied: OccupiedNode,
  loads: Loads,
): NodeResources | undefined {
  if (occupied.node.allocatable === undefined) return undefined;
  const room = new NodeResources(occupied.node.allocatable, loads.names);
  for (const pod of occupied.pods) room.add(loads.of(pod));
  for (const pod of occupied.nominated) {
    if (priorityOf(pod) >= priority && !incoming.includes(pod)) room.add(loads.of(pod));
  }
  return room;
}

/** A node, and what pods may request of it; absent where it does not say that. */
type SaidNode = Pick<ClusterNode, 'name' | 'allocatable'>;

/** What nodes do not say of themselves, and what is made of that. */
export function nodeWarnings(nodes: readonly SaidNode[]): readonly Warning[] {
  const silent = nodes.filter(({ allocatable }) => allocatable === undefined);
  const uncounted = nodes.filter(({ allocatable }) => allocatable?.has('pods') === false);
  return [
    ...about(
      silent,
      'allocatable-unknown',
      'neither status.allocatable nor status.capacity is given, so that nothing is known to fit',
    ),
    ...about(
      uncounted,
      'pods-not-limited',
      'it is not given how many pods there may be, so that any number of them is taken to fit',
    ),
  ];
}

function about(nodes: readonly SaidNode[], code: string, what: string): readonly Warning[] {
  if (nodes.length === 0) return [];
  const names = nodes.map(({ name }) => name).sort();
  return [warning(code, `${names.length === 1 ? 'node' : 'nodes'} ${truncatedList(names)}: ${what}`)];
}
