import type { Quantity } from '../numbers/quantity.ts';
import type { Threshold } from '../signal.ts';
import type { KubeletVersion } from './version.ts';

export type MemoryReservationPolicy = 'None' | 'TieredReservation' | 'Soft' | 'Hard';
/** Files that the kubelet sets by a rule that nodeqos does not have: memory.min and memory.low, or memory.swap.max. */
export type UnmodelledFiles = 'protection' | 'swap';
/** How the kubelet and the runtime name cgroups: as systemd units, or as plain directories. */
export type CgroupDriver = 'systemd' | 'cgroupfs';

/** The node shutdown grace period for pods from this priority up to the next entry's. */
export interface ShutdownGrace {
  readonly priority: number;
  readonly seconds: number;
}

/** The parts of a KubeletConfiguration that nodeqos uses, with defaults applied. */
export interface KubeletSettings {
  /** Absent if unknown; `rulesMinor` gives the release whose rules apply. */
  readonly version?: KubeletVersion;
  /** With the allocatableMemory.available copies; sorted by signal, hard before soft, amounts before percentages, size. */
  readonly evictionThresholds: readonly Threshold[];
  readonly evictionPressureTransitionPeriodMs: number;
  /** Negative means the pod's own grace period. */
  readonly evictionMaxPodGracePeriodSeconds: number;
  readonly memoryThrottlingFactor: number | null;
  /** The factor is 0.9 in the /configz of a kubelet that may be older than 1.37, which shows that value even if none is set. */
  readonly memoryThrottlingFactorMayBeDefault?: true;
  /** The node has a kubelet whose release cannot be found out, as while it is stopped. */
  readonly isReleaseUndetected?: true;
  readonly memoryReservationPolicy: MemoryReservationPolicy;
  /** The files whose rule nodeqos does not model; absent if none. If `protection` is listed, memoryReservationPolicy is None. */
  readonly unmodelled?: readonly UnmodelledFiles[];
  /** The kubelet's swapBehavior is set, and is not NoSwap. */
  readonly podsMaySwap?: true;
  /** True unless explicitly disabled. */
  readonly memoryQosGate: boolean;
  readonly isMemoryQosExplicitlyOff: boolean;
  /** Explicitly enabled, which a kubelet before 1.37 needs. */
  readonly isMemoryQosExplicitlyOn?: true;
  /** HugepageAwareEviction is explicitly disabled: memory.available counts huge pages as available, as before 1.37. */
  readonly isHugepageGateExplicitlyOff?: true;
  /** WorkloadControlledSwap is on: the kubelet applies a pod's limits.swap. */
  readonly appliesSwapLimits?: true;
  /** PerPodPIDLimit is on: the kubelet admits a pod with limits.pids. */
  readonly appliesPidLimits?: true;
  /** localStorageCapacityIsolation is false: no limit on local storage is enforced. */
  readonly isStorageIsolationOff?: true;
  readonly cgroupDriver: CgroupDriver;
  readonly isCgroupDriverExplicit: boolean;
  readonly cgroupRoot: string;
  /** cgroupsPerQOS is false. */
  readonly hasNoPodCgroups?: true;
  readonly kubeReserved: ReadonlyMap<string, Quantity>;
  readonly systemReserved: ReadonlyMap<string, Quantity>;
  /** The configuration could not be read, so the reserved memory is only a total, inferred from the Node object. */
  readonly isReservationImplied?: true;
  /** The memory manager's reservations by NUMA node, if there are any. */
  readonly reservedMemory?: readonly {
    readonly numaNode: number;
    readonly limits: ReadonlyMap<string, Quantity>;
  }[];
  readonly kubeReservedCgroup?: string;
  readonly systemReservedCgroup?: string;
  readonly enforceNodeAllocatable: readonly string[];
  readonly staticPodPath: string | null;
  /** shutdownGracePeriodByPodPriority, if set. */
  readonly shutdownGraceByPriority?: readonly ShutdownGrace[];
  /** A unix: URL or a path, if set. */
  readonly containerRuntimeEndpoint?: string;
  /** The authenticated port; absent means 10250. */
  readonly port?: number;
  /** The port without authentication; absent: off. */
  readonly readOnlyPort?: number;
}
