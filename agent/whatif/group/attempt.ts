import { type GroupBranch, minimumOf } from './hierarchy.ts';
import type { ClusterPlacer, PlacedMember } from './placement.ts';

/** What came of one cycle for a group. */
export interface Attempt {
  readonly verdict: GroupVerdict;
  /** In the order in which they were placed, their room taken; none where the group failed. */
  readonly placed: readonly PlacedMember[];
}

/**
 * Places what is pending of a group, each pod for itself: all that fit get a place, also beyond the minimum. Members that run
 * count towards it. A group that does not get enough gives back what it took, so that a sibling may have it.
 */
export function attemptGroup(branch: GroupBranch, places: ClusterPlacer): Attempt {
  return branch.group.kind === 'PodGroup' ? attemptPods(branch, places) : attemptChildren(branch, places);
}

/** Of pods all that found no place count as such that preemption might help (scheduler: at the leaves both statuses do). */
function attemptPods(branch: GroupBranch, places: ClusterPlacer): Attempt {
  const placed = branch.pending.flatMap((pod) => places.take(pod) ?? []);
  const verdict = groupVerdict({
    minimum: minimumOf(branch.group),
    scheduled: branch.running.length + placed.length,
    remaining: 0,
    unschedulable: branch.pending.length - placed.length,
  });
  return kept(verdict, placed, places);
}

function attemptChildren(branch: GroupBranch, places: ClusterPlacer): Attempt {
  const attempts = branch.children.map((child) => attemptGroup(child, places));
  const count = (wanted: GroupVerdict): number => attempts.filter(({ verdict }) => verdict === wanted).length;
  const verdict = groupVerdict({
    minimum: minimumOf(branch.group),
    scheduled: count('success'),
    remaining: 0,
    unschedulable: count('unschedulable'),
  });
  return kept(
    verdict,
    attempts.flatMap(({ placed }) => placed),
    places,
  );
}

function kept(verdict: GroupVerdict, placed: readonly PlacedMember[], places: ClusterPlacer): Attempt {
  if (verdict === 'success') return { verdict, placed };
  places.free(placed);
  return { verdict, placed: [] };
}

/** What a cycle comes to for a group. Only after `unschedulable` does the scheduler try to preempt for its root. */
export type GroupVerdict = 'success' | 'wait' | 'unschedulable' | 'unresolvable';

/** How many members (pods, or child groups) a group wants, and how they stand; those that nothing could help are in none. */
export interface MemberCounts {
  readonly minimum: number;
  readonly scheduled: number;
  /** Not tried yet. */
  readonly remaining: number;
  /** Tried without success, and the end of others might help. */
  readonly unschedulable: number;
}

/** Whether a group gets enough members (KEP-5710, KEP-6012: the rule by which a failed group leads to preemption). */
export function groupVerdict({ minimum, scheduled, remaining, unschedulable }: MemberCounts): GroupVerdict {
  if (scheduled >= minimum) return 'success';
  if (scheduled + remaining >= minimum) return 'wait';
  return scheduled + remaining + unschedulable >= minimum ? 'unschedulable' : 'unresolvable';
}
