import { isFinished } from '#agent/decide/pods/pod.ts';
import { taintText } from '#agent/decide/taints/taint.ts';
import { tolerates } from '#agent/decide/taints/tolerations.ts';
import type { ClusterNode, ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Taint } from '#agent/model/node.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Notice, remark } from '../notice.ts';
import type { SchedulerRules } from '../releases.ts';
import { taintMatch } from '../taints/taint-match.ts';
import { type FilterFailure, unresolvable } from './filter.ts';
import { hasLabels, matchesNodeTerms } from './selectors.ts';

/** The filter failures that do not depend on the other pods on the node. */
export function nodeFailures(pod: SchedulingPod, node: ClusterNode): readonly FilterFailure[] {
  const failures = untoleratedTaints(pod, node).map((taint) =>
    unresolvable('taint', () => `its taint ${taintText(taint)} is not tolerated${nearMissText(pod, taint)}`),
  );
  if (!hasLabels(node.labels, pod.nodeSelector)) {
    failures.push(unresolvable('node-selector', () => 'its labels do not match the node selector'));
  }
  if (!matchesRequiredTerms(pod, node)) {
    failures.push(unresolvable('node-affinity', () => 'it does not match the required node affinity'));
  }
  return failures;
}

function nearMissText({ tolerations }: SchedulingPod, taint: Taint): string {
  const { toleration, differs } = taintMatch(tolerations, taint);
  return toleration === null ? '' : ` (the closest toleration differs in ${differs.join(' and ')})`;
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

/** Whether terminating pods stay on a node, because it is unreachable. Once it is tainted as out of service, they are removed. */
export function strandsPods({ conditions, taints }: ClusterNode): boolean {
  const hasTaint = (name: string): boolean => taints.some(({ key }) => key === `node.kubernetes.io/${name}`);
  const isUnknown = conditions.some(({ type, status }) => type === 'Ready' && status === 'Unknown');
  return (isUnknown || hasTaint('unreachable')) && !hasTaint('out-of-service');
}

/** Whether a pod waits in the queue of a scheduler; undefined names the default one. */
export function isQueued(pod: SchedulingPod, schedulerName: string | undefined): boolean {
  return isPendingFor(pod, schedulerName) && pod.schedulingGates === undefined;
}

function isPendingFor(pod: SchedulingPod, schedulerName: string | undefined): boolean {
  return pod.nodeName === undefined && !isFinished(pod) && pod.schedulerName === schedulerName;
}

/** A node and its pods. */
export interface OccupiedNode {
  readonly node: ClusterNode;
  /** Scheduled pods that have not finished. Terminating pods still hold their resources. */
  readonly pods: readonly SchedulingPod[];
  /** This scheduler's pending pods that are nominated to this node. */
  readonly nominated: readonly SchedulingPod[];
}

/** The nodes of a snapshot, sorted by name, with their pods. Pods on unknown nodes are dropped. */
export function occupiedNodes(
  { nodes, pods }: ClusterSnapshot,
  rules: SchedulerRules,
  schedulerName?: string,
): readonly OccupiedNode[] {
  const active = pods.filter((pod) => !isFinished(pod));
  const placed = groupedBy(active, ({ nodeName }) => nodeName);
  const keepsNomination = rules.gatedPodsKeepNomination ? isPendingFor : isQueued;
  const nominated = groupedBy(active, (pod) =>
    keepsNomination(pod, schedulerName) ? pod.nominatedNodeName : undefined,
  );
  return nodes.toSorted(byText(({ name }) => name)).map((node) => ({
    node,
    pods: placed.get(node.name) ?? [],
    nominated: nominated.get(node.name) ?? [],
  }));
}

/** `allocatable` is absent if the node does not report it. */
type NodeAllocatable = Pick<ClusterNode, 'name' | 'allocatable'>;

/** Warns about missing node status and names the assumption made instead. */
export function nodeWarnings(nodes: readonly NodeAllocatable[]): readonly Notice[] {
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

function about(nodes: readonly NodeAllocatable[], code: string, what: string): readonly Notice[] {
  if (nodes.length === 0) return [];
  const names = nodes.map(({ name }) => name).sort();
  return [remark(code, `${names.length === 1 ? 'node' : 'nodes'} ${truncatedList(names)}: ${what}`)];
}
