import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { branchesOf, type GroupBranch, pendingMembersOf } from './group/hierarchy.ts';
import type { FeatureGate } from './preempt/preemption-plan.ts';
import type { GroupRules, VictimRules } from './releases.ts';

/** The gates that groups need in 1.36. In 1.37 the last two are merged into the first. */
const GATES_OF_1_36: readonly FeatureGate[] = [
  { name: 'GenericWorkload', why: 'without it, there are no pod groups' },
  { name: 'GangScheduling', why: 'without it, the minimum of a group is ignored' },
  { name: 'WorkloadAwarePreemption', why: 'without it, each member preempts for itself, on one node' },
];
const TOPOLOGY: FeatureGate = {
  name: 'TopologyAwareWorkloadScheduling',
  why: 'without it, the topology constraint of a group is ignored',
};

/** The feature gates that the plan for a group assumes to be on. */
export function featureGatesOf(
  root: GroupBranch,
  snapshot: ClusterSnapshot,
  rules: GroupRules,
): readonly FeatureGate[] {
  return [
    ...(rules.hasSeparateGates ? GATES_OF_1_36 : groupGates(snapshot.pods, snapshot, rules.victims)),
    ...(branchesOf(root).some(({ group }) => group.topologyKey !== undefined) ? [TOPOLOGY] : []),
    ...tolerationGates(pendingMembersOf(root)),
  ];
}

/** The gates without which the scheduler would, from 1.37 on, treat these pods like any others. */
export function groupGates(
  pods: readonly SchedulingPod[],
  { podGroups }: ClusterSnapshot,
  { groupPriorityFor }: VictimRules,
): readonly FeatureGate[] {
  const groups = new Set<string>();
  for (const { namespace, podGroupName } of pods)
    if (podGroupName !== undefined) groups.add(`${namespace}/${podGroupName}`);
  if (groups.size === 0) return [];
  const isNested = podGroups.some((group) => group.parent !== undefined && groups.has(podName(group)));
  return [
    {
      name: 'GenericWorkload',
      why: `without it, pods are preempted one by one${groupPriorityFor === 'none' ? '' : ' and by their own priority'}, whatever their group`,
    },
    ...(isNested ? [{ name: 'CompositePodGroup', why: 'without it, the parent of a group is ignored' }] : []),
  ];
}

/** The gate that tolerations with Gt or Lt need. */
export function tolerationGates(pods: readonly SchedulingPod[]): readonly FeatureGate[] {
  return pods.some(({ tolerations }) =>
    tolerations.some(({ operator }) => operator === 'Gt' || operator === 'Lt'),
  )
    ? [
        {
          name: 'TaintTolerationComparisonOperators',
          why: 'without it, tolerations with Gt or Lt are rejected',
        },
      ]
    : [];
}
