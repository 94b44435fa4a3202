import { Budgets } from '../preempt/budgets.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import type { MemberAssignment } from './assignment.ts';
import { tryGroup } from './attempt.ts';
import type { GroupContext } from './context.ts';
import type { Shortfall } from './group-plan.ts';
import type { ClusterPlacer, PlacedMember } from './placement.ts';

/** The victims across the cluster, and the resulting placement. */
export interface ClusterVictims extends NodeVictims {
  readonly placed: readonly PlacedMember[];
  /** The child groups that stay out even with all potential victims removed. */
  readonly shortfalls: readonly Shortfall[];
}

/**
 * Selects the victims for a group (scheduler: pod group preemption, with the cluster as one domain). Removes all
 * lower-priority units and places the group, then reprieves each unit with which the assignment still holds: budget
 * violators first, most important first. The victims stay removed from the placer. Returns undefined, with all units
 * removed, if the group cannot be placed even then.
 */
export function victimsInCluster(
  { root, lower, snapshot, release }: GroupContext,
  placer: ClusterPlacer,
  assign: (placed: readonly PlacedMember[]) => MemberAssignment,
): ClusterVictims | undefined {
  for (const unit of lower) placer.removeUnit(unit);
  const { placed, shortfalls } = tryGroup(root, placer);
  if (placed.length === 0) return undefined;
  const assignment = assign(placed);
  const budgets = new Budgets(snapshot.budgets, release === '1.36' ? 'until-exceeded' : 'all');
  const { violating, others, violatingPods } = budgets.split(lower);
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...violating, ...others]) {
    placer.reprieve(unit);
    if (assignment.fitsAfterReprieve(unit)) {
      spared.push(unit);
    } else {
      placer.removeUnit(unit);
      victims.push(unit);
    }
  }
  return {
    victims: victims.sort(BY_IMPORTANCE),
    spared,
    violatingPods,
    placed: assignment.placed(),
    shortfalls,
  };
}
