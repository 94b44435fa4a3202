import { effectivePriority, GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { Caveats } from '../fit/filter.ts';
import { unitsBelow } from '../preempt/cycle.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import type { GroupRules } from '../releases.ts';
import { branchesOf, type GroupBranch, pendingMembersOf, runningMembersOf } from './hierarchy.ts';

/** A root group with pending pods, and the cluster state before preemption. */
export interface GroupContext {
  readonly root: GroupBranch;
  readonly priority: number;
  readonly pending: readonly SchedulingPod[];
  /** The number of pods with scheduling gates. */
  readonly gated: number;
  /** The cluster, keeping only the nominated pods that reserve capacity against the group. */
  readonly cluster: Cluster;
  readonly snapshot: ClusterSnapshot;
  /** The potential victims, most important first. */
  readonly lower: readonly PreemptionUnit[];
  readonly rules: GroupRules;
  readonly caveats: Caveats;
}

/** Builds the context for a root group. A missing priority counts as 0. */
export function groupContext(root: GroupBranch, cluster: Cluster, caveats: Caveats): GroupContext {
  const pending = pendingMembersOf(root);
  const priority = root.group.priority ?? 0;
  const members = new Set(pending);
  const reservesCapacity = (pod: SchedulingPod): boolean => priorityOf(pod) >= priority && !members.has(pod);
  const nodes = new Map(
    [...cluster.nodes].map(([name, one]) => [
      name,
      { ...one, nominated: one.nominated.filter(reservesCapacity) },
    ]),
  );
  const constrained = branchesOf(root).filter(({ group }) => group.topologyKey !== undefined);
  for (const { nodeName = '' } of constrained.flatMap(runningMembersOf)) {
    if (!nodes.has(nodeName)) caveats.missing('topology constraints of groups', `Node ${nodeName}`, 'nodes');
  }
  return {
    root,
    priority,
    pending,
    gated: branchesOf(root).flatMap((branch) => branch.gated).length,
    cluster: { ...cluster, nodes },
    snapshot: cluster.snapshot,
    lower: unitsBelow(priority, cluster, cluster.rules.groups.victims).toSorted(BY_IMPORTANCE),
    rules: cluster.rules.groups,
    caveats,
  };
}

/**
 * Why a group may not preempt; undefined if it may. The policy of any pending member applies, since from 1.37 the members and the group
 * have to agree on it. From 1.37 the group also waits while a preempted pod is still terminating on a member's nominated node.
 */
export function whyGroupNotEligibleToPreempt(context: GroupContext): string | undefined {
  const { root, pending, rules } = context;
  const never = pending.find(({ preemptionPolicy }) => preemptionPolicy === 'Never');
  if (rules.waitsForVictims)
    return never === undefined ? stillTerminating(context) : 'its preemption policy is Never';
  if (!rules.preemptsWithTopology && root.group.topologyKey !== undefined)
    return 'in 1.36 a group with a topology constraint does not preempt';
  return never && `the preemption policy of its pod ${podName(never)} is Never`;
}

function stillTerminating({ pending, cluster, snapshot, priority }: GroupContext): string | undefined {
  const tree = new GroupTree(snapshot);
  for (const { name, nominatedNodeName = '' } of pending) {
    const victim = cluster.nodes
      .get(nominatedNodeName)
      ?.pods.find(
        (pod) =>
          pod.terminating &&
          pod.isPreemptedByScheduler &&
          effectivePriority(pod, tree.groupsOf(pod)) < priority,
      );
    if (victim !== undefined) {
      return `${nominatedNodeName} is already nominated for its pod ${name}: pod ${podName(victim)} was preempted and is still terminating`;
    }
  }
  return undefined;
}
