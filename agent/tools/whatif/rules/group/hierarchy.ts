import { type AnyGroup, type BrokenHierarchy, type GroupTree } from '#agent/decide/pods/group-tree.ts';
import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { NO_NODES, notPending, type PodReference } from '../preempt/pending-pod.ts';
import { BY_NAME, byStart } from '../preempt/units.ts';

/** A node of the hierarchy: composite groups have children, the others have pods. */
export interface GroupBranch {
  readonly group: AnyGroup;
  /** Oldest first, then by name. */
  readonly children: readonly GroupBranch[];
  /** Scheduled pods that have not finished, including terminating ones. */
  readonly running: readonly SchedulingPod[];
  /** Unscheduled pods in placement order. */
  readonly pending: readonly SchedulingPod[];
  /** Unscheduled pods with scheduling gates, which the scheduler does not try. */
  readonly gated: readonly SchedulingPod[];
  /** Child groups beyond the maximum depth; their contents are ignored. */
  readonly tooDeep: readonly AnyGroup[];
}

export type Groups = Pick<ClusterSnapshot, 'pods' | 'podGroups' | 'compositePodGroups'>;

/** Builds the hierarchy below a root group, down to the maximum depth. */
export function hierarchyOf(root: AnyGroup, groups: Groups, maxDepth: number): GroupBranch {
  return branchOf(root, groups, membersByGroup(groups.pods), maxDepth);
}

type Members = ReadonlyMap<string, readonly SchedulingPod[]>;

function branchOf(group: AnyGroup, groups: Groups, members: Members, levelsLeft: number): GroupBranch {
  if (group.kind === 'CompositePodGroup') {
    const below = childrenOf(group, groups);
    const children =
      levelsLeft > 1 ? below.map((child) => branchOf(child, groups, members, levelsLeft - 1)) : [];
    const tooDeep = levelsLeft > 1 ? [] : below;
    return { group, children, running: [], pending: [], gated: [], tooDeep };
  }
  const own = members.get(podName(group)) ?? [];
  const waiting = own.filter((pod) => notPending(pod) === undefined);
  return {
    group,
    children: [],
    running: own.filter(({ nodeName }) => nodeName !== undefined),
    pending: waiting.filter((pod) => !isGated(pod)),
    gated: waiting.filter(isGated),
    tooDeep: [],
  };
}

function childrenOf({ namespace, name }: AnyGroup, groups: Groups): readonly AnyGroup[] {
  return [...groups.podGroups, ...groups.compositePodGroups]
    .filter((one) => one.namespace === namespace && one.parent === name)
    .toSorted(
      orderedBy<AnyGroup>(
        byNumber(({ createdAtMs = Number.MAX_SAFE_INTEGER }) => createdAtMs),
        byText((one) => `${one.name} ${one.kind}`),
      ),
    );
}

const PLACEMENT_ORDER = orderedBy<SchedulingPod>(
  reversed(byNumber(priorityOf)),
  byStart(({ createdAt }) => createdAt),
  BY_NAME,
);

function membersByGroup(pods: readonly SchedulingPod[]): Members {
  const present = pods.filter((pod) => pod.podGroupName !== undefined && !isFinished(pod));
  return groupedBy(present.toSorted(PLACEMENT_ORDER), ({ namespace, podGroupName }) =>
    podGroupName === undefined ? undefined : podName({ namespace, name: podGroupName }),
  );
}

function isGated({ schedulingGates }: SchedulingPod): boolean {
  return schedulingGates !== undefined;
}

/** All branches in pre-order. */
export function branchesOf(branch: GroupBranch): readonly GroupBranch[] {
  return [branch, ...branch.children.flatMap(branchesOf)];
}

/** The pending pods of a hierarchy, in placement order. */
export function pendingMembersOf(branch: GroupBranch): readonly SchedulingPod[] {
  return branchesOf(branch).flatMap(({ pending }) => pending);
}

/** The minimum member count. A `basic` group fails only if no member is placed. */
export function minimumOf({ policy }: AnyGroup): number {
  return policy?.kind === 'gang' ? policy.minCount : 1;
}

/** The scheduled pods of a hierarchy. */
export function runningMembersOf(branch: GroupBranch): readonly SchedulingPod[] {
  return branchesOf(branch).flatMap(({ running }) => running);
}

/** A group's name in messages: `PodGroup shop/job`. */
export function groupLabel(group: AnyGroup): string {
  return `${group.kind} ${podName(group)}`;
}

/** Finds the requested group. Rejects a missing or ambiguous group, a broken parent chain, and a snapshot without nodes. */
export function findPreemptorGroup(
  snapshot: ClusterSnapshot,
  wanted: PodReference,
  tree: GroupTree,
): Parsed<AnyGroup> {
  const label = podName(wanted);
  const found = [...snapshot.podGroups, ...snapshot.compositePodGroups].filter(
    (group) => podName(group) === label,
  );
  const [group] = found;
  if (group === undefined) return refused(notFoundText(snapshot, label));
  if (found.length > 1) {
    return refused(
      `both a PodGroup and a CompositePodGroup are called ${label}; remove one of them from the snapshot`,
    );
  }
  if (tree.maxDepth === 1 && group.kind === 'CompositePodGroup') {
    return refused(`${label} is a CompositePodGroup, which 1.36 does not support; use --compat 1.37`);
  }
  const broken = tree.brokenAbove(group);
  if (broken !== undefined) return refused(brokenText(group, broken, tree.maxDepth));
  return snapshot.nodes.length === 0 ? refused(NO_NODES) : parsed(group);
}

function brokenText(group: AnyGroup, how: BrokenHierarchy, maxDepth: number): string {
  const what =
    how === 'circle'
      ? `the parents of ${groupLabel(group)} form a cycle`
      : `the parents of ${groupLabel(group)} exceed the limit of ${maxDepth} levels`;
  return `${what}; correct parentCompositePodGroupName`;
}

/**
 * The error for a hierarchy that exceeds the maximum depth. Walking up from such groups never reaches this root, so the
 * scheduler's behaviour is undefined.
 */
export function tooDeepText(root: GroupBranch, maxDepth: number): string | undefined {
  const [first] = branchesOf(root).flatMap(({ tooDeep }) => tooDeep);
  return (
    first &&
    `the groups below ${groupLabel(root.group)} exceed the limit of ${maxDepth} levels at ${groupLabel(first)}; correct parentCompositePodGroupName`
  );
}

function notFoundText(snapshot: ClusterSnapshot, label: string): string {
  const members = snapshot.pods.filter(
    ({ namespace, podGroupName }) => podGroupName !== undefined && `${namespace}/${podGroupName}` === label,
  ).length;
  return members === 0
    ? `the snapshot contains no PodGroup or CompositePodGroup ${label}; check the name`
    : `pods refer to PodGroup ${label}, which is not in the snapshot; add the output of: kubectl get podgroups -A -o yaml`;
}
