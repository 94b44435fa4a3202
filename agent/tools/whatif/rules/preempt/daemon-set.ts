// Plans for a DaemonSet, which needs a pod on every eligible node, so free resources on another node do not help.

import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { nodeFailures } from '../fit/node-fit.ts';
import { isSuccess, type PreemptionOutcome, type PreemptionPlan } from './preemption-plan.ts';
import { JUST_CREATED, type Planner, victimsWith } from './replicas.ts';
import { type WorkloadChange, withoutPods, withPods } from './workload-change.ts';

/** Worst first, with the words for the nodes that have the outcome. */
const OUTCOME_WORDS: readonly (readonly [PreemptionOutcome, string])[] = [
  ['no-candidate', 'stays pending on'],
  ['not-eligible', 'has to wait on'],
  ['not-known', 'may not fit on'],
  ['planned', 'preempts on'],
];

type PodsPlanner = (newPods: readonly SchedulingPod[]) => Parsed<PreemptionPlan>;

/**
 * Tries a pod on each eligible node that has none, or whose pod is replaced. Returns the plan for the node with the worst outcome,
 * whose queue has the pods of the other nodes where the pod may not fit. Undefined if no pod is created.
 */
export function planDaemonSet(change: WorkloadChange, planOn: Planner): Parsed<PreemptionPlan> | undefined {
  const { snapshot } = change;
  const template = { ...(change.newPods[0] ?? change.template), name: change.template.name };
  const work = daemonWorkOf(change);
  if (work === undefined) return undefined;
  const { targets, replaced, isRollout } = work;
  const planWith: PodsPlanner = (newPods) => planOn(withPods(withoutPods(snapshot, replaced), newPods));

  // One cycle finds all the nodes where the pod fits. If no node is eligible, it also gives the reason for each.
  const anywhere = planWith([template]);
  if (
    !anywhere.ok ||
    targets.length === 0 ||
    (template.schedulingGates ?? template.podGroupName) !== undefined
  )
    return anywhere;
  const fittingNodes = new Set(mayCompete(template) ? [] : anywhere.value.scores?.map(({ node }) => node));
  const uncertainNodes = targets.filter((node) => !fittingNodes.has(node));
  const ownPods = new Map(change.newPods.map((pod, index) => [snapshot.nodes[index]?.name, pod]));
  const podFor = (node: string): SchedulingPod =>
    pinnedTo(node, { ...(ownPods.get(node) ?? template), name: template.name });
  const plan = planWorstNode(
    podFor,
    uncertainNodes.length > 0 ? uncertainNodes : targets.slice(0, 1),
    needText(work, change),
    planWith,
  );
  if (!plan.ok) return plan;
  const { outcome, workloadVictims, placed = [] } = plan.value;
  const nodes = [...targets.filter((node) => fittingNodes.has(node)), ...placed.map(({ node }) => node)];
  // A rollout stops at the first node where the pod stays pending, and takes the nodes in no particular order.
  const mayStop = isRollout && outcome !== 'planned' && workloadVictims?.length !== 0;
  return parsed({
    ...plan.value,
    workloadVictims: mayStop ? undefined : workloadVictims,
    placed: nodes.map((node) => ({ pod: template, node })),
  });
}

/** The nodes that get a new pod, and the old pods that are deleted first. */
interface Work {
  readonly targets: readonly string[];
  readonly replaced: readonly SchedulingPod[];
  readonly isRollout: boolean;
}

/** The nodes that need a new pod, and the pods to replace; undefined if every eligible node keeps its pod. */
export function daemonWorkOf({ template, snapshot, state, rollout }: WorkloadChange): Work | undefined {
  const eligible = snapshot.nodes
    .filter((node) => nodeFailures(template, node).length === 0)
    .map(({ name }) => name)
    .sort();
  const own = snapshot.pods.filter((pod) => isReplicaOf(pod, template));
  const served = new Set(
    own.filter((pod) => !pod.terminating && !isFinished(pod)).map(({ nodeName }) => nodeName),
  );
  const unserved = eligible.filter((node) => !served.has(node));
  const isRollout =
    rollout !== 'none' && (state === 'changed' || (state === 'unknown' && unserved.length === 0));
  const targets = isRollout ? eligible : unserved;
  if (targets.length === 0 && eligible.length > 0) return undefined;
  const replaced = own.filter(
    ({ nodeName }) =>
      nodeName === undefined || unserved.includes(nodeName) || (isRollout && rollout === 'old-first'),
  );
  return { targets, replaced, isRollout };
}

function needText({ targets, isRollout }: Work, { rollout }: WorkloadChange): string {
  const count = targets.length === 1 ? '1 node' : `${targets.length} nodes`;
  if (!isRollout) return `the DaemonSet needs a new pod on ${count}`;
  const surge = rollout === 'new-first' ? ', where the old pod stays until the new one runs' : '';
  return `the DaemonSet replaces its pod on ${count}${surge}`;
}

/** Whether the DaemonSet's pod on one node can keep its pod off another node. */
function mayCompete({
  podAffinity,
  spreadConstraints,
  volumeClaims,
  resourceClaims,
}: SchedulingPod): boolean {
  return (podAffinity ?? spreadConstraints ?? volumeClaims ?? resourceClaims) !== undefined;
}

function planWorstNode(
  podFor: (node: string) => SchedulingPod,
  nodes: readonly string[],
  need: string,
  planWith: PodsPlanner,
): Parsed<PreemptionPlan> {
  const sibling = (node: string): SchedulingPod => {
    const pod = podFor(node);
    return { ...pod, name: `${pod.name}#${node}`, createdAt: JUST_CREATED };
  };
  const planFor = (node: string): Parsed<PreemptionPlan> =>
    planWith([...nodes.filter((other) => other !== node).map(sibling), podFor(node)]);
  const last = nodes.at(-1) ?? '';
  const lastNodePlan = planFor(last);
  if (!lastNodePlan.ok) return lastNodePlan;
  const outcomes = new Map(lastNodePlan.value.queue?.map((pod) => [podName(pod), pod.outcome]));
  outcomes.set(podName(sibling(last)), lastNodePlan.value.outcome);
  const outcomeOn = (node: string): PreemptionOutcome => outcomes.get(podName(sibling(node))) ?? 'not-known';
  const setbacks = OUTCOME_WORDS.map(([outcome, words]) => ({
    words,
    where: nodes.filter((node) => outcomeOn(node) === outcome),
  })).filter(({ where }) => where.length > 0);
  const worst = setbacks[0]?.where.at(-1) ?? last;
  const plan = worst === last ? lastNodePlan : planFor(worst);
  if (!plan.ok) return plan;
  const summary = setbacks.map(({ words, where }) => `${words} ${truncatedList(where)}`).join(' and ');
  const { outcome, reason } = plan.value;
  // Omit the reason for the other outcomes: it compares nodes, and this pod has no choice of node.
  const cause = outcome === 'not-known' || outcome === 'not-eligible' ? `; ${reason}` : '';
  return parsed({
    ...plan.value,
    workloadVictims: victimsWith(plan.value, nodes.map(sibling)),
    placed: nodes.filter((node) => isSuccess(outcomeOn(node))).map((node) => ({ pod: podFor(node), node })),
    reason: `${need}, and ${summary || 'finds room there'}${cause}`,
    candidates: plan.value.candidates.filter(({ node }) => node === worst),
    rejectedNodes: plan.value.rejectedNodes?.filter(({ node }) => node === worst),
  });
}

/** Pins a pod to a node as the DaemonSet controller does, by replacing its required node affinity with the node's name. */
export function pinnedTo(node: string, template: SchedulingPod): SchedulingPod {
  const matchFields = [{ key: 'metadata.name', operator: 'In', values: [node] }];
  return { ...template, requiredNodeTerms: [{ matchExpressions: [], matchFields }] };
}

/** Whether the pod's node affinity is the one that the DaemonSet controller sets, which nobody can loosen. */
export function isPinnedDaemon({ controllerKind, requiredNodeTerms = [] }: SchedulingPod): boolean {
  return (
    controllerKind === 'DaemonSet' &&
    requiredNodeTerms.some(({ matchFields }) => matchFields.some(({ operator }) => operator === 'In'))
  );
}
