import { ancestorWarnings } from '#agent/decide/memory-qos/ancestor-warnings.ts';
import {
  ineffectiveValueSummaries,
  ineffectiveValueWarnings,
} from '#agent/decide/memory-qos/ineffective-values.ts';
import { plannedSizes, withCgroupLimits } from '#agent/decide/memory-qos/limits-in-force.ts';
import { qosInputs } from '#agent/decide/memory-qos/node-plan.ts';
import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import { unlistedPods, unlistedSums } from '#agent/decide/memory-qos/plan-warnings.ts';
import { qosPods } from '#agent/decide/memory-qos/qos-pods.ts';
import { skippedContainerWarnings } from '#agent/decide/memory-qos/skipped-containers.ts';
import type { WritingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { oncePerPod } from '#agent/decide/pods/per-pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Desired, MemoryQosRules } from '#agent/run/memory-qos/reconciler.ts';
import { protectionClaims, type Shortfall, shortfalls } from '#cgroup/memory-qos/ancestors.ts';
import { nodeValues, podValues } from '#cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosPod } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { PlannedSize, PodSizes } from '#cgroup/write/resizes.ts';
import { followsUsage } from '#config/policy.ts';
import { besideKubelet } from '../memory-qos/beside-kubelet.ts';
import { UsageFollower } from '../memory-qos/followed-usage.ts';
import { SoftFollower } from '../memory-qos/soft-follower.ts';

type Configured = Omit<PlanInputs, 'pods' | 'snapshot' | 'warnings'>;

interface PlannedPod {
  readonly qos: QosPod;
  /** Whether it depends on what its cgroups show: a memory.max in place of a limit, or huge pages. */
  readonly isAdjusted: boolean;
  readonly readAtMs: number;
  readonly values: readonly DesiredValue[];
  readonly warnings: readonly Warning[];
  /** Of values that cannot reach the processes. */
  readonly ineffective: readonly Warning[];
}

/** A resize changes the pod, so only another writer's memory.max waits this long. */
const LIMIT_TTL_MS = 25_000;

/**
 * The desired values of `plan`, computed incrementally: an unchanged pod keeps its value objects, and of its limit files only
 * memory.max is read for them, where it is throttled. Under `protection: safe` some of them follow the pods' usage.
 */
export function desiredLimits(
  configured: Configured,
  tree: FileTree,
  runningKubelet: () => WritingKubelet | undefined = () => undefined,
): MemoryQosRules['desired'] {
  const { layout, policy, machine } = configured;
  const inputsOf = (snapshot?: CgroupSnapshot) =>
    qosInputs({ ...configured, pods: [], snapshot, warnings: [] });
  const podInputs = inputsOf();
  // Without the capacity such a value would be `max`, which means unlimited and not unknown.
  const isWritable = ({ cgroup, needsCapacity }: DesiredValue): boolean =>
    cgroup !== machine.ownNamespaceRoot && needsCapacity !== true;
  const plan = podPlanner({ inputs: podInputs, tree, isRecursive: machine.memoryRecursiveProt }, isWritable);
  const resolve = (pod: Pod, snapshot?: CgroupSnapshot) => resolvePod(pod, configured, tree, snapshot);
  const cached = oncePerPod((pod) => resolve(pod));
  const warningsOf = planWarner(layout.kubepods, tree);
  const soft =
    policy.memoryReservationPolicy === 'Soft' ? new SoftFollower(configured, podInputs, tree) : undefined;
  const hard = soft === undefined && followsUsage(policy) ? new UsageFollower(podInputs, tree) : undefined;
  const follower = soft ?? hard;
  return (pods, atMs, left) => {
    const entries = pods.map(cached);
    const snapshot = unresolvedCgroups(entries, configured, tree);
    for (const entry of entries) {
      if (entry.needsTree) Object.assign(entry, resolve(entry.pod, snapshot));
      else if (entry.isAwaited && entry.planned.some((one) => !isCurrent(one, atMs)))
        Object.assign(entry, resolve(entry.pod));
      const [before] = entry.planned;
      if (!isCurrent(before, atMs)) entry.planned = entry.listed.map((listed) => plan(listed, atMs, before));
    }
    const planned = entries.flatMap((entry) => entry.planned);
    const summed = planned.map(({ qos }) => qos);
    const values = nodeValues(summed, inputsOf(snapshot))
      .filter(isWritable)
      .concat(...planned.map((pod) => pod.values));
    const desired: Desired = {
      sizeOf: sizesIn(entries),
      values: follower?.adjust(values, summed, { atMs, ...left }) ?? values,
      ...unlistedSums(unlistedPods({ pods, snapshot, layout, tree })?.message, policy, layout),
      warnings: [
        ...warningsOf(
          values,
          planned.flatMap((pod) => pod.warnings),
        ),
        ...(soft?.warnings ?? []),
        ...ineffectiveWarnings(entries),
      ],
      followUsage: follower && ((nowMs, nowLeft) => follower.follow(values, { atMs: nowMs, ...nowLeft })),
      isOverdrawn: hard && ((nowSpare) => hard.isOverdrawn(nowSpare)),
    };
    return besideKubelet(desired, runningKubelet(), summed, podInputs);
  };
}

function unresolvedCgroups(
  entries: readonly ResolvedPod[],
  { layout }: Configured,
  tree: FileTree,
): CgroupSnapshot {
  const resolved = new Set(entries.map(({ listed, needsTree }) => (needsTree ? null : listed[0]?.cgroup)));
  return readCgroupSnapshot(without(resolved, tree), { layout, reserved: [], workingSets: false });
}

function ineffectiveWarnings(entries: readonly ResolvedPod[]): readonly string[] {
  return ineffectiveValueSummaries([
    ...entries.flatMap(({ warnings }) => warnings),
    ...entries.flatMap(({ planned }) => planned.flatMap((pod) => pod.ineffective)),
  ]);
}

function podPlanner(
  context: Parameters<typeof ineffectiveValueWarnings>[1],
  isWritable: (value: DesiredValue) => boolean,
) {
  return (listed: QosPod, readAtMs: number, before?: PlannedPod): PlannedPod => {
    const { pod: qos, warnings } = withCgroupLimits(listed, context);
    const values = qos === before?.qos ? before.values : podValues(qos, context.inputs).filter(isWritable);
    // In every resize the cgroup is ahead of the status for a moment.
    return {
      qos,
      isAdjusted: qos !== listed,
      readAtMs,
      values,
      warnings: listed.isResizing === true ? [] : warnings,
      ineffective: ineffectiveValueWarnings(qos, context),
    };
  };
}

/** Only the write of a memory.high asks for a size, so the index is built on first use. */
function sizesIn(entries: readonly ResolvedPod[]): PodSizes['sizeOf'] {
  let sizes: ReadonlyMap<string, PlannedSize> | undefined;
  return (cgroup) => {
    sizes ??= new Map(
      entries.flatMap(({ pod, planned }) => planned.flatMap(({ qos }) => plannedSizes(pod, qos))),
    );
    return sizes.get(cgroup);
  };
}

/** A pod with its cgroups, and the plan that is kept for it. */
interface ResolvedPod {
  readonly pod: Pod;
  readonly listed: readonly QosPod[];
  readonly warnings: readonly Warning[];
  readonly needsTree: boolean;
  readonly isAwaited: boolean;
  planned: readonly PlannedPod[];
}

function resolvePod(
  pod: Pod,
  { layout, policy }: Configured,
  tree: FileTree,
  snapshot?: CgroupSnapshot,
): ResolvedPod {
  const { pods: listed, warnings } = qosPods([pod], layout, snapshot, { overrides: policy.overrides, tree });
  const needsTree = hasUnresolvedCgroup(pod, listed, layout);
  const skipped = listed.flatMap((one) => skippedContainerWarnings(pod, one, tree));
  return {
    pod,
    listed,
    warnings: [...warnings, ...skipped],
    needsTree,
    isAwaited: isAwaited(listed, tree),
    planned: [],
  };
}

function isCurrent(planned: PlannedPod | undefined, atMs: number): boolean {
  return planned !== undefined && !planned.isAdjusted && atMs - planned.readAtMs < LIMIT_TTL_MS;
}

/** Whether a container's cgroup is not there, so that the tree has yet to show where its processes go. */
function isAwaited(listed: readonly QosPod[], tree: FileTree): boolean {
  return listed.some(({ containers }) =>
    containers.some(({ cgroup }) => cgroup !== null && tree.inodeOf(cgroup) === undefined),
  );
}

/** Where a runtime has two names for a container's cgroup, only the tree shows which one it uses. */
function hasUnresolvedCgroup(pod: Pod, listed: readonly QosPod[], layout: CgroupLayout): boolean {
  if (listed.some(({ sandbox }) => sandbox !== undefined)) return false;
  const unknown = listed.flatMap(({ containers }) => containers).filter(({ cgroup }) => cgroup === null);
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

/**
 * The agent's warnings about its plan. Each new wording is logged, so an ancestor's need is restated only when it has grown,
 * and of the limits that are not in force the first stands for all.
 */
function planWarner(
  kubepods: string,
  tree: FileTree,
): (values: readonly DesiredValue[], ofLimits: readonly Warning[]) => readonly string[] {
  let told: readonly Shortfall[] = [];
  return (values, [first, ...others]) => {
    told = shortfalls(protectionClaims(values, kubepods), tree).map(
      (now) => told.find((before) => covers(before, now)) ?? now,
    );
    const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos plan lists them)`;
    return [
      ...ancestorWarnings(told).map(({ message }) => message),
      ...(first === undefined ? [] : [`${first.message}${more}`]),
    ];
  };
}

function covers(before: Shortfall, now: Shortfall): boolean {
  const isSame = before.cgroup === now.cgroup && before.file === now.file && before.bytes === now.bytes;
  return isSame && before.neededBytes >= now.neededBytes;
}
