// Warnings about the nodes that a plan puts new pods on.

import { podName } from '#agent/decide/pods/pod.ts';
import { isCordonTaint } from '#agent/decide/taints/taint.ts';
import type { ClusterNode, ClusterSnapshot } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { placementProblems } from '../rules/kubelet/placement-problems.ts';
import { type Notice, remark } from '../rules/notice.ts';
import type { PlacedPod, PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import { withImpliedConditions } from '../rules/taints/expected-taints.ts';

type Nodes = ReadonlyMap<string, ClusterNode>;

export function placementNotices(plan: PreemptionPlan, snapshot: ClusterSnapshot): readonly Notice[] {
  const { placed = [] } = plan;
  const nodes: Nodes = new Map(snapshot.nodes.map((node) => [node.name, withImpliedConditions(node)]));
  const distinct = [...new Map(placed.map((one) => [`${podName(one.pod)} ${one.node}`, one])).values()];
  return [
    ...distinct.flatMap((one) => problemsOf(one, nodes)),
    ...tiedNodeRemarks(plan, nodes),
    ...cordonRemarks(distinct, nodes),
  ];
}

function problemsOf({ pod, node: name }: PlacedPod, nodes: Nodes): readonly Notice[] {
  const node = nodes.get(name);
  return node === undefined ? [] : placementProblems(pod, node);
}

/**
 * Warns if the pod would have a problem on a tied node that the plan does not use, since the scheduler picks among tied nodes at
 * random.
 */
function tiedNodeRemarks({ placed = [], tiedNodes }: PreemptionPlan, nodes: Nodes): readonly Notice[] {
  const [first] = placed;
  if (first === undefined) return [];
  const used = new Set(placed.map(({ node }) => node));
  const problems = tiedNodes.flatMap((node) => (used.has(node) ? [] : problemsOf({ ...first, node }, nodes)));
  return problems
    .slice(0, 1)
    .map(({ message }) =>
      remark('tied-node-unfit', `the scheduler may pick a tied node instead, and ${message}`),
    );
}

/** Warns about pods that are placed on cordoned nodes, except a DaemonSet's, which are meant to run there and survive a drain. */
function cordonRemarks(placed: readonly PlacedPod[], nodes: Nodes): readonly Notice[] {
  const affected = placed.filter(
    ({ pod, node }) =>
      pod.controllerKind !== 'DaemonSet' && nodes.get(node)?.taints.some(isCordonTaint) === true,
  );
  const names = [...new Set(affected.map(({ node }) => node))].sort();
  if (names.length === 0) return [];
  const subject =
    names.length === 1 ? `node ${truncatedList(names)} is` : `nodes ${truncatedList(names)} are`;
  const pods = truncatedList([...new Set(affected.map(({ pod }) => podName(pod)))]);
  const message = `${subject} cordoned, so a drain may soon evict ${pods}, whose tolerations ignore the cordon`;
  return [remark('node-cordoned', message)];
}
