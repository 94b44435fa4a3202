import { effectivePriority, type GroupTree } from '../../decide/pods/group-tree.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import { Loads, resourcesOf } from '../fit/load.ts';
import { type OccupiedNode, occupiedNodes, resourcesLeftFor } from '../fit/node-fit.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import type { SchedulerRelease } from '../preempt/preemption-plan.ts';
import { branchesOf, type GroupBranch, pendingOf } from './hierarchy.ts';

/** A node and its free resources, which are undefined if its allocatable is unknown. */
export interface GroupNode {
  readonly occupied: OccupiedNode;
  readonly resources: NodeResources | undefined;
}

/** A root group with pending pods, and the cluster state before preemption. */
export interface GroupContext {
  readonly root: GroupBranch;
  readonly priority: number;
  readonly pending: readonly SchedulingPod[];
  /** The number of pods with scheduling gates. */
  readonly gated: number;
  /** Sorted by node name. */
  readonly nodes: readonly GroupNode[];
  readonly loads: Loads;
  readonly snapshot: ClusterSnapshot;
  readonly tree: GroupTree;
  readonly release: SchedulerRelease;
}

type Cluster = Pick<GroupContext, 'snapshot' | 'tree' | 'release'>;

/** Builds the context for a root group. A missing priority counts as 0. */
export function groupContext(root: GroupBranch, cluster: Cluster): GroupContext {
  const pending = pendingOf(root);
  const priority = root.group.priority ?? 0;
  const loads = new Loads(resourcesOf(pending));
  const nodes = occupiedNodes(cluster.snapshot).map(
    (occupied): GroupNode => ({ occupied, resources: resourcesLeftFor(pending, priority, occupied, loads) }),
  );
  const gated = branchesOf(root).flatMap((branch) => branch.gated).length;
  return { root, priority, pending, gated, nodes, loads, ...cluster };
}

/**
 * Why a group may not preempt; undefined if it may. From 1.37 the group's policy applies (gate PodGroupPreemptionPolicy),
 * in 1.36 that of any pending member. The group waits while a preempted pod is still terminating on a member's nominated
 * node; that pod has the priority of its own group.
 */
export function groupNotEligible(context: GroupContext): string | undefined {
  return policyNever(context) ?? stillTerminating(context);
}

function policyNever({ root, pending, release }: GroupContext): string | undefined {
  if (release === '1.37') {
    return root.group.preemptionPolicy === 'Never' ? 'its preemption policy is Never' : undefined;
  }
  const never = pending.find(({ preemptionPolicy }) => preemptionPolicy === 'Never');
  return never && `the preemption policy of its pod ${podName(never)} is Never`;
}

function stillTerminating({ pending, nodes, tree, priority }: GroupContext): string | undefined {
  for (const { occupied } of nodes) {
    const { name } = occupied.node;
    const member = pending.find(({ nominatedNodeName }) => nominatedNodeName === name);
    if (member === undefined) continue;
    const victim = occupied.pods.find(
      (pod) =>
        pod.terminating &&
        pod.isPreemptedByScheduler &&
        effectivePriority(pod, tree.groupsOf(pod)) < priority,
    );
    if (victim !== undefined) {
      return `${name} is already nominated for its pod ${member.name}: pod ${podName(victim)} was preempted and is still terminating`;
    }
  }
  return undefined;
}
