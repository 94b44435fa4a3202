import { type Parsed, parsed } from '../../../config/result.ts';
import { GroupTree } from '../../decide/pods/group-tree.ts';
import { priorityOf } from '../../decide/pods/priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import { truncatedList } from '../../text/sentences.ts';
import { Loads, resourcesOf } from '../fit/load.ts';
import {
  type NodeFit,
  nodeFit,
  nodeWarnings,
  type OccupiedNode,
  occupiedNodes,
  resourcesLeftFor,
} from '../fit/node-fit.ts';
import type { InsufficientResource, NodeResources } from '../fit/node-resources.ts';
import { affinityWarnings, budgetWarnings } from '../fit/selectors.ts';
import { chooseCandidate, feasible, infeasible } from './candidate.ts';
import { Budgets, victimsOnNode } from './node-victims.ts';
import {
  type NominatedNode,
  notEligible,
  notModelled,
  type PodReference,
  pendingPod,
  whyNotAttempted,
} from './pending-pod.ts';
import type {
  PreemptionCandidate,
  PreemptionOutcome,
  PreemptionPlan,
  SchedulerRelease,
} from './preemption-plan.ts';
import { type PreemptionUnit, preemptionUnits, priorityFor } from './units.ts';

/** A node with its filter result for the pending pod. */
interface TriedNode {
  readonly occupied: OccupiedNode;
  readonly resources: NodeResources | undefined;
  readonly fit: NodeFit;
}

/**
 * Plans the scheduler's default preemption for one pending pod: no victims if it fits or may not preempt, otherwise the
 * victims on every feasible node, and the nominated node. All nodes are evaluated, whereas the scheduler samples. Rejects
 * a pod that is missing or not pending, and a snapshot without nodes.
 */
export function planPodPreemption(
  snapshot: ClusterSnapshot,
  wanted: PodReference,
  release: SchedulerRelease,
): Parsed<PreemptionPlan> {
  const found = pendingPod(snapshot, wanted);
  return found.ok ? parsed(planFor(found.value, snapshot, release)) : found;
}

function planFor(pod: SchedulingPod, snapshot: ClusterSnapshot, release: SchedulerRelease): PreemptionPlan {
  const base = {
    notModelled: notModelled([pod], snapshot.pods),
    warnings: [
      ...tolerationWarnings(pod),
      ...affinityWarnings(pod),
      ...nodeWarnings(snapshot.nodes),
      ...budgetWarnings(snapshot.budgets),
    ],
  };
  const held = whyNotAttempted(pod);
  if (held !== undefined) return emptyPlan('not-eligible', held, base);
  const loads = new Loads(resourcesOf([pod]));
  const tried = occupiedNodes(snapshot).map((occupied): TriedNode => {
    const resources = resourcesLeftFor([pod], priorityOf(pod), occupied, loads);
    return { occupied, resources, fit: nodeFit({ pod, load: loads.of(pod) }, occupied.node, resources) };
  });
  const fitting = tried.filter(({ fit }) => fit.kind === 'fits');
  const [first] = fitting;
  if (first !== undefined) {
    const reason = `it fits on ${first.occupied.node.name} without preemption (on ${fitting.length} of ${nodes(tried.length)})`;
    return emptyPlan('not-needed', reason, base);
  }
  const tree = new GroupTree(snapshot);
  const why = notEligible(pod, nominatedNode(pod, tried, tree, release));
  if (why !== undefined) return emptyPlan('not-eligible', why, base);
  const lower = lowerUnitsByNode(pod, preemptionUnits(snapshot.pods, tree, release));
  const budgets = new Budgets(snapshot.budgets);
  const candidates = tried.map((node) =>
    candidateOf(pod, node, { lower: lower.get(node.occupied.node.name) ?? [], loads, budgets }),
  );
  return chosenPlan(candidates, noneText(tried), base);
}

/** Why there is no candidate, distinguishing insufficient resources from unresolvable failures. */
function noneText(tried: readonly TriedNode[]): string {
  const none = `none of ${nodes(tried.length)} would take it`;
  const isAnyShort = tried.some(({ fit }) => fit.kind === 'unschedulable');
  return isAnyShort ? `${none} even without all pods of lower priority` : `${none}, regardless of preemption`;
}

type PlanBase = Pick<PreemptionPlan, 'notModelled' | 'warnings'>;

function emptyPlan(outcome: PreemptionOutcome, reason: string, base: PlanBase): PreemptionPlan {
  return { outcome, reason, nominatedNode: null, tiedNodes: [], victims: [], candidates: [], ...base };
}

function chosenPlan(
  candidates: readonly PreemptionCandidate[],
  none: string,
  base: PlanBase,
): PreemptionPlan {
  const choice = chooseCandidate(candidates.filter((candidate) => candidate.feasible));
  if (choice === undefined) {
    return { ...emptyPlan('no-candidate', `no candidate node: ${none}`, base), candidates };
  }
  const { chosen, tiedNodes, because } = choice;
  const tie =
    tiedNodes.length === 0
      ? ''
      : `; ${truncatedList(tiedNodes)} are equal, and the scheduler takes any of them`;
  return {
    outcome: 'planned',
    reason: `${chosen.node} is nominated: ${because}${tie}`,
    nominatedNode: chosen.node,
    tiedNodes,
    victims: chosen.victims,
    candidates,
    ...base,
  };
}

interface SearchInputs {
  readonly lower: readonly PreemptionUnit[];
  readonly loads: Loads;
  readonly budgets: Budgets;
}

/** Only unschedulable nodes are tried; preemption cannot resolve taints and the like. */
function candidateOf(
  pod: SchedulingPod,
  { occupied, resources, fit }: TriedNode,
  { lower, loads, budgets }: SearchInputs,
): PreemptionCandidate {
  const { name } = occupied.node;
  const reasons = fit.kind === 'fits' ? [] : fit.reasons;
  const because = reasons.join('; ');
  if (resources === undefined || fit.kind !== 'unschedulable') {
    return infeasible(name, `${because}: preemption would not help`);
  }
  if (lower.length === 0) return infeasible(name, `${because}, and no pod here is of lower priority`);
  const search = { nodeName: name, resources, lower, incoming: loads.of(pod), loads };
  const victims = victimsOnNode(search, budgets);
  return victims === undefined
    ? infeasible(name, `${because}, and ${stillMissingText(resources.shortages(search.incoming))}`)
    : feasible(name, victims);
}

/** What is still missing with all lower-priority pods removed: only host ports, or resources. */
function stillMissingText(shortages: readonly InsufficientResource[]): string {
  const ports = shortages.filter(({ kind }) => kind === 'port').length;
  const port = ports === 1 ? 'the port' : 'ports';
  return ports > 0 && ports === shortages.length
    ? `${port} would still be taken without all pods of lower priority`
    : 'still too little without all pods of lower priority';
}

/** Potential victims, indexed by every node that they have pods on. */
function lowerUnitsByNode(
  pod: SchedulingPod,
  units: readonly PreemptionUnit[],
): ReadonlyMap<string, readonly PreemptionUnit[]> {
  const byNode = new Map<string, PreemptionUnit[]>();
  for (const unit of units) {
    if (unit.priority >= priorityOf(pod)) continue;
    for (const node of new Set(unit.pods.map(({ nodeName }) => nodeName ?? ''))) {
      const others = byNode.get(node);
      if (others === undefined) byNode.set(node, [unit]);
      else others.push(unit);
    }
  }
  return byNode;
}

function nominatedNode(
  pod: SchedulingPod,
  tried: readonly TriedNode[],
  tree: GroupTree,
  release: SchedulerRelease,
): NominatedNode | undefined {
  const node = tried.find(({ occupied }) => occupied.node.name === pod.nominatedNodeName);
  if (node === undefined) return undefined;
  const lower = node.occupied.pods.filter((one) => priorityFor(one, tree, release) < priorityOf(pod));
  return { fit: node.fit, lower };
}

function nodes(count: number): string {
  return count === 1 ? '1 node' : `${count} nodes`;
}
