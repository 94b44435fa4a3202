import { nodeValues, podValues } from '../../../cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosPod } from '../../../cgroup/memory-qos/model.ts';
import { CAPACITY_NOT_KNOWN } from '../../../cgroup/memory-qos/throttling.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '../../../cgroup/tree/snapshot.ts';
import { protectsRequests } from '../../../config/policy.ts';
import { qosInputs } from '../../decide/memory-qos/plan.ts';
import type { PlanInputs } from '../../decide/memory-qos/plan-inputs.ts';
import { unlistedPods, unlistedSums } from '../../decide/memory-qos/plan-warnings.ts';
import { qosPods } from '../../decide/memory-qos/qos-pods.ts';
import { oncePerPod } from '../../decide/pods/per-pod.ts';
import type { Pod } from '../../model/pod.ts';
import { present } from '../../observe/files/present.ts';
import type { MemoryQosRules } from '../../run/memory-qos/reconciler.ts';
import { UsageFollower } from './followed-usage.ts';

type Configured = Omit<PlanInputs, 'pods' | 'snapshot' | 'warnings'>;

interface PlannedPod {
  readonly qos: QosPod;
  readonly values: readonly DesiredValue[];
}

/**
 * The desired values of `plan`, computed incrementally: an unchanged pod keeps its value objects, and none of its limit files is
 * read for them. Under `protection: safe` some of them follow the pods' usage.
 */
export function desiredLimits(configured: Configured, tree: FileTree): MemoryQosRules['desired'] {
  const { layout, policy, machine } = configured;
  const inputsOf = (snapshot?: CgroupSnapshot) =>
    qosInputs({ ...configured, pods: [], snapshot, warnings: [] });
  const podInputs = inputsOf();
  // Without the capacity such a value would be `max`, which means unlimited and not unknown.
  const isWritable = ({ cgroup, reason }: DesiredValue): boolean =>
    cgroup !== machine.ownNamespaceRoot && reason !== CAPACITY_NOT_KNOWN;
  const plan = (pod: Pod, snapshot?: CgroupSnapshot): readonly PlannedPod[] =>
    qosPods([pod], layout, snapshot, policy.overrides).pods.map((qos) => ({
      qos,
      values: podValues(qos, podInputs).filter(isWritable),
    }));
  const cached = oncePerPod((pod) => {
    const planned = plan(pod);
    return { pod, planned, needsTree: hasUnresolvedCgroup(pod, planned, layout) };
  });
  const isFollowed = policy.protection === 'safe' && protectsRequests(policy);
  const follower = isFollowed ? new UsageFollower(podInputs, tree) : undefined;
  return (pods, atMs) => {
    const entries = pods.map(cached);
    const resolved = new Set(
      entries.map(({ planned, needsTree }) => (needsTree ? null : planned[0]?.qos.cgroup)),
    );
    const snapshot = readCgroupSnapshot(without(resolved, tree), {
      layout,
      reserved: [],
      workingSets: false,
    });
    for (const entry of entries.filter(({ needsTree }) => needsTree)) {
      entry.planned = plan(entry.pod, snapshot);
      entry.needsTree = hasUnresolvedCgroup(entry.pod, entry.planned, layout);
    }
    const planned = entries.flatMap((entry) => entry.planned);
    const summed = planned.map(({ qos }) => qos);
    const values = nodeValues(summed, inputsOf(snapshot))
      .filter(isWritable)
      .concat(...planned.map((pod) => pod.values));
    return {
      values: follower?.adjust(values, summed, atMs) ?? values,
      ...unlistedSums(unlistedPods({ pods, snapshot, layout })?.message, policy, layout),
      ...present('hasUsageMoved', follower?.hasMoved),
    };
  };
}

/** Where a runtime has two names for a container's cgroup, only the tree shows which one it uses. */
function hasUnresolvedCgroup(pod: Pod, planned: readonly PlannedPod[], layout: CgroupLayout): boolean {
  const unknown = planned.flatMap(({ qos }) => qos.containers).filter(({ cgroup }) => cgroup === null);
  return unknown.some(({ name }) => {
    const id = pod.containers.find((container) => container.name === name)?.containerId;
    return id !== undefined && layout.containerLeafNames(id.runtime, id.id).length > 1;
  });
}

/** The tree with these cgroups left out of its listings. */
function without(cgroups: ReadonlySet<unknown>, tree: FileTree): FileTree {
  return {
    readFile: (path) => tree.readFile(path),
    inodeOf: (path) => tree.inodeOf(path),
    nameOf: (path) => tree.nameOf(path),
    readDirectory: (path) => {
      const listing = tree.readDirectory(path);
      if (listing.kind !== 'read') return listing;
      return {
        ...listing,
        directories: listing.directories.filter((name) => !cgroups.has(`${path}/${name}`)),
      };
    },
  };
}
