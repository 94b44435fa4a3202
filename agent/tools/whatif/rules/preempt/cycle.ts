import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { Caveats, Unknown } from '../fit/filter.ts';
import { PodFilters } from '../fit/pod-filters.ts';
import type { VictimRules } from '../releases.ts';
import { type NodeScore, scoreNodes } from '../score/score-nodes.ts';
import { Budgets } from './budgets.ts';
import { chooseCandidate, feasible, type NodeChoice } from './candidate.ts';
import { type NodeVictims, VictimSearch } from './node-victims.ts';
import { whyNotEligibleToPreempt } from './pending-pod.ts';
import type { PreemptionCandidate } from './preemption-plan.ts';
import { asSeenFromNodes, type PreemptionUnit, preemptionUnits, priorityFor } from './units.ts';

interface CycleBase {
  readonly pod: SchedulingPod;
  readonly cluster: Cluster;
  readonly filters: PodFilters;
}

export interface FittingCycle extends CycleBase {
  readonly outcome: 'not-needed';
  readonly node: ClusterNode;
  /** The scores of all nodes that fit, best first. */
  readonly scores: readonly NodeScore[];
}

export interface PreemptingCycle extends CycleBase {
  readonly outcome: 'planned';
  readonly node: ClusterNode;
  readonly found: NodeVictims;
  readonly choice: NodeChoice;
  /** The feasible candidates, by node name. */
  readonly candidates: ReadonlyMap<string, PreemptionCandidate>;
  readonly search: VictimSearch;
}

/** The result of one scheduling cycle for one pod, with the state that is needed to explain it. */
export type Cycle =
  | FittingCycle
  | PreemptingCycle
  | (CycleBase & { readonly outcome: 'no-candidate'; readonly search: VictimSearch })
  | (CycleBase & { readonly outcome: 'not-eligible'; readonly why: string });

/** Filters and scores all nodes, and tries preemption if none fits. The scheduler only samples a large cluster. */
export function runCycle(pod: SchedulingPod, cluster: Cluster): Cycle {
  const filters = new PodFilters(pod, cluster);
  const base = { pod, cluster, filters };
  const nodes = [...cluster.nodes.values()].filter(({ node }) => filters.fits(node));
  if (nodes.length === 0) return preempt(base);
  const scores = scoreNodes({ pod, nodes, cluster, caveats: filters.caveats });
  // The nominated node is taken if it fits, whatever its score.
  const chosen = scores.find(({ node }) => node === pod.nominatedNodeName) ?? scores[0];
  const { node } = nodes.reduce((first, one) => (one.node.name === chosen?.node ? one : first));
  return { ...base, outcome: 'not-needed', node, scores };
}

function preempt(base: CycleBase): Cycle {
  const { pod, cluster, filters } = base;
  const { snapshot, rules } = cluster;
  const tree = new GroupTree(snapshot, rules.groups.maxDepth);
  const nominated = cluster.nodes.get(pod.nominatedNodeName ?? '');
  const awaited =
    nominated === undefined || filters.status(nominated.node) === 'unresolvable'
      ? []
      : nominated.pods.filter((one) => priorityFor(one, tree, rules.victims) < priorityOf(pod));
  const why = whyNotEligibleToPreempt(pod, awaited);
  if (why !== undefined) return { ...base, outcome: 'not-eligible', why };
  const search = new VictimSearch(
    filters,
    cluster,
    unitsForOnePod(priorityOf(pod), cluster, filters.caveats),
    new Budgets(snapshot.budgets, rules.victims, filters.caveats),
  );
  const candidates = new Map<string, PreemptionCandidate>();
  const results = new Map<PreemptionCandidate, { node: ClusterNode; found: NodeVictims }>();
  for (const { node } of cluster.nodes.values()) {
    const found = filters.status(node) === 'unschedulable' ? search.victimsOn(node) : undefined;
    if (found === undefined) continue;
    // Nodes are compared by the victims' own priorities, even where their groups' decide who is a victim.
    const candidate = feasible(node.name, found, priorityOf);
    candidates.set(node.name, candidate);
    results.set(candidate, { node, found });
  }
  const choice = chooseCandidate([...candidates.values()]);
  const result = choice && results.get(choice.chosen);
  return choice === undefined || result === undefined
    ? { ...base, outcome: 'no-candidate', search }
    : { ...base, outcome: 'planned', ...result, choice, candidates, search };
}

/** The units that a preemptor of this priority may preempt. A unit includes its members on nodes outside the snapshot. */
export function unitsBelow(
  priority: number,
  cluster: Cluster,
  victims = cluster.rules.victims,
): readonly PreemptionUnit[] {
  return unitsToCheck(priority, cluster, victims).filter((unit) => unit.priority < priority);
}

/** Like `unitsBelow`, for a preemptor that tries one node at a time. */
export function unitsForOnePod(
  priority: number,
  cluster: Cluster,
  caveats: Caveats,
): readonly PreemptionUnit[] {
  const units = unitsToCheck(priority, cluster, cluster.rules.victims).flatMap(asSeenFromNodes);
  for (const unit of units.filter(({ isMixed }) => isMixed)) {
    const here = unit.pods.filter(({ nodeName }) => nodeName === unit.seenFrom).map(priorityOf);
    if (new Set(here).size > 1 && Math.min(...here) < priority)
      caveats.assumptions.add(
        `the group ${podName(unit)} has the priority of its first pod by name on each node; its pods differ, and the scheduler may take that of another`,
      );
  }
  return units.filter((unit) => unit.priority < priority);
}

/** The units of all groups, and of the other pods that are below this priority. */
function unitsToCheck(
  priority: number,
  { snapshot, nodes, rules }: Cluster,
  victims: VictimRules,
): readonly PreemptionUnit[] {
  const pods = snapshot.pods.filter(
    ({ podGroupName, nodeName = '' }) => podGroupName !== undefined && !nodes.has(nodeName),
  );
  for (const node of nodes.values()) {
    for (const pod of node.pods)
      if (pod.podGroupName !== undefined || priorityOf(pod) < priority) pods.push(pod);
  }
  return preemptionUnits(pods, new GroupTree(snapshot, rules.groups.maxDepth), victims);
}

/** Whether the pod gets a node, with or without preemption. */
export function isPlaced(cycle: Cycle): cycle is FittingCycle | PreemptingCycle {
  return cycle.outcome === 'not-needed' || cycle.outcome === 'planned';
}

export function victimsOf(cycle: Cycle): readonly SchedulingPod[] {
  return cycle.outcome === 'planned' ? cycle.found.victims.flatMap(({ pods }) => pods) : [];
}

/** The unknowns that could change the result. A further restriction does not matter if the pod has no node anyway. */
export function decisiveUnknowns(cycle: Cycle): readonly Unknown[] {
  return cycle.filters.caveats.unknowns.filter(
    ({ effect }) =>
      effect === 'either' || (effect === 'restricts' ? isPlaced(cycle) : cycle.outcome !== 'not-needed'),
  );
}
