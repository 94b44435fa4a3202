import { groupedBy } from '#agent/text/grouped-by.ts';
import type { GroupShortfall } from './group-plan.ts';
import { type GroupBranch, minimumOf, pendingMembersOf, runningMembersOf } from './hierarchy.ts';
import type { CandidateNode, ClusterPlacer, PlacedMember } from './placement.ts';

/**
 * The status of a scheduling cycle for a group. Only after `unschedulable` does the scheduler try to preempt for its
 * root.
 */
export type GroupVerdict = 'success' | 'wait' | 'unschedulable' | 'unresolvable';

/** The result of one scheduling cycle for a group. */
export interface GroupAttempt {
  readonly verdict: GroupVerdict;
  /** In placement order; empty if the group failed. */
  readonly placed: readonly PlacedMember[];
  /** The number of the group's members (pods or child groups) that are running or found a node. */
  readonly scheduled: number;
  readonly shortfalls: readonly GroupShortfall[];
}

type Nodes = readonly CandidateNode[];

/**
 * Places the pending pods of a group one by one: all that fit, even beyond the minimum. Running members count towards the minimum.
 * A child group that misses its own minimum frees its resources for its siblings. Leaves the placer unchanged.
 */
export function tryGroup(root: GroupBranch, placer: ClusterPlacer): GroupAttempt {
  const attempt = attemptGroup(root, placer, placer.nodes);
  placer.free(attempt.placed);
  return attempt;
}

/** Places a group. With a topology constraint it tries each domain, and picks the first of those that take the most pods. */
function attemptGroup(branch: GroupBranch, placer: ClusterPlacer, within: Nodes): GroupAttempt {
  const [first = [], ...others] = domainsOf(branch, placer, within);
  const waiting = pendingMembersOf(branch).length;
  let best = attemptWithin(branch, placer, first);
  for (const domain of others) {
    if (best.placed.length === waiting) break;
    placer.free(best.placed);
    const attempt = attemptWithin(branch, placer, domain);
    placer.free(attempt.placed);
    if ((attempt.placed.length - best.placed.length || attempt.scheduled - best.scheduled) > 0)
      best = attempt;
    placer.occupy(best.placed);
  }
  return best;
}

/** The sets of nodes that a group may use. Members that already run fix its domain (scheduler: TopologyPlacement). */
function domainsOf(branch: GroupBranch, placer: ClusterPlacer, within: Nodes): readonly Nodes[] {
  const { topologyKey } = branch.group;
  if (topologyKey === undefined) return [within];
  const domainOf = ({ occupied }: CandidateNode): string | undefined => occupied.node.labels.get(topologyKey);
  const inUse = [...placer.hostsOf(runningMembersOf(branch))].map(domainOf);
  return [...groupedBy(within, domainOf)]
    .filter(([domain]) => inUse.every((other) => other === domain))
    .map(([, nodes]) => nodes);
}

/**
 * Places a group's pods or child groups (it never has both) on these nodes. Every unplaced pod counts as one that preemption might
 * help.
 */
function attemptWithin(branch: GroupBranch, placer: ClusterPlacer, within: Nodes): GroupAttempt {
  const pods = branch.pending.flatMap((pod) => placer.take(pod, within) ?? []);
  const children = branch.children.map((child) => attemptGroup(child, placer, within));
  const count = (wanted: GroupVerdict): number => children.filter(({ verdict }) => verdict === wanted).length;
  const minimum = minimumOf(branch.group);
  const scheduled = branch.running.length + pods.length + count('success');
  const unschedulable = branch.pending.length - pods.length + count('unschedulable');
  const verdict = groupVerdict({ minimum, scheduled, remaining: 0, unschedulable });
  const placed = [...pods, ...children.flatMap((child) => child.placed)];
  const shortfalls = children.flatMap((child) => child.shortfalls);
  if (verdict === 'success') return { verdict, placed, scheduled, shortfalls };
  placer.free(placed);
  const { kind, namespace, name, topologyKey = null } = branch.group;
  const own = { kind, namespace, name, minimum, scheduled, topologyKey };
  return { verdict, placed: [], scheduled, shortfalls: [own, ...shortfalls] };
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
