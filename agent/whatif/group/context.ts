import { effectivePriority, type GroupTree } from '../../decide/pods/group-tree.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import { Loads, resourcesOf } from '../fit/load.ts';
import { type OccupiedNode, occupiedNodes, resourcesLeftFor } from '../fit/node-fit.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import type { SchedulerRelease } from '../preempt/preemption-plan.ts';
import { branchesOf, type GroupBranch, pendingOf } from './hierarchy.ts';

/** A node with what of it is left for the group; undefined where the node does not say what it has. */
export interface GroupNode {
  readonly occupied: OccupiedNode;
  readonly room: NodeResources | undefined;
}

/** A root group with pods that look for a node, and the cluster as they find it. */
export interface GroupContext {
  readonly root: GroupBranch;
  readonly priority: number;
  readonly pending: readonly SchedulingPod[];
  /** How many pods their scheduling gates hold back. */
  readonly gated: number;
  /** By name of the node. */
  readonly nodes: readonly GroupNode[];
  readonly loads: Loads;
  readonly snapshot: ClusterSnapshot;
  readonly tree: GroupTree;
  readonly release: SchedulerRelease;
}

type Surroundings = Pick<GroupContext, 'snapshot' | 'tree' | 'release'>;

/** The cluster as a root group finds it. A group without a priority is of 0. */
export function groupContext(root: GroupBranch, surroundings: Surroundings): GroupContext {
  const pending = pendingOf(root);
  const priority = root.group.priority ?? 0;
  const loads = new Loads(resourcesOf(pending));
  const nodes = occupiedNodes(surroundings.snapshot).map(
    (occupied): GroupNode => ({ occupied, room: resourcesLeftFor(pending, priority, occupied, loads) }),
  );
  const gated = branchesOf(root).flatMap((branch) => branch.gated).length;
  return { root, priority, pending, gated, nodes, loads, ...surroundings };
}

/**
 * Why a group that finds too little room may not preempt; undefined where it may. From 1.37 on its own policy counts (gate
 * PodGroupPreemptionPolicy), in 1.36 that of any pod that waits. While a pod that was preempted is still ending on the
 * nominated node of a member, the group waits; that pod counts by the priority of its own group.
 */
export function groupNotEligible(scene: GroupContext): string | undefined {
  return policyNever(scene) ?? stillEnding(scene);
}

function policyNever({ root, pending, release }: GroupContext): string | undefined {
  if (release === '1.37') {
    return root.group.preemptionPolicy === 'Never' ? 'its preemption policy is Never' : undefined;
  }
  const never = pending.find(({ preemptionPolicy }) => preemptionPolicy === 'Never');
  return never && `the preemption policy of its pod ${podName(never)} is Never`;
}

function stillEnding({ pending, nodes, tree, priority }: GroupContext): string | undefined {
  for (const { occupied } of nodes) {
    const { name } = occupied.node;
    const member = pending.find(({ nominatedNodeName }) => nominatedNodeName === name);
    if (member === undefined) continue;
    const ending = occupied.pods.find(
      (pod) =>
        pod.terminating &&
        pod.isPreemptedByScheduler &&
        effectivePriority(pod, tree.groupsOf(pod)) < priority,
    );
    if (ending !== undefined) {
      return `${name} is being made free for its pod ${member.name}: pod ${podName(ending)} was preempted and is still ending`;
    }
  }
  return undefined;
}
