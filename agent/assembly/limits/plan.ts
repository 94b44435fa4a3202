import { reservedCgroups } from '../../../cgroup/memory-qos/allocatable.ts';
import { CAPACITY_NOT_KNOWN } from '../../../cgroup/memory-qos/throttling.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '../../../cgroup/tree/snapshot.ts';
import { evictionThresholds } from '../../../config/policy.ts';
import { type MemoryQosPlan, memoryQosPlan } from '../../decide/memory-qos/plan.ts';
import { foreignListWarnings } from '../../decide/pods/list-coverage.ts';
import { coverageOf, type LoadedNode, requireCapacity } from '../../inputs/load-node.ts';

/** A plan, and what it was made from; the snapshot is undefined offline. */
export interface PlanOfNode {
  readonly plan: MemoryQosPlan;
  readonly snapshot: CgroupSnapshot | undefined;
}

/**
 * Reads the node's cgroups, where there is a node, and plans. Nothing is written. Throws Failure
 * 64 or 69 where a value depends on a memory capacity that is not known.
 */
export function planOfNode(inputs: LoadedNode): PlanOfNode {
  const { root, kubelet, nodeqos, policy, layout, machine } = inputs;
  const snapshot =
    root === undefined
      ? undefined
      : readCgroupSnapshot(root.cgroups, {
          layout,
          reserved: reservedCgroups(kubelet, layout).map(({ cgroup }) => cgroup),
          workingSets: policy.protection === 'safe',
        });
  const coverage = coverageOf(inputs);
  const plan = memoryQosPlan({
    pods: inputs.pods,
    kubelet,
    policy,
    thresholds: evictionThresholds(kubelet, nodeqos),
    machine,
    nodeObject: inputs.nodeObject,
    layout,
    snapshot,
    isListIncomplete: coverage.unlisted.length > 0,
    warnings: [...inputs.warnings, ...foreignListWarnings(coverage)],
  });
  // A memory.high for want of a capacity would be `max`, which is another plan and not an unknown one.
  if (plan.entries.some(({ reason }) => reason === CAPACITY_NOT_KNOWN)) {
    requireCapacity(inputs);
  }
  return { plan, snapshot };
}
