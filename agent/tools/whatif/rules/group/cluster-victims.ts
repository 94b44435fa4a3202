import { podName } from '#agent/decide/pods/pod.ts';
import { byNumber, orderedBy } from '#agent/text/ordered-by.ts';
import { Budgets } from '../preempt/budgets.ts';
import { CHEAPEST_FIRST, feasible, plannedVictims } from '../preempt/candidate.ts';
import { type NodeVictims, reprieveInTurn } from '../preempt/node-victims.ts';
import type { PreemptionCandidate } from '../preempt/preemption-plan.ts';
import { FixedAssignment, type MemberAssignment, movingAssignment } from './assignment.ts';
import { tryGroup } from './attempt.ts';
import type { GroupContext } from './context.ts';
import { type CheaperPlacement, type GroupShortfall, placementOf } from './group-plan.ts';
import { ClusterPlacer, type PlacedMember } from './placement.ts';

/** The victims across the cluster, and the resulting placement. */
export interface ClusterVictims extends NodeVictims {
  readonly placed: readonly PlacedMember[];
  /** The child groups that miss their minimum even with all potential victims removed. */
  readonly shortfalls: readonly GroupShortfall[];
}

/**
 * Selects the victims for a group (scheduler: pod group preemption, with the cluster as one domain). Removes all
 * lower-priority units and places the group, then reprieves each unit with which the assignment still holds: budget
 * violators first, most important first. The victims stay removed from the placer. Returns undefined, with all units
 * removed, if the group cannot be placed even then.
 */
export function victimsInCluster(
  placer: ClusterPlacer,
  assign: (placed: readonly PlacedMember[]) => MemberAssignment,
): ClusterVictims | undefined {
  const { root, lower, snapshot, rules } = placer.context;
  for (const unit of lower) placer.removeUnit(unit);
  const { placed, shortfalls } = tryGroup(root, placer);
  if (placed.length === 0) return undefined;
  const assignment = assign(placed);
  const budgets = new Budgets(snapshot.budgets, rules.victims);
  const found = reprieveInTurn(budgets.split(lower), (unit) => {
    placer.reprieve(unit);
    const fits = assignment.fitsAfterReprieve(unit);
    if (!fits) placer.removeUnit(unit);
    return fits;
  });
  return { ...found, placed: assignment.placed(), shortfalls };
}

/** Limits the search for a cheaper placement to a few seconds, since it is optional. */
const MAX_STEPS = 1_000_000;

/**
 * Searches for a placement with the same number of members but cheaper victims, by letting members move for each reprieve. The
 * search is greedy, so it can miss one. Its result is planned again as a given placement, so that `--placement` reproduces it.
 */
export function cheaperPlacement(
  context: GroupContext,
  planned: ClusterVictims,
): CheaperPlacement | undefined {
  const mobility = { root: context.root, required: planned.placed.length, maxSteps: MAX_STEPS };
  const free = new ClusterPlacer(context, undefined);
  const moved = victimsInCluster(free, (placed) => movingAssignment(free, placed, mobility));
  if (moved === undefined || BY_COST(moved, planned) >= 0) return undefined;
  const placement = placementOf(moved.placed);
  const pinned = new ClusterPlacer(context, new Map(placement.map((place) => [podName(place), place.node])));
  const found = victimsInCluster(pinned, (placed) => new FixedAssignment(pinned, placed));
  if (found?.placed.length !== placement.length || BY_COST(found, planned) >= 0) return undefined;
  return { placement, victims: found.victims.flatMap((unit) => plannedVictims(unit, found.violatingPods)) };
}

/** Orders by the scheduler's criteria for nodes, then prefers single pods to groups as victims. Start times are ignored. */
const BY_COST = orderedBy<ClusterVictims>(
  (a, b) => CHEAPEST_FIRST(costOf(a), costOf(b)),
  byNumber(({ victims }) => victims[0]?.rank ?? 0),
);

function costOf(found: ClusterVictims): PreemptionCandidate {
  return { ...feasible('', { ...found, spared: [] }), latestStartTime: null };
}
