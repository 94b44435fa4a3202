import { resolve } from 'node:path';
import { reservedCgroups } from '../../../cgroup/memory-qos/allocatable.ts';
import { CAPACITY_NOT_KNOWN } from '../../../cgroup/memory-qos/throttling.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '../../../cgroup/tree/snapshot.ts';
import { evictionThresholds } from '../../../config/policy.ts';
import { type MemoryQosPlan, memoryQosPlan } from '../../decide/memory-qos/plan.ts';
import { foreignListWarnings } from '../../decide/pods/list-coverage.ts';
import { coverageOf, type LoadedNode, loadNode, requireCapacity } from '../../inputs/load-node.ts';
import { type LoadContext, type NodeQuestion } from '../../inputs/question.ts';
import { journalForPlan } from './plan-journal.ts';

/** A plan, and what it was made from; the snapshot is undefined offline. */
export interface PlanOfNode {
  readonly plan: MemoryQosPlan;
  readonly snapshot: CgroupSnapshot | undefined;
}

/** The first kubelet whose MemoryQoS gate is on by default. */
const GATE_ON_SINCE_MINOR = 37;
const DEFAULT_MOUNT = '/sys/fs/cgroup';

/** `nodeqos plan`. `mount` is the cgroup2 mount on the node itself, so a capture keeps its original path. Throws Failure. */
export async function loadPlan(
  question: NodeQuestion,
  context: LoadContext,
): Promise<{ readonly plan: MemoryQosPlan; readonly mount: string; readonly isOffInKubelet: boolean }> {
  const node = await loadNode(question, { pods: 'required', cgroups: 'required' }, context);
  const mount = node.root?.capture?.cgroupRoot ?? resolve(node.root?.cgroupMountPath ?? DEFAULT_MOUNT);
  // Such a kubelet's /configz still shows its default throttling factor, which looks like a setting in force.
  const { version, memoryQosGateStatedTrue } = node.kubelet;
  const isOffInKubelet =
    version !== undefined && version.minor < GATE_ON_SINCE_MINOR && memoryQosGateStatedTrue !== true;
  return { plan: planOfNode(node).plan, mount, isOffInKubelet };
}

/**
 * Reads the cgroup tree, unless offline, and plans. Writes nothing. Throws Failure 64 or 69 if a value depends on an
 * unknown memory capacity.
 */
export function planOfNode(node: LoadedNode): PlanOfNode {
  const { root, kubelet, nodeqos, policy, layout, machine } = node;
  const snapshot =
    root === undefined
      ? undefined
      : readCgroupSnapshot(root.cgroups, {
          layout,
          reserved: reservedCgroups(kubelet, layout).map(({ cgroup }) => cgroup),
          workingSets: policy.protection === 'safe',
        });
  const coverage = coverageOf(node);
  const { journal, warnings = [] } = journalForPlan(node);
  const plan = memoryQosPlan({
    pods: node.pods,
    kubelet,
    policy,
    thresholds: evictionThresholds(kubelet, nodeqos),
    machine,
    nodeObject: node.nodeObject,
    layout,
    snapshot,
    tree: root?.cgroups,
    journal,
    isListIncomplete: coverage.unlisted.length > 0,
    warnings: [...node.warnings, ...foreignListWarnings(coverage), ...warnings],
  });
  // Without a capacity memory.high would be `max`, which would pass for a real plan.
  if (plan.entries.some(({ reason }) => reason === CAPACITY_NOT_KNOWN)) {
    requireCapacity(node);
  }
  return { plan, snapshot };
}
