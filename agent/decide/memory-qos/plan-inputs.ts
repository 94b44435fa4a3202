import type { ReportedMemory } from '#agent/model/memory-use.ts';
import type { Lru, Nesting, NodeObject } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { Threshold } from '#config/signal.ts';
import type { MemoryLeft } from './spare.ts';

/** The facts about the machine that the plan needs; an absent field is unknown. */
export interface PlannedMachine {
  readonly memoryCapacityBytes?: bigint;
  readonly swapTotalBytes?: bigint;
  readonly hugepagesBytes?: bigint;
  readonly pageSizeBytes: number;
  readonly kernelRelease?: string;
  readonly memoryRecursiveProt?: boolean;
  readonly lru?: Lru;
  /** The root of the agent's own cgroup namespace. Under nsdelegate the kernel does not let the agent write its limits. */
  readonly ownNamespaceRoot?: string;
  readonly nesting?: Nesting;
}

export interface PlanInputs {
  readonly pods: readonly Pod[];
  readonly kubelet: KubeletSettings;
  readonly policy: MemoryQosPolicy;
  readonly thresholds: readonly Threshold[];
  readonly machine: PlannedMachine;
  readonly nodeObject: NodeObject | undefined;
  readonly layout: CgroupLayout;
  /** The cgroups' present values; undefined for an offline plan. */
  readonly snapshot: CgroupSnapshot | undefined;
  /** The cgroup tree that the snapshot was taken from. */
  readonly tree?: FileTree;
  readonly journal?: Journal;
  /** The kubelet's statistics, for usage that the tree does not give. */
  readonly reportedMemory?: ReportedMemory;
  /** The memory that the node has left. The services' protection and the cap on the memory.low of kubepods depend on it. */
  readonly left?: MemoryLeft;
  /** The values are for `apply` or a script, so no agent will adjust them. */
  readonly withoutAgent?: boolean;
  /** Whether `run` would relieve a container that stalls at memory.high. */
  readonly hasRelief?: boolean;
  /** How many running pods are missing from `pods`. If any are, the plan lowers no protection. */
  readonly unlistedPods?: number;
  /** A fake node has no kubelet that could write the same files. */
  readonly isFake?: boolean;
  /** An agent runs here in enforce mode. */
  readonly hasAgent?: boolean;
  /** An agent holds the lock, and will end the reliefs in `journal` by itself. */
  readonly keepsReliefs?: boolean;
  /** Warnings from loading the inputs; the plan lists them first. */
  readonly warnings: readonly Warning[];
}
