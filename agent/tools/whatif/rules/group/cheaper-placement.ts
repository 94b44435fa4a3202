import { podName } from '../../../../decide/pods/pod.ts';
import { byNumber, orderedBy } from '../../../../text/ordered-by.ts';
import { CHEAPEST_FIRST, feasible, plannedVictims } from '../preempt/candidate.ts';
import type { PreemptionCandidate } from '../preempt/preemption-plan.ts';
import { FixedAssignment, movingAssignment } from './assignment.ts';
import { type ClusterVictims, victimsInCluster } from './cluster-victims.ts';
import type { GroupContext } from './context.ts';
import { type CheaperPlacement, placementOf } from './group-plan.ts';
import { ClusterPlacer } from './placement.ts';

/** The search is optional, so it gets a few seconds at most. */
const MAX_STEPS = 1_000_000;

/**
 * Looks for a placement of as many members with cheaper victims, by letting members move for each reprieve. The search is
 * greedy, so it can miss one. What it finds is planned again as a given placement, so that `--placement` repeats it.
 */
export function cheaperPlacement(
  context: GroupContext,
  planned: ClusterVictims,
): CheaperPlacement | undefined {
  const mobility = { root: context.root, required: planned.placed.length, maxSteps: MAX_STEPS };
  const free = new ClusterPlacer(context, undefined);
  const moved = victimsInCluster(context, free, (placed) => movingAssignment(free, placed, mobility));
  if (moved === undefined || BY_COST(moved, planned) >= 0) return undefined;
  const placement = placementOf(moved.placed);
  const pinned = new ClusterPlacer(context, new Map(placement.map((place) => [podName(place), place.node])));
  const found = victimsInCluster(context, pinned, (placed) => new FixedAssignment(pinned, placed));
  if (found?.placed.length !== placement.length || BY_COST(found, planned) >= 0) return undefined;
  return { placement, victims: found.victims.flatMap((unit) => plannedVictims(unit, found.violatingPods)) };
}

/** As the scheduler compares nodes, then single pods before groups. Younger victims alone are no reason to move. */
const BY_COST = orderedBy<ClusterVictims>(
  (a, b) => CHEAPEST_FIRST(costOf(a), costOf(b)),
  byNumber(({ victims }) => victims[0]?.rank ?? 0),
);

function costOf(found: ClusterVictims): PreemptionCandidate {
  return { ...feasible('', { ...found, spared: [] }), latestStartTime: null };
}
