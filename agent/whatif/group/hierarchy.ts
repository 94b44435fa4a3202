import { type Parsed, parsed, refused } from '../../../config/result.ts';
import {
  type AnyGroup,
  type BrokenHierarchy,
  type GroupTree,
  MAX_GROUP_DEPTH,
} from '../../decide/pods/group-tree.ts';
import { isFinished, podName } from '../../decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import { byText } from '../../text/ordered-by.ts';
import { groupedBy } from '../grouped-by.ts';
import { NO_NODES, type PodReference } from '../preempt/pending-pod.ts';
import type { SchedulerRelease } from '../preempt/preemption-plan.ts';
import { BY_NAME } from '../preempt/units.ts';

/** A group with what is in it. Composite ones have children, the others have pods. */
export interface GroupBranch {
  readonly group: AnyGroup;
  /** By name. */
  readonly children: readonly GroupBranch[];
  /** Pods on a node that have not finished. One that is being deleted counts for as long as it is there. */
  readonly running: readonly SchedulingPod[];
  /** Pods that look for a node, in the order in which they are tried: by name. */
  readonly pending: readonly SchedulingPod[];
  /** Pods without a node that their scheduling gates hold back: the scheduler does not try them. */
  readonly gated: readonly SchedulingPod[];
  /** Groups below one of the last level that there may be: what is in them is not looked at. */
  readonly tooDeep: readonly AnyGroup[];
}

type Groups = Pick<ClusterSnapshot, 'pods' | 'podGroups' | 'compositePodGroups'>;

/** A root group with all that is below it, as deep as hierarchies go. */
export function hierarchyOf(root: AnyGroup, groups: Groups): GroupBranch {
  return branchOf(root, groups, membersByGroup(groups.pods), 1);
}

type Members = ReadonlyMap<string, readonly SchedulingPod[]>;

function branchOf(group: AnyGroup, groups: Groups, members: Members, level: number): GroupBranch {
  if (group.kind === 'CompositePodGroup') {
    const below = childrenOf(group, groups);
    const children =
      level < MAX_GROUP_DEPTH ? below.map((child) => branchOf(child, groups, members, level + 1)) : [];
    const tooDeep = level < MAX_GROUP_DEPTH ? [] : below;
    return { group, children, running: [], pending: [], gated: [], tooDeep };
  }
  const own = members.get(podName(group)) ?? [];
  const waiting = own.filter(isWaiting);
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
    .toSorted(byText((one) => `${one.name} ${one.kind}`));
}

function membersByGroup(pods: readonly SchedulingPod[]): Members {
  const present = pods.filter((pod) => pod.podGroupName !== undefined && !isFinished(pod));
  return groupedBy(present.toSorted(BY_NAME), ({ namespace, podGroupName }) =>
    podGroupName === undefined ? undefined : podName({ namespace, name: podGroupName }),
  );
}

function isWaiting({ nodeName, phase, terminating }: SchedulingPod): boolean {
  return nodeName === undefined && !terminating && (phase === undefined || phase === 'Pending');
}

function isGated({ unmodelledUses }: SchedulingPod): boolean {
  return unmodelledUses.includes('scheduling gates');
}

/** All branches, each before those below it. */
export function branchesOf(branch: GroupBranch): readonly GroupBranch[] {
  return [branch, ...branch.children.flatMap(branchesOf)];
}

/** The pods of a hierarchy that are to be placed, in the order in which they are tried. */
export function pendingOf(branch: GroupBranch): readonly SchedulingPod[] {
  return branchesOf(branch).flatMap(({ pending }) => pending);
}

/** How many members a group wants. One of policy `basic` takes what it can get, and without any member it has failed. */
export function minimumOf({ policy }: AnyGroup): number {
  return policy?.kind === 'gang' ? policy.minCount : 1;
}

/** Whether the members that are on nodes already are enough. */
export function hasQuorum(branch: GroupBranch): boolean {
  const settled = branch.children.filter(hasQuorum).length + branch.running.length;
  return settled >= minimumOf(branch.group);
}

/** `PodGroup shop/job`: how a group is called in messages. */
export function groupLabel(group: AnyGroup): string {
  return `${group.kind} ${podName(group)}`;
}

/**
 * The group of a snapshot that is asked about. Refused, in a sentence, where it is not there or could be one of two, where its
 * parents lead to no root, and where no node is.
 */
export function findPreemptorGroup(
  snapshot: ClusterSnapshot,
  wanted: PodReference,
  tree: GroupTree,
  release: SchedulerRelease,
): Parsed<AnyGroup> {
  const called = podName(wanted);
  const found = [...snapshot.podGroups, ...snapshot.compositePodGroups].filter(
    (group) => podName(group) === called,
  );
  const [group] = found;
  if (group === undefined) return refused(notThere(snapshot, called));
  if (found.length > 1) {
    return refused(
      `both a PodGroup and a CompositePodGroup are called ${called}; leave the one that is not meant out of the snapshot`,
    );
  }
  if (release === '1.36' && group.kind === 'CompositePodGroup') {
    return refused(`${called} is a CompositePodGroup, and 1.36 has none; ask with --compat 1.37`);
  }
  const broken = tree.brokenAbove(group);
  if (broken !== undefined) return refused(brokenText(group, broken));
  return snapshot.nodes.length === 0 ? refused(NO_NODES) : parsed(group);
}

function brokenText(group: AnyGroup, how: BrokenHierarchy): string {
  const what =
    how === 'circle'
      ? `the parents of ${groupLabel(group)} go round in a circle`
      : `the parents of ${groupLabel(group)} go up more than the ${MAX_GROUP_DEPTH} levels that there may be`;
  return `${what}; correct parentCompositePodGroupName`;
}

/**
 * Why a root group cannot be looked at for what is below it, as a sentence: groups on more levels than there may be. Of them
 * no walk up ends at this root, so that nobody knows what the scheduler would make of them.
 */
export function tooDeepText(root: GroupBranch): string | undefined {
  const [first] = branchesOf(root).flatMap(({ tooDeep }) => tooDeep);
  return (
    first &&
    `the groups below ${groupLabel(root.group)} go down more than the ${MAX_GROUP_DEPTH} levels that there may be, ${groupLabel(first)} being too deep; correct parentCompositePodGroupName`
  );
}

function notThere(snapshot: ClusterSnapshot, called: string): string {
  const members = snapshot.pods.filter(
    ({ namespace, podGroupName }) => podGroupName !== undefined && `${namespace}/${podGroupName}` === called,
  ).length;
  return members === 0
    ? `the snapshot holds no PodGroup or CompositePodGroup ${called}; name one that it holds`
    : `the snapshot holds no PodGroup ${called}, though pods name it; add what this prints: kubectl get podgroups -A -o yaml`;
}
