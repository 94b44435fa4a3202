import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { GroupTree } from '../../decide/pods/group-tree.ts';
import { podName } from '../../decide/pods/pod.ts';
import { unresolvedClassRefusal } from '../../decide/pods/priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import type { ClusterSnapshot } from '../../model/cluster.ts';
import { nodeWarnings } from '../fit/node-fit.ts';
import { affinityWarnings, budgetWarnings } from '../fit/selectors.ts';
import { Budgets } from '../preempt/budgets.ts';
import { plannedVictims } from '../preempt/candidate.ts';
import { notModelled, type PodReference } from '../preempt/pending-pod.ts';
import type { PreemptionOutcome, PreemptionPlan, SchedulerRelease } from '../preempt/preemption-plan.ts';
import { preemptionUnits } from '../preempt/units.ts';
import { type Attempt, attemptGroup } from './attempt.ts';
import { infeasibleCandidates, placedCandidates, type Representative } from './candidates.ts';
import { type ClusterVictims, victimsInCluster } from './cluster-victims.ts';
import { type GroupContext, groupContext, groupNotEligible } from './context.ts';
import { findPreemptorGroup, groupLabel, hasQuorum, hierarchyOf, tooDeepText } from './hierarchy.ts';
import { ClusterPlacer, checkPlacement, type GivenPlacement, type PlacedMember } from './placement.ts';
import { groupWarnings, unmodelledOfGroups } from './warnings.ts';

/** The node that a member would be scheduled to. */
interface MemberPlacement {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
}

/**
 * What the scheduler would do for a group. The domain is the cluster: a feasible candidate is a node that gets members,
 * listed with its victims and reprieved pods. Victims elsewhere, from units preempted as a whole, are listed under their
 * own nodes.
 */
export interface GroupPreemptionPlan extends PreemptionPlan {
  readonly nominatedNode: null;
  /** In placement order; empty if the group is not placed. */
  readonly placement: readonly MemberPlacement[];
}

/** The group to plan for, and how. */
export interface GroupQuestion {
  readonly group: PodReference;
  readonly release: SchedulerRelease;
  /** Node names by member name; absent means first fit. Members not listed are not placed. */
  readonly placement?: ReadonlyMap<string, string>;
}

/**
 * Plans workload-aware preemption for a group with pending pods: no victims if enough members fit or the group may not
 * preempt, otherwise the victims across the cluster. Only the root of a hierarchy preempts. The scheduler's placement
 * cannot be predicted, so it is first fit by node name unless given. Rejects an unknown group, one without pending pods,
 * a placement of other pods, and a snapshot without nodes.
 */
export function planGroupPreemption(
  snapshot: ClusterSnapshot,
  question: GroupQuestion,
): Parsed<GroupPreemptionPlan> {
  const { release } = question;
  // 1.36 has no composite groups, so parent references are ignored.
  const compositePodGroups = release === '1.36' ? [] : snapshot.compositePodGroups;
  const tree = new GroupTree({ podGroups: snapshot.podGroups, compositePodGroups });
  const wanted = findPreemptorGroup(snapshot, question.group, tree, release);
  if (!wanted.ok) return wanted;
  const top = tree.withAncestors(wanted.value).at(-1) ?? wanted.value;
  const root = hierarchyOf(top, { ...snapshot, compositePodGroups });
  const tooDeep = tooDeepText(root);
  if (tooDeep !== undefined) return refused(tooDeep);
  const context = groupContext(root, { snapshot, tree, release });
  const { pending } = context;
  const [rejection] = pending.flatMap((pod) => unresolvedClassRefusal(pod) ?? []);
  if (rejection !== undefined) return refused(rejection);
  const core = top === wanted.value ? planForRoot(context, question) : parsed(referToRoot(context));
  if (!core.ok) return core;
  return parsed({
    ...core.value,
    notModelled: [...notModelled(pending, snapshot.pods), ...unmodelledOfGroups(root)],
    warnings: [
      ...pending.flatMap(tolerationWarnings),
      ...pending.flatMap(affinityWarnings),
      ...nodeWarnings(snapshot.nodes),
      ...budgetWarnings(snapshot.budgets),
      ...groupWarnings(root, release),
    ],
  });
}

type PlanCore = Omit<GroupPreemptionPlan, 'notModelled' | 'warnings'>;

function emptyPlan(outcome: PreemptionOutcome, reason: string): PlanCore {
  return {
    outcome,
    reason,
    nominatedNode: null,
    tiedNodes: [],
    victims: [],
    candidates: [],
    placement: [],
  };
}

function referToRoot({ root: { group } }: GroupContext): PlanCore {
  const reason = `it belongs to the ${groupLabel(group)}, which preempts as a whole; ask with --group ${podName(group)}`;
  return emptyPlan('not-eligible', reason);
}

function planForRoot(context: GroupContext, { placement }: GroupQuestion): Parsed<PlanCore> {
  const { root, pending, gated, loads, snapshot } = context;
  const [first] = pending;
  if (first === undefined) {
    return gated > 0
      ? parsed(emptyPlan('not-eligible', 'the scheduling gates of its pods hold them back'))
      : refused(`no pod of ${groupLabel(root.group)} is pending; name a group that waits for nodes`);
  }
  if (placement === undefined) {
    return parsed(planAmong(context, { pod: first, loads }, undefined));
  }
  const given = checkPlacement(placement, root.group.namespace, pending, snapshot);
  return given.ok ? parsed(planAmong(context, { pod: first, loads }, given.value)) : given;
}

function planAmong(
  context: GroupContext,
  representative: Representative,
  given: GivenPlacement | undefined,
): PlanCore {
  const { root, snapshot, tree, priority } = context;
  const candidates = context.nodes.flatMap(({ occupied, resources }) =>
    resources === undefined ? [] : [{ occupied, resources }],
  );
  const placer = new ClusterPlacer(candidates, context.loads, given);
  const assumed = `placement assumed: ${given === undefined ? 'first fit in name order of nodes' : 'as it was given'}`;
  const attempt = attemptGroup(root, placer);
  if (attempt.verdict === 'success' && !wantsMore(context, attempt)) {
    return {
      ...emptyPlan('not-needed', enoughText(context, attempt, assumed)),
      ...placementOf(attempt.placed),
    };
  }
  placer.free(attempt.placed);
  const why =
    attempt.verdict === 'unresolvable'
      ? `it has too few members for its minimum, whatever room is made${gatedText(context)}`
      : groupNotEligible(context);
  if (why !== undefined) return emptyPlan('not-eligible', why);
  // 1.36 also honours groups when the preemptor is a group; it ignores them only for single-pod preemption.
  const units = preemptionUnits(snapshot.pods, tree, '1.37');
  const lower = units.filter((unit) => unit.priority < priority);
  if (lower.length === 0) {
    return emptyPlan('no-candidate', `no pod of the cluster is of lower priority; ${assumed}`);
  }
  const mayMove = given === undefined && context.release === '1.36';
  const search = { root, placer, lower, placedWithout: attempt.placed.length, mayMove };
  const found = victimsInCluster(search, new Budgets(snapshot.budgets));
  if (found !== undefined) return planFor(context, found, representative, assumed);
  return noCandidate(context, placer, given, assumed);
}

/** Called with all lower-priority pods removed: the group either still misses its minimum or gains no member. */
function noCandidate(
  context: GroupContext,
  placer: ClusterPlacer,
  given: GivenPlacement | undefined,
  assumed: string,
): PlanCore {
  const { verdict, placed } = attemptGroup(context.root, placer);
  placer.free(placed);
  const shortOf = verdict === 'success' ? 'more-members' : 'minimum';
  const who =
    shortOf === 'minimum'
      ? 'too few of its members for its minimum would fit'
      : 'no more of its members would fit';
  const representativeOn = (node: string): Representative | undefined => {
    const pod = context.pending.find((one) => given === undefined || given.get(podName(one)) === node);
    return pod && { pod, loads: context.loads };
  };
  return {
    ...emptyPlan('no-candidate', `${who} even without all pods of lower priority; ${assumed}`),
    candidates: infeasibleCandidates(context.nodes, { shortOf, representativeOn }),
  };
}

/** A group that already met its minimum preempts for its remaining members; one that has just reached it does not. */
function wantsMore({ root, pending }: GroupContext, { placed }: Attempt): boolean {
  if (!hasQuorum(root)) return false;
  return root.group.policy?.kind === 'gang' ? placed.length < pending.length : placed.length === 0;
}

function planFor(
  { nodes, root }: GroupContext,
  found: ClusterVictims,
  representative: Representative,
  assumed: string,
): PlanCore {
  const { victims, violatingPods, placed } = found;
  if (victims.length === 0) {
    const reason = `${members(placed.length)} would fit without preemption, though not by first fit as things are; ${assumed}`;
    return { ...emptyPlan('not-needed', reason), ...placementOf(placed) };
  }
  const planned = victims.flatMap((unit) => plannedVictims(unit, violatingPods));
  const victimsText = planned.length === 1 ? '1 pod is preempted' : `${planned.length} pods are preempted`;
  return {
    ...emptyPlan(
      'planned',
      `room is made for ${members(placed.length)} of ${groupLabel(root.group)}, and ${victimsText}; ${assumed}`,
    ),
    victims: planned,
    candidates: placedCandidates(nodes, found, representative),
    ...placementOf(placed),
  };
}

function enoughText({ pending }: GroupContext, { placed }: Attempt, assumed: string): string {
  const who = `${placed.length} of ${members(pending.length)} that ${pending.length === 1 ? 'waits' : 'wait'}`;
  return `${who} ${placed.length === 1 ? 'fits' : 'fit'} without preemption, and that is enough; ${assumed}`;
}

function gatedText({ gated }: GroupContext): string {
  if (gated === 0) return '';
  return gated === 1 ? '; a scheduling gate holds one back' : `; scheduling gates hold ${gated} of them back`;
}

function placementOf(placed: readonly PlacedMember[]): { readonly placement: readonly MemberPlacement[] } {
  const placement = placed.map(
    ({ pod: { namespace, name }, host }): MemberPlacement => ({
      namespace,
      name,
      node: host.occupied.node.name,
    }),
  );
  return { placement };
}

function members(count: number): string {
  return count === 1 ? '1 member' : `${count} members`;
}
