import type { PressureAverages } from '#cgroup/tree/parse.ts';
import type { RancherNode } from '#config/kubelet/rancher.ts';
import type { Signal } from '#config/signal.ts';
import type { Taint } from '#config/taints/taint.ts';
import type { Resources } from './pod.ts';

export type { Taint };

/** Measurements of a memory signal besides the kubelet's number. An absent field is unknown or zero. */
export interface MemoryDetails {
  /** The part of `available` that is the agent's own protected page cache. It is subtracted before a decision. */
  readonly ownProtectedBytes?: bigint;
  /**
   * The kernel's view of available memory: free and reclaimable memory, less the page cache that memory.min and memory.low
   * protect.
   */
  readonly honestBytes?: bigint;
  /** The limit of a node that is a container, where it is below the capacity. The kubelet does not know of it. */
  readonly limitBytes?: bigint;
  /**
   * For a node that is a container: the value that `honestBytes` would have if its host had enough memory. Set only while the host
   * has less.
   */
  readonly honestAloneBytes?: bigint;
  /** The reclaimable part of the ZFS cache (ARC). It is included in `honestBytes`, but not in MemAvailable. */
  readonly arcBytes?: bigint;
  /** The idle pages that GPU drivers keep in a pool (GPUReclaim): part of `honestBytes`, and not of MemAvailable. */
  readonly gpuReclaimBytes?: bigint;
  /** The amount by which a raised vm.watermark_scale_factor lowers MemAvailable. It is included in `honestBytes`. */
  readonly watermarkBytes?: bigint;
  /** The free pages on the per-CPU lists: part of `honestBytes`, and not of MemAvailable. */
  readonly cpuListBytes?: bigint;
  /** Slab that the kernel calls reclaimable although it is in use. It is not part of `honestBytes`. */
  readonly slabInUseBytes?: bigint;
  /** The active page cache that the kubelet's number counts as used and `honestBytes` does not; absent if there is none. */
  readonly activeCacheBytes?: bigint;
  /** Set for the eviction of a pod that grows beyond its request: the page cache that others keep reading. It counts as used. */
  readonly cacheInUseBytes?: bigint;
  /** The mapped files that system services keep using, such as their code. */
  readonly servicesCacheBytes?: bigint;
  /** Reserved huge pages that are not part of `available`, although this node's kubelet counts them as available. */
  readonly kubeletHugepagesBytes?: bigint;
  /** The page cache that only memory.low protects. */
  readonly lowProtectedBytes?: bigint;
  /** A running total of existing page cache that came under memory.min. It lowers `honestBytes` although no pod has grown. */
  readonly newlyProtectedBytes?: bigint;
  /** Memory of pods that could still be swapped out; absent without swap. */
  readonly swappableBytes?: bigint;
  /** The node's total of full memory stalls; absent without PSI. */
  readonly stallUs?: bigint;
  /**
   * A counter that rises while the kernel reclaims because this signal's memory is short, but not for the limit of one pod or
   * container.
   */
  readonly reclaimCount?: bigint;
}

export const MEMORY_DETAILS = [
  'ownProtectedBytes',
  'honestBytes',
  'limitBytes',
  'honestAloneBytes',
  'arcBytes',
  'gpuReclaimBytes',
  'watermarkBytes',
  'cpuListBytes',
  'slabInUseBytes',
  'activeCacheBytes',
  'cacheInUseBytes',
  'servicesCacheBytes',
  'kubeletHugepagesBytes',
  'lowProtectedBytes',
  'newlyProtectedBytes',
  'swappableBytes',
  'stallUs',
  'reclaimCount',
] as const satisfies readonly (keyof MemoryDetails)[];

/** One sample of a signal. `available` can be negative (working set above capacity). */
export interface SignalReading extends MemoryDetails {
  readonly available: bigint;
  readonly capacity: bigint;
  /** Set by the policy: thresholds are compared with `honestBytes`. */
  readonly isHonest?: true;
  /** Set by the policy: the memory that the kernel can still reclaim from below memory.low or by swapping, before it has to kill. */
  readonly reserveBytes?: bigint;
  /** Set for an early eviction: the expected growth of pods above their requests within `eviction.lookahead`. It counts as used. */
  readonly expectedGrowthBytes?: bigint;
  /** The sample's time, monotonic or wall clock depending on its source; absent if the source has none. */
  readonly atMs?: number;
  /** Describes where the value comes from: "root memory.stat and /proc/meminfo". */
  readonly source: string;
}

/** The numbers of a reading that records and status documents keep. */
export type SignalAmounts = Omit<SignalReading, 'atMs' | 'source' | 'reserveBytes'>;

/** A signal that is absent was not observed: its thresholds are neither met nor forgotten. */
export type Readings = ReadonlyMap<Signal, SignalReading>;

/** Memory that is reserved for huge pages, and the capacity of the node that it is part of. */
export interface HugepageReservation {
  readonly reservedBytes: bigint;
  readonly isIgnoredByKubelet?: true;
  readonly memoryCapacityBytes: bigint;
}

/** The layout of a node's filesystems (kubelet: dedicatedImageFs, splitContainerImageFs). */
export type FilesystemLayout = 'single' | 'dedicated-imagefs' | 'split';

/** The statfs result of one filesystem. Available is what an unprivileged process may use, as in df. */
export interface FilesystemStats {
  readonly capacityBytes: bigint;
  readonly availableBytes: bigint;
  readonly inodes: bigint;
  readonly inodesFree: bigint;
}

/**
 * Filesystems by their kubelet role: `nodefs` holds its root directory, `imagefs` the runtime's images, `containerfs`
 * the writable layers. An absent one was not observed; roles on the same filesystem have equal statistics.
 */
export type NodeFilesystems = ReadonlyMap<string, FilesystemStats>;

/** A condition of a Node with its status as written: True, False or Unknown. */
export interface ReportedCondition {
  readonly type: string;
  readonly status: string;
}

/** The fields of a v1 Node that nodeqos uses. */
export interface NodeObject {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  /** status.nodeInfo.kubeletVersion, such as v1.37.0. */
  readonly kubeletVersion?: string;
  readonly memoryCapacityBytes?: bigint;
  readonly memoryAllocatableBytes?: bigint;
  readonly hugepagesCapacityBytes: bigint;
  /** status.capacity; empty if it is not reported. */
  readonly capacity: Resources;
  /** status.allocatable, the total that pods may request; absent if it is not reported. */
  readonly allocatable?: Resources;
  /** In the node's order; a node that is unschedulable has the taint for it, whether it is listed or not. */
  readonly taints: readonly Taint[];
  /** spec.unschedulable. */
  readonly isUnschedulable: boolean;
  /** Set if the node is unschedulable but spec.taints does not list that taint. */
  readonly isCordonUnlisted?: boolean;
  /** Sorted by type. */
  readonly conditions: readonly ReportedCondition[];
  /** status.nodeInfo.operatingSystem: what its kubelet was built for. */
  readonly operatingSystem?: string;
  /** status.features.supplementalGroupsPolicy; false if it is not reported. */
  readonly hasSupplementalGroupsPolicy?: boolean;
  /** status.declaredFeatures lists PerPodPIDLimit. */
  readonly appliesPidLimits?: true;
  /** Absent unless the node runs k3s or RKE2. */
  readonly rancher?: RancherNode;
  /** It comes from a capture, not from an option. */
  readonly isCaptured?: true;
}

/** A Node that taints were read from. */
export interface TaintedNode {
  readonly name: string;
  /** Its file, as shown in messages. */
  readonly file: string;
}

/** Pressure stall information; `full` is absent if the kernel prints none. */
export interface Pressure {
  readonly some: PressureAverages;
  readonly full?: PressureAverages;
}

/** A node that is itself a container, as in kind. */
export interface Nesting {
  /** The container's memory limit; undefined if none is visible. */
  readonly limitBytes: bigint | undefined;
  /** The container has a memory.min or memory.low. Without one, nothing in it is protected from the host's reclaim. */
  readonly isProtected: boolean;
  /** /proc/meminfo is emulated, as by lxcfs, and says nothing about the host. */
  readonly hasOwnMeminfo: boolean;
}

/** The unreclaimable memory on the host of a nested node, split between that node and everything else. */
export interface NestedHostUsage {
  readonly ownBytes: bigint;
  readonly othersBytes: bigint;
}

/** The memory of a nested node. */
export interface NestedMemory {
  /** The container's memory limit; set only if it is below the capacity. */
  readonly limitBytes: bigint | undefined;
  /** The counterpart of MemAvailable under that limit, or under the capacity. */
  readonly freeableBytes: bigint;
  readonly slabInUseBytes?: bigint;
  /** Undefined if /proc/meminfo does not describe the host. */
  readonly host: NestedHostUsage | undefined;
}

/** The inputs of the kernel's view of available memory and of reclaim before eviction that every tick reads anyway. */
export interface MemoryTotals
  extends Pick<MemoryDetails, 'gpuReclaimBytes' | 'watermarkBytes' | 'cpuListBytes' | 'slabInUseBytes'> {
  readonly memAvailableBytes?: bigint;
  /** The reclaimable part of the ZFS cache (ARC); undefined without ZFS. */
  readonly arcBytes?: bigint;
  /** active_file of the root cgroup. */
  readonly activeFileBytes?: bigint;
  /** The counterpart of MemAvailable under the memory.max of the pods' cgroup. */
  readonly podsFreeableBytes?: bigint;
  readonly podsSlabInUseBytes?: bigint;
  /** Absent unless the node is a container. */
  readonly nested?: NestedMemory;
  /** Absent on a node without swap. */
  readonly swapFreeBytes?: bigint;
  /** The memory that is neither page cache nor free. */
  readonly unreclaimableBytes?: bigint;
  /** The page cache plus everything ever reclaimed, so it rises by the amount that is newly cached. */
  readonly cacheTurnoverBytes?: bigint;
  readonly psi?: Pressure | null;
}

/** How the kernel ages pages. */
export type Lru = 'classic' | 'multi-generational';

/**
 * The facts about its configuration that a kubelet publishes on its Node. They change only when the kubelet or its configuration
 * does.
 */
export interface PublishedKubelet {
  readonly minor: number | undefined;
  /** undefined until the kubelet has reported it. */
  readonly memory: PublishedMemory | undefined;
  /** undefined unless the node runs k3s or RKE2. */
  readonly rancher: RancherNode | undefined;
}

export interface PublishedMemory {
  readonly capacityBytes: bigint;
  readonly allocatableBytes: bigint;
  readonly hugepagesBytes: bigint;
}

/** Informational facts about a host, for status output and the audit log. No decision depends on them. */
export interface HostFacts {
  readonly operatingSystem?: string;
  readonly kernel?: string;
  readonly architecture?: string;
  /** The hypervisor's name, `none` on bare metal. */
  readonly virtualisation?: string;
  readonly cpuCount?: number;
  readonly memoryTotalBytes?: bigint;
}
