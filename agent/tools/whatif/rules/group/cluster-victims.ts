import { podName } from '#agent/decide/pods/pod.ts';
import { type Cluster, withPodsGone } from '../fit/cluster.ts';
import { type BudgetSplit, Budgets } from '../preempt/budgets.ts';
import { unitsBelow } from '../preempt/cycle.ts';
import { type NodeVictims, reprieveInTurn } from '../preempt/node-victims.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import { FixedAssignment } from './assignment.ts';
import { type GroupAttempt, tryGroup } from './attempt.ts';
import type { GroupContext } from './context.ts';
import { minimumOf } from './hierarchy.ts';
import { type Mobility, movingAssignment } from './moving-assignment.ts';
import { MemberPlacer } from './placement.ts';
import { VictimRanking } from './victim-ranking.ts';

/** The units that a group may preempt, and the cluster without them. */
interface PossibleVictims {
  /** Most important first. */
  readonly units: readonly PreemptionUnit[];
  readonly split: BudgetSplit;
  readonly cleared: Cluster;
}

/** Kept for each cluster, since a plan can preempt on the same one many times. A cluster serves the plan of one group. */
const POSSIBLE_VICTIMS = new WeakMap<Cluster, PossibleVictims>();

export function possibleVictims({ cluster, priority, rules, caveats }: GroupContext): PossibleVictims {
  const known = POSSIBLE_VICTIMS.get(cluster);
  if (known !== undefined) return known;
  const units = unitsBelow(priority, cluster, rules.victims).toSorted(BY_IMPORTANCE);
  for (const unit of units.filter(({ isMixed }) => isMixed === true)) {
    caveats.assumptions.add(
      `the group ${podName(unit)} has the priority ${unit.priority}; its pods differ, and the scheduler may take that of any of them`,
    );
  }
  const split = new Budgets(cluster.snapshot.budgets, rules.victims, caveats).split(units);
  const possible = {
    units,
    split,
    cleared: withPodsGone(
      cluster,
      units.flatMap(({ pods }) => pods),
    ),
  };
  POSSIBLE_VICTIMS.set(cluster, possible);
  return possible;
}

/** The victims across the cluster, and the members that they make room for. */
export interface ClusterVictims extends NodeVictims {
  readonly assignment: FixedAssignment;
}

/** The attempt to place a group with all its possible victims removed. There are no victims if even that one fails. */
export interface GroupPreemption {
  readonly placer: MemberPlacer;
  readonly attempt: GroupAttempt;
  readonly found?: ClusterVictims;
}

/** Bounds the time for a large group under 1.36, which is placed again for each of thousands of reprieved pods. */
const MAX_STEPS = 3_000_000;

/**
 * Selects the victims for a group (scheduler: pod group preemption, with the cluster as one domain). Removes all lower-priority
 * units and places the group, then reprieves each unit with which the assignment still holds: budget violators first, most important
 * first. With `searchSteps`, the members may move for that many steps, whatever the release.
 */
export function preemptFor(context: GroupContext, searchSteps?: number): GroupPreemption {
  const { root, rules, effort, caveats } = context;
  const { units, split, cleared } = possibleVictims(context);
  const ranking = rules.ranksNodesByVictims ? new VictimRanking(units, split.violatingPods) : undefined;
  const placer = new MemberPlacer(context, cleared, ranking);
  const attempt = tryGroup(placer);
  if (attempt.placed.length === 0) return { placer, attempt };
  effort.steps += units.length;
  const mobility: Mobility =
    searchSteps === undefined
      ? {
          required: Math.max(1, minimumOf(root.group) - root.running.length),
          maxSteps: context.given === undefined ? effort.steps + MAX_STEPS : Number.POSITIVE_INFINITY,
        }
      : { required: attempt.placed.length, maxSteps: effort.steps + searchSteps };
  const assignment =
    rules.movesMembersToReprieve || searchSteps !== undefined
      ? movingAssignment(placer, attempt.placed, mobility, units)
      : new FixedAssignment(placer, rules.makesRoomForFailedGroups ? attempt.proposed : attempt.placed);
  const found = reprieveInTurn(split, (unit) => assignment.tryReprieve(unit));
  if (rules.movesMembersToReprieve && effort.steps > mobility.maxSteps) {
    caveats.unknown(
      'placement of a large group',
      'recomputing its placement for each reprieved pod takes too long (use --placement)',
    );
  }
  const current = assignment.current();
  if (!rules.movesMembersToReprieve && current.doubtful !== undefined) {
    caveats.unknown(
      'topology spread of a group',
      `whether ${podName(current.doubtful)} is preempted for a spread constraint is up to chance, since the scheduler follows only two domains while it reprieves pods`,
    );
  }
  return { placer, attempt, found: { ...found, assignment: current } };
}
