// Caches each pod's cgroups and planned values, including memory.high, from pass to pass. An unchanged pod keeps the same value
// objects. The only limit file that is read to plan them is memory.max, and only where throttling applies.

import { plannedSizes } from '#agent/decide/memory-qos/limits-in-force.ts';
import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import { type PodPlan, planPod } from '#agent/decide/memory-qos/planner.ts';
import { qosPods } from '#agent/decide/memory-qos/qos-pods.ts';
import { skippedContainerWarnings } from '#agent/decide/memory-qos/skipped-containers.ts';
import { oncePerPod } from '#agent/decide/pods/per-pod.ts';
import { isStopped, type Pod } from '#agent/model/pod.ts';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { PlannedSize, PodSizes } from '#cgroup/write/resizes.ts';

/**
 * How long a plan stays valid. A resize changes the pod and so applies immediately; only a memory.max changed by another writer waits
 * this long.
 */
const LIMIT_TTL_MS = 25_000;

type Node = Pick<PlanInputs, 'layout' | 'policy' | 'machine'>;

interface PlannedPod extends PodPlan {
  /** Whether the plan depends on the state of the pod's cgroups: a memory.max in place of a limit, huge pages, or leftover memory. */
  readonly isAdjusted: boolean;
  readonly readAtMs: number;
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

/** The plans for the pods of one pass. */
export interface PlannedPods extends Pick<PodSizes, 'sizeOf'> {
  readonly plans: readonly PodPlan[];
  /** The cgroups of the tiers, and of the pods that are not resolved from the list alone. */
  readonly snapshot: CgroupSnapshot;
  /** Warnings about limits that are not in force. */
  readonly ofLimits: readonly Warning[];
  /** Warnings about pods and values for which the plan has no effect. */
  readonly ineffective: readonly Warning[];
}

export class PodPlans {
  readonly #node: Node;
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  readonly #known = oncePerPod((pod) => this.#resolve(pod));

  constructor(node: Node, inputs: QosInputs, tree: FileTree) {
    this.#node = node;
    this.#inputs = inputs;
    this.#tree = tree;
  }

  of(pods: readonly Pod[], atMs: number): PlannedPods {
    const entries = pods.map(this.#known);
    const snapshot = unresolvedCgroups(entries, this.#node.layout, this.#tree);
    for (const entry of entries) this.#refresh(entry, snapshot, atMs);
    const planned = entries.flatMap((entry) => entry.planned);
    return {
      plans: entries.flatMap(withoutStoppedContainers),
      snapshot,
      sizeOf: sizesIn(entries),
      ofLimits: planned.flatMap(({ ofLimits }) => ofLimits),
      ineffective: [
        ...entries.flatMap(({ warnings }) => warnings),
        ...planned.flatMap(({ ineffective }) => ineffective),
      ],
    };
  }

  #refresh(entry: ResolvedPod, snapshot: CgroupSnapshot, atMs: number): void {
    if (entry.needsTree) Object.assign(entry, this.#resolve(entry.pod, snapshot));
    else if (entry.isAwaited && entry.planned.some((one) => !isCurrent(one, atMs)))
      Object.assign(entry, this.#resolve(entry.pod));
    const [before] = entry.planned;
    if (!isCurrent(before, atMs))
      entry.planned = entry.listed.map((listed) => this.#plan(listed, atMs, before));
  }

  #resolve(pod: Pod, snapshot?: CgroupSnapshot): ResolvedPod {
    const { layout, policy } = this.#node;
    const tree = this.#tree;
    const { pods: listed, warnings } = qosPods([pod], layout, snapshot, {
      overrides: policy.overrides,
      tree,
    });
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

  #plan(listed: QosPod, readAtMs: number, before: PlannedPod | undefined): PlannedPod {
    const context = {
      inputs: this.#inputs,
      tree: this.#tree,
      isRecursive: this.#node.machine.memoryRecursiveProt,
    };
    const plan = planPod(listed, context, before);
    // Suppress these warnings during a resize, when the cgroup is always briefly ahead of the pod's status.
    const ofLimits = listed.isResizing === true ? [] : plan.ofLimits;
    return { ...plan, ofLimits, isAdjusted: plan.pod !== listed, readAtMs };
  }
}

/** A container that is not running has no cgroup, so its values would only count as missing. */
function withoutStoppedContainers({ pod, planned }: ResolvedPod): readonly PodPlan[] {
  const stopped = pod.containers.filter(isStopped).map(({ name }) => name);
  if (stopped.length === 0) return planned;
  return planned.map((one) => ({
    ...one,
    values: one.values.filter(({ container }) => !stopped.includes(container ?? '')),
  }));
}

function unresolvedCgroups(
  entries: readonly ResolvedPod[],
  layout: CgroupLayout,
  tree: FileTree,
): CgroupSnapshot {
  const resolved = new Set(entries.map(({ listed, needsTree }) => (needsTree ? null : listed[0]?.cgroup)));
  return readCgroupSnapshot(without(resolved, tree), { layout, reserved: [], workingSets: false });
}

/** Only the write of a memory.high asks for a size, so the index is built on first use. */
function sizesIn(entries: readonly ResolvedPod[]): PodSizes['sizeOf'] {
  let sizes: ReadonlyMap<string, PlannedSize> | undefined;
  return (cgroup) => {
    sizes ??= new Map(
      entries.flatMap(({ pod, planned }) => planned.flatMap((one) => plannedSizes(pod, one.pod))),
    );
    return sizes.get(cgroup);
  };
}

function isCurrent(planned: PlannedPod | undefined, atMs: number): boolean {
  return planned !== undefined && !planned.isAdjusted && atMs - planned.readAtMs < LIMIT_TTL_MS;
}

/** Whether a container's cgroup does not exist yet, so that the cgroup of its processes is still unknown. */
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
