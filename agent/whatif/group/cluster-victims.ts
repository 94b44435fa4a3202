import type { Budgets } from '../preempt/budgets.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import { attemptGroup } from './attempt.ts';
import { type GroupBranch, pendingOf } from './hierarchy.ts';
import { IncrementalFirstFit } from './incremental-first-fit.ts';
import { type CandidateNode, type ClusterPlacer, type PlacedMember, stillFit } from './placement.ts';

/** The inputs of the cluster-wide victim search for a group. */
export interface ClusterSearch {
  readonly root: GroupBranch;
  /** Mutated by the search. */
  readonly placer: ClusterPlacer;
  /** All units of lower effective priority. */
  readonly lower: readonly PreemptionUnit[];
  /** How many members fit without preemption. Preemption must improve on this. */
  readonly placedWithout: number;
  /** Whether members may be placed again during reprieve, as in 1.36; from 1.37 the placement is fixed. */
  readonly mayMove: boolean;
}

/** The victims across the cluster, and the resulting placement. */
export interface ClusterVictims extends NodeVictims {
  readonly placed: readonly PlacedMember[];
}

/**
 * Selects the victims for a group (scheduler: pod group preemption, with the cluster as one domain). Removes all
 * lower-priority units and places the group, then reprieves each unit with which the placed members still fit: budget
 * violators first, most important first. Returns undefined if removing all units places no additional member; they then
 * stay removed.
 */
export function victimsInCluster(search: ClusterSearch, budgets: Budgets): ClusterVictims | undefined {
  const { root, placer, lower } = search;
  for (const unit of lower) placer.removeUnit(unit);
  const { placed: first } = attemptGroup(root, placer);
  placer.free(first);
  if (first.length <= search.placedWithout) return undefined;
  const assignment = search.mayMove ? incrementalAssignment(root, placer, first) : fixedAssignment(first);
  const split = budgets.split(lower.toSorted(BY_IMPORTANCE));
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...split.violating, ...split.others]) {
    if (assignment.fitsAfterReprieve(placer.reprieve(unit))) {
      spared.push(unit);
    } else {
      placer.removeUnit(unit);
      victims.push(unit);
    }
  }
  const { violatingPods } = split;
  return { victims: victims.toSorted(BY_IMPORTANCE), spared, violatingPods, placed: assignment.placed() };
}

/** The assignment of members to nodes while units are reprieved one by one. */
export interface MemberAssignment {
  /** Whether the placed members still fit after a reprieve on these nodes. */
  readonly fitsAfterReprieve: (touched: ReadonlySet<CandidateNode>) => boolean;
  /** The current assignment, in placement order. */
  readonly placed: () => readonly PlacedMember[];
}

/** Members keep their initial nodes. */
function fixedAssignment(placed: readonly PlacedMember[]): MemberAssignment {
  const byNode = new Map<CandidateNode, PlacedMember[]>();
  for (const member of placed) {
    const others = byNode.get(member.host);
    if (others === undefined) byNode.set(member.host, [member]);
    else others.push(member);
  }
  return {
    fitsAfterReprieve: (touched) => [...touched].every((host) => stillFit(byNode.get(host) ?? [])),
    placed: () => placed,
  };
}

/**
 * Members may move for each reprieved unit, as long as at least as many are placed. A partly placed composite group is
 * recomputed for each unit, since a child group that misses its minimum releases its reservations.
 */
export function incrementalAssignment(
  root: GroupBranch,
  placer: ClusterPlacer,
  placed: readonly PlacedMember[],
): MemberAssignment {
  const pending = pendingOf(root);
  if (root.group.kind === 'CompositePodGroup' && placed.length < pending.length) {
    return recomputedAssignment(root, placer, placed);
  }
  const firstFit = new IncrementalFirstFit(pending, placed, placer);
  return {
    fitsAfterReprieve: (touched) => firstFit.fitsAfterReprieve(touched),
    placed: () => (firstFit.hasMoved ? placeAgain(root, placer) : placed),
  };
}

/** The reference implementation for any group: places all members again when they no longer fit. */
export function recomputedAssignment(
  root: GroupBranch,
  placer: ClusterPlacer,
  placedAtFirst: readonly PlacedMember[],
): MemberAssignment {
  let placed = placedAtFirst;
  return {
    fitsAfterReprieve: (touched) => {
      // No node has gained resources, so first fit would repeat the previous placement if that still fits.
      if (stillFit(placed.filter(({ host }) => touched.has(host)))) return true;
      const recomputed = placeAgain(root, placer);
      if (recomputed.length < placed.length) return false;
      placed = recomputed;
      return true;
    },
    placed: () => placed,
  };
}

function placeAgain(root: GroupBranch, placer: ClusterPlacer): readonly PlacedMember[] {
  const { placed } = attemptGroup(root, placer);
  placer.free(placed);
  return placed;
}
