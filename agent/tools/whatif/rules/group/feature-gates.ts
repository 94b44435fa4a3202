import type { ClusterSnapshot } from '../../../../model/cluster.ts';
import type { FeatureGate, SchedulerRelease } from '../preempt/preemption-plan.ts';
import { groupGates, tolerationGates } from '../preempt/victim-reasons.ts';
import { branchesOf, type GroupBranch, pendingOf } from './hierarchy.ts';

/** 1.37 folds the last two into the first. */
const GATES_OF_1_36: readonly FeatureGate[] = [
  { name: 'GenericWorkload', why: 'without it, there are no pod groups' },
  { name: 'GangScheduling', why: 'without it, the minimum of a group is ignored' },
  { name: 'WorkloadAwarePreemption', why: 'without it, each member preempts for itself, on one node' },
];
const TOPOLOGY: FeatureGate = {
  name: 'TopologyAwareWorkloadScheduling',
  why: 'without it, the topology constraint of a group is ignored',
};
const POLICY: FeatureGate = {
  name: 'PodGroupPreemptionPolicy',
  why: 'without it, only the preemption policy of the pods counts',
};

/** The gates that the plan for a group rests on. */
export function featureGatesOf(
  root: GroupBranch,
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
): readonly FeatureGate[] {
  return [
    ...(release === '1.36' ? GATES_OF_1_36 : groupGates(snapshot.pods, snapshot)),
    ...(branchesOf(root).some(({ group }) => group.topologyKey !== undefined) ? [TOPOLOGY] : []),
    ...(release === '1.37' && root.group.preemptionPolicy === 'Never' ? [POLICY] : []),
    ...tolerationGates(pendingOf(root)),
  ];
}
