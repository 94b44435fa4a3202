import { podName } from '#agent/decide/pods/pod.ts';
import { byNumber, orderedBy } from '#agent/text/ordered-by.ts';
import { Caveats } from '../fit/filter.ts';
import { CHEAPEST_FIRST, feasible, plannedVictims } from '../preempt/candidate.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import type { PreemptionCandidate } from '../preempt/preemption-plan.ts';
import { preemptFor } from './cluster-victims.ts';
import type { GroupContext } from './context.ts';
import {
  type GroupRun,
  joinedVictims,
  type OtherPods,
  preemptionsOf,
  runGroupCycles,
} from './group-cycles.ts';
import { type CheaperPlacement, placementOf } from './group-plan.ts';

/** Limits the search to about a second, since it is optional. */
const MAX_STEPS = 1_000_000;

/**
 * Searches for a placement with the same number of members but cheaper victims, by letting members move for each reprieve. The
 * search is greedy, so it can miss one. Its result is planned again as a given placement, so that `--placement` reproduces it.
 */
export function cheaperPlacement(
  start: GroupContext,
  others: OtherPods,
  run: GroupRun,
): CheaperPlacement | undefined {
  const preemptions = preemptionsOf(run);
  const context = preemptions[0]?.placer.context;
  if (context === undefined) return undefined;
  const planned = joinedVictims(preemptions);
  const { found } = preemptFor({ ...context, draw: undefined, caveats: new Caveats() }, MAX_STEPS);
  if (found === undefined || BY_COST(found, planned) >= 0) return undefined;
  const waiting = new Set(context.pending.map(podName));
  const members = [...run.bound.filter(({ pod }) => !waiting.has(podName(pod))), ...found.assignment.placed];
  const given = new Map(members.map(({ pod, node }) => [podName(pod), node.name]));
  const pinned = runGroupCycles({ ...start, given, caveats: new Caveats() }, others);
  const cheaper = joinedVictims(preemptionsOf(pinned));
  if (pinned.bound.length < run.bound.length || BY_COST(cheaper, planned) >= 0) return undefined;
  return {
    placement: placementOf(pinned.bound),
    victims: cheaper.victims.flatMap((unit) => plannedVictims(unit, cheaper.violatingPods)),
  };
}

/** Orders by the scheduler's criteria for nodes, then prefers single pods to groups as victims. Start times are ignored. */
const BY_COST = orderedBy<NodeVictims>(
  (a, b) => CHEAPEST_FIRST(costOf(a), costOf(b)),
  byNumber(({ victims }) => victims[0]?.rank ?? 0),
);

function costOf(found: NodeVictims): PreemptionCandidate {
  return { ...feasible('', { ...found, spared: [] }), latestStartTime: null };
}
