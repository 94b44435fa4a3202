import { type GroupBranch, minimumOf } from './hierarchy.ts';
import type { ClusterPlacer, PlacedMember } from './placement.ts';

/**
 * The status of a scheduling cycle for a group. Only after `unschedulable` does the scheduler try to preempt for its
 * root.
 */
export type GroupVerdict = 'success' | 'wait' | 'unschedulable' | 'unresolvable';

/** The result of one scheduling cycle for a group. */
export interface Attempt {
  readonly verdict: GroupVerdict;
  /** In placement order, with their resources reserved; empty if the group failed. */
  readonly placed: readonly PlacedMember[];
}

/**
 * Places the pending pods of a group one by one: all that fit, even beyond the minimum. Running members count towards the
 * minimum. A group that misses it releases its reservations, so that a sibling can use them.
 */
export function attemptGroup(branch: GroupBranch, placer: ClusterPlacer): Attempt {
  return branch.group.kind === 'PodGroup' ? attemptPods(branch, placer) : attemptChildren(branch, placer);
}

/** Every unplaced pod counts as one that preemption might help (scheduler: at the leaves both statuses do). */
function attemptPods(branch: GroupBranch, placer: ClusterPlacer): Attempt {
  const placed = branch.pending.flatMap((pod) => placer.take(pod) ?? []);
  const verdict = groupVerdict({
    minimum: minimumOf(branch.group),
    scheduled: branch.running.length + placed.length,
    remaining: 0,
    unschedulable: branch.pending.length - placed.length,
  });
  return kept(verdict, placed, placer);
}

function attemptChildren(branch: GroupBranch, placer: ClusterPlacer): Attempt {
  const attempts = branch.children.map((child) => attemptGroup(child, placer));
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
    placer,
  );
}

function kept(verdict: GroupVerdict, placed: readonly PlacedMember[], placer: ClusterPlacer): Attempt {
  if (verdict === 'success') return { verdict, placed };
  placer.free(placed);
  return { verdict, placed: [] };
}

/** A group's minimum and its members (pods or child groups) by status. Unresolvable members are not counted. */
export interface MemberCounts {
  readonly minimum: number;
  readonly scheduled: number;
  /** Not tried yet. */
  readonly remaining: number;
  /** Did not fit, but preemption might help. */
  readonly unschedulable: number;
}

/** Whether a group gets enough members (KEP-5710, KEP-6012: the rule by which a failed group leads to preemption). */
export function groupVerdict({ minimum, scheduled, remaining, unschedulable }: MemberCounts): GroupVerdict {
  if (scheduled >= minimum) return 'success';
  if (scheduled + remaining >= minimum) return 'wait';
  return scheduled + remaining + unschedulable >= minimum ? 'unschedulable' : 'unresolvable';
}
