import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { chooseDomain, domainsOf, isSplit } from './domains.ts';
import type { GroupShortfall } from './group-plan.ts';
import { type GroupBranch, minimumOf } from './hierarchy.ts';
import type { Placing } from './member-filters.ts';
import type { MemberPlacer, PlacedMember } from './placement.ts';

/**
 * The status of a scheduling cycle for a group. Only after `unschedulable` does the scheduler try to preempt for its
 * root.
 */
export type GroupVerdict = 'success' | 'wait' | 'unschedulable' | 'unresolvable';

/** The result of one attempt to place a group. */
export interface GroupAttempt {
  readonly verdict: GroupVerdict;
  /** In placement order; empty if the group failed. */
  readonly placed: readonly PlacedMember[];
  /** All members that had found a node when the scheduler finished or gave up their group. */
  readonly proposed: readonly PlacedMember[];
  readonly after: Placing;
  readonly shortfalls: readonly GroupShortfall[];
  /** The first member that found no node, and the cluster at that time. */
  readonly unplaced: { readonly pod: SchedulingPod; readonly placing: Placing } | undefined;
}

type Nodes = readonly ClusterNode[];

/**
 * Places the pending pods of a group one by one: all that fit, even beyond the minimum. Running members count towards the minimum.
 * A child group that misses its own minimum frees its resources for its siblings.
 */
export function tryGroup(placer: MemberPlacer): GroupAttempt {
  const { context, start } = placer;
  const nodes = [...start.cluster.nodes.values()].map(({ node }) => node);
  return attemptGroup(context.root, placer, start, isSplit(context.root, start.cluster) ? [] : nodes);
}

function attemptGroup(
  branch: GroupBranch,
  placer: MemberPlacer,
  before: Placing,
  within: Nodes,
): GroupAttempt {
  const attemptIn = (nodes: Nodes): GroupAttempt => attemptWithin(branch, placer, before, nodes);
  if (branch.group.topologyKey === undefined) return attemptIn(within);
  const domains = domainsOf(branch, before.cluster, within);
  return (
    chooseDomain({ branch, domains, cluster: before.cluster }, placer.context, attemptIn) ?? attemptIn([])
  );
}

/** Places a group's pods or child groups (it never has both) on these nodes. */
function attemptWithin(
  branch: GroupBranch,
  placer: MemberPlacer,
  before: Placing,
  within: Nodes,
): GroupAttempt {
  const minimum = minimumOf(branch.group);
  const remaining = branch.pending.length + branch.children.length;
  const counts = { minimum, scheduled: branch.running.length, remaining, unschedulable: 0 };
  const parts: GroupAttempt[] = [];
  const proposed: PlacedMember[] = [];
  let placing = before;
  // The scheduler gives up once the minimum is out of reach. The rest is only tried to say how many members would fit.
  const isGivenUp = (): boolean => counts.scheduled + counts.remaining < minimum;
  const add = (part: GroupAttempt): void => {
    if (!isGivenUp()) proposed.push(...part.proposed);
    parts.push(part);
    placing = part.after;
    counts.remaining -= 1;
    if (part.verdict === 'success') counts.scheduled += 1;
    if (part.verdict === 'unschedulable') counts.unschedulable += 1;
  };
  for (const pod of branch.pending) {
    const isHopeless =
      pod.nominatedNodeName === undefined ? failsLike(parts.at(-1), pod, placer) : isGivenUp();
    add(attemptPod(pod, placer, placing, isHopeless ? [] : within));
  }
  for (const child of branch.children) add(attemptGroup(child, placer, placing, within));
  const verdict = within.length === 0 && counts.scheduled >= minimum ? 'unschedulable' : groupVerdict(counts);
  const shortfalls = parts.flatMap((part) => part.shortfalls);
  const common = {
    verdict,
    proposed,
    unplaced: parts.find(({ unplaced }) => unplaced !== undefined)?.unplaced,
  };
  if (verdict === 'success')
    return { ...common, placed: parts.flatMap(({ placed }) => placed), after: placing, shortfalls };
  const { kind, namespace, name, topologyKey = null } = branch.group;
  const own = { kind, namespace, name, minimum, scheduled: counts.scheduled, topologyKey };
  return {
    ...common,
    placed: [],
    after: before,
    shortfalls: [...(own.scheduled < minimum ? [own] : []), ...shortfalls],
  };
}

/** Whether an equivalent member has just failed, so that the nodes need not be searched again. */
function failsLike(last: GroupAttempt | undefined, pod: SchedulingPod, { context }: MemberPlacer): boolean {
  const failed = last?.unplaced?.pod;
  const { members, given } = context;
  return failed !== undefined && given === undefined && members.classOf(failed) === members.classOf(pod);
}

/** Every unplaced pod counts as one that preemption might help. */
function attemptPod(pod: SchedulingPod, placer: MemberPlacer, placing: Placing, within: Nodes): GroupAttempt {
  const found = placer.place(pod, placing, within);
  const placed = found === undefined ? [] : [found.member];
  return {
    verdict: found === undefined ? 'unschedulable' : 'success',
    placed,
    proposed: placed,
    after: found?.after ?? placing,
    shortfalls: [],
    unplaced: found === undefined ? { pod, placing } : undefined,
  };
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
