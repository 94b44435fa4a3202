import type { Budgets, NodeVictims } from '../preempt/node-victims.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import { attemptGroup } from './attempt.ts';
import { type GroupBranch, pendingOf } from './hierarchy.ts';
import { IncrementalFirstFit } from './incremental-first-fit.ts';
import { type CandidateNode, type ClusterPlacer, type PlacedMember, stillFit } from './placement.ts';

/** A cluster as the search for the victims of a group needs it. */
export interface ClusterSearch {
  readonly root: GroupBranch;
  /** What the nodes have left; it is changed while victims are looked for. */
  readonly places: ClusterPlacer;
  /** All units of lower effective priority. */
  readonly lower: readonly PreemptionUnit[];
  /** How many members find a place as things are: more of them must, for others to go. */
  readonly placedWithout: number;
  /** Whether members may be placed anew while units are given back, as 1.36 does; from 1.37 on the placement is fixed. */
  readonly mayMove: boolean;
}

/** Who would have to leave the cluster, and where the members go then. */
export interface ClusterVictims extends NodeVictims {
  readonly placed: readonly PlacedMember[];
}

/**
 * The victims of a group (scheduler: pod group preemption, the cluster being one domain): all lower units are taken away and
 * the group is placed; then units are given back one by one, most important first and those ahead whose end would break a
 * budget, and each one stays with which all that were placed still fit where they are. Undefined where no more members find a
 * place even without all of them; the rooms are then left without these units.
 */
export function victimsInCluster(search: ClusterSearch, budgets: Budgets): ClusterVictims | undefined {
  const { root, places, lower } = search;
  for (const unit of lower) places.takeAway(unit);
  const { placed: first } = attemptGroup(root, places);
  places.free(first);
  if (first.length <= search.placedWithout) return undefined;
  const seating = search.mayMove ? incrementalAssignment(root, places, first) : fixedAssignment(first);
  const split = budgets.split(lower.toSorted(BY_IMPORTANCE));
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...split.violating, ...split.others]) {
    if (seating.findsRoomBeside(places.giveBack(unit))) {
      spared.push(unit);
    } else {
      places.takeAway(unit);
      victims.push(unit);
    }
  }
  const { violatingPods } = split;
  return { victims: victims.toSorted(BY_IMPORTANCE), spared, violatingPods, placed: seating.placed() };
}

/** Where the members of a group are while units are given back one by one. */
export interface MemberAssignment {
  /** Whether the members that were placed have a place beside what was given back on these sites. */
  readonly findsRoomBeside: (touched: ReadonlySet<CandidateNode>) => boolean;
  /** Where they are now, in the order in which they are placed. */
  readonly placed: () => readonly PlacedMember[];
}

/** The members stay where they were placed at first. */
export function fixedAssignment(placed: readonly PlacedMember[]): MemberAssignment {
  const bySite = new Map<CandidateNode, PlacedMember[]>();
  for (const member of placed) {
    const others = bySite.get(member.site);
    if (others === undefined) bySite.set(member.site, [member]);
    else others.push(member);
  }
  return {
    findsRoomBeside: (touched) => [...touched].every((site) => stillFit(bySite.get(site) ?? [])),
    placed: () => placed,
  };
}

/**
 * The members are placed anew beside each unit, at least as many as before. Where some of a composite group find no place, all
 * are tried for each unit, since a child group that gets too few gives back what it took.
 */
export function incrementalAssignment(
  root: GroupBranch,
  places: ClusterPlacer,
  placed: readonly PlacedMember[],
): MemberAssignment {
  const pending = pendingOf(root);
  if (root.group.kind === 'CompositePodGroup' && placed.length < pending.length) {
    return recomputedAssignment(root, places, placed);
  }
  const flow = new IncrementalFirstFit(pending, placed, places);
  return {
    findsRoomBeside: (touched) => flow.findsRoomBeside(touched),
    placed: () => (flow.hasMoved ? placedAnew(root, places) : placed),
  };
}

/** The same for any group, without remembering anything: the rule itself. */
export function recomputedAssignment(
  root: GroupBranch,
  places: ClusterPlacer,
  placedAtFirst: readonly PlacedMember[],
): MemberAssignment {
  let placed = placedAtFirst;
  return {
    findsRoomBeside: (touched) => {
      // First fit finds the placement that it found before wherever that still holds, for no node has more room than then.
      if (stillFit(placed.filter(({ site }) => touched.has(site)))) return true;
      const anew = placedAnew(root, places);
      if (anew.length < placed.length) return false;
      placed = anew;
      return true;
    },
    placed: () => placed,
  };
}

function placedAnew(root: GroupBranch, places: ClusterPlacer): readonly PlacedMember[] {
  const { placed } = attemptGroup(root, places);
  places.free(placed);
  return placed;
}
