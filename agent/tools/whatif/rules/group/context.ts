import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { Caveats } from '../fit/filter.ts';
import { priorityFor } from '../preempt/units.ts';
import type { GroupRules } from '../releases.ts';
import type { Draw } from './draws.ts';
import { EquivalentMembers } from './equivalent-members.ts';
import type { GivenPlacement } from './given-placement.ts';
import { branchesOf, type GroupBranch, pendingMembersOf, runningMembersOf } from './hierarchy.ts';

/** A root group with pending pods, and the cluster at the start of one of its scheduling cycles. */
export interface GroupContext {
  readonly root: GroupBranch;
  /** A missing priority counts as 0. */
  readonly priority: number;
  readonly pending: readonly SchedulingPod[];
  readonly members: EquivalentMembers;
  readonly cluster: Cluster;
  readonly rules: GroupRules;
  readonly caveats: Caveats;
  readonly given?: GivenPlacement;
  /** Chooses among the best nodes or domains. Without it, nothing is scored, and a member takes the first node that fits. */
  readonly draw?: Draw;
  /** A measure of the work done so far, roughly in nodes and pods visited. */
  readonly effort: { steps: number };
}

export function groupContext(root: GroupBranch, cluster: Cluster, caveats: Caveats): GroupContext {
  const pending = pendingMembersOf(root);
  const constrained = branchesOf(root).filter(({ group }) => group.topologyKey !== undefined);
  for (const { nodeName = '' } of constrained.flatMap(runningMembersOf)) {
    if (!cluster.nodes.has(nodeName))
      caveats.missing('topology constraints of groups', `Node ${nodeName}`, 'nodes');
  }
  return {
    root,
    priority: root.group.priority ?? 0,
    pending,
    members: new EquivalentMembers(pending, cluster),
    cluster,
    rules: cluster.rules.groups,
    caveats,
    effort: { steps: 0 },
  };
}

/** Why a group may not preempt; undefined if it may. The policy of any pending member applies. */
export function whyGroupNotEligibleToPreempt(context: GroupContext): string | undefined {
  const { root, pending, rules } = context;
  if (!rules.preemptsWithTopology && root.group.topologyKey !== undefined)
    return 'in 1.36 a group with a topology constraint does not preempt';
  const never = pending.find(({ preemptionPolicy }) => preemptionPolicy === 'Never');
  if (never === undefined) return rules.waitsForVictims ? stillTerminating(context) : undefined;
  return rules.validatesMembers
    ? 'its preemption policy is Never'
    : `the preemption policy of its pod ${podName(never)} is Never`;
}

function stillTerminating({ pending, cluster, priority, rules }: GroupContext): string | undefined {
  const tree = new GroupTree(cluster.snapshot, rules.maxDepth);
  for (const { name, nominatedNodeName = '' } of pending) {
    const victim = cluster.nodes
      .get(nominatedNodeName)
      ?.pods.find(
        (pod) =>
          pod.terminating && pod.isPreemptedByScheduler && priorityFor(pod, tree, rules.victims) < priority,
      );
    if (victim !== undefined) {
      return `${nominatedNodeName} is already nominated for its pod ${name}: pod ${podName(victim)} was preempted and is still terminating`;
    }
  }
  return undefined;
}
