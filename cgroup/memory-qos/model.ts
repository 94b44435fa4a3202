import type { PodOverrides } from '#config/nodeqos/overrides.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { CgroupLayout, QosClass } from '../tree/layout.ts';
import type { Limit, MemoryFile } from '../tree/memory-files.ts';

/** The container fields that Memory QoS needs. */
export interface QosContainer {
  readonly name: string;
  readonly requestBytes: bigint;
  /** The container's own limit; null if it has none, or if it is 0. */
  readonly limitBytes: bigint | null;
  /**
   * The container's spec declares a request equal to its limit, although DRA claims may add more to the limit than to the request.
   */
  readonly isEqualWithoutClaims?: true;
  /** The container's own limits.swap, if it has one. */
  readonly swapLimitBytes?: bigint;
  /** The cgroup that holds the container's processes, relative to the mount; null if unknown, or under gVisor or Kata. */
  readonly cgroup: string | null;
  /** The parent of `cgroup`; set only if crun runs the container in a sub-cgroup. */
  readonly outerCgroup?: string;
  /** The huge pages in the container's memory.current. */
  readonly hugetlbBytes?: bigint;
}

/**
 * The things that can fill a pod's limit besides a container's own memory. `leftovers` is memory left in the pod by ended
 * containers.
 */
export type LimitSharer =
  | 'pod-level-limit'
  | 'memory-volume'
  | 'ephemeral-container'
  | 'unlimited-container'
  | 'restart'
  | 'leftovers';

/** The pod fields that Memory QoS needs. */
export interface QosPod {
  readonly namespace: string;
  readonly name: string;
  /** metadata.uid, for display. */
  readonly uid: string | null;
  readonly qosClass: QosClass;
  /** Aggregate or pod-level request, overhead included. */
  readonly requestBytes: bigint;
  /** The pod source does not report the requests of this pod or its containers, so they are given as 0. */
  readonly hasUnknownRequests?: true;
  /** `requestBytes` and `limitBytes` of this Guaranteed pod are only a lower bound. */
  readonly hasPartialRequest?: true;
  /** Aggregate or pod-level limit, overhead included; null unless the pod or every container declares one. */
  readonly limitBytes: bigint | null;
  /** Whether the pod has pod-level resources. */
  readonly podLevel: boolean;
  /** The pod-level limit without overhead, which a container without a limit inherits. */
  readonly podLevelLimitBytes: bigint | null;
  /** The pod-level limits.swap, if there is one. A container without its own inherits it. */
  readonly swapLimitBytes?: bigint;
  /** The pod source does not report limits.swap. */
  readonly hasUnknownSwapLimits?: true;
  /** The part of `requestBytes` that is RuntimeClass overhead. */
  readonly overheadBytes?: bigint;
  readonly cgroup: string | null;
  readonly containers: readonly QosContainer[];
  /** The cgroup in which gVisor or Kata runs all containers; it may be the pod's own. */
  readonly sandbox?: string;
  /** Why the pod may reach its own limit while its containers are well below theirs. Absent if nothing suggests that. */
  readonly limitSharedBy?: LimitSharer;
  readonly workingSetBytes?: bigint;
  /** The pod asks for huge pages. Only a mount with memory_hugetlb_accounting charges them, and `hugetlbBytes` has those. */
  readonly hasHugePages?: true;
  readonly hugetlbBytes?: bigint;
  /** The pod is a static or mirror pod, or has a system-critical priority. */
  readonly isCritical?: true;
  /** The kubelet has accepted a resize, but has not applied it yet. */
  readonly isResizing?: true;
  readonly overrides?: PodOverrides;
}

/** A cgroup with a reservation that the kubelet enforces (kube-reserved, system-reserved). */
export interface ReservedCgroup {
  readonly name: 'kube-reserved' | 'system-reserved';
  readonly cgroup: string;
  readonly bytes: bigint;
}

interface QosNode {
  /** The node's capacity less kubeReserved and systemReserved; undefined if the capacity is unknown. */
  readonly allocatableBytes: bigint | undefined;
  /** The node's memory capacity. LimitedSwap is computed from it and `swapTotalBytes`; each is undefined if unknown. */
  readonly capacityBytes?: bigint;
  readonly swapTotalBytes?: bigint;
  readonly pageSizeBytes: number;
  readonly reserved: readonly ReservedCgroup[];
  /** The values now in the tree, by cgroup. They show what another writer has left, and what a running agent has set. */
  readonly current?: ReadonlyMap<string, CurrentValues>;
  /** The agent's own cgroup, if the agent cannot write there because that cgroup is the root of its cgroup namespace. */
  readonly unwritable?: string;
  /** An agent is running in enforce mode, so commands such as `apply` keep the usage-based values that the agent has set. */
  readonly hasAgent?: boolean;
}

interface CurrentValues {
  readonly min?: Limit;
  readonly low?: Limit;
  readonly currentBytes?: bigint;
}

export type QosLevel = 'node' | 'qos' | 'pod' | 'container';

/** One value that a file should have, and why. */
export interface DesiredValue {
  readonly level: QosLevel;
  readonly namespace: string | null;
  readonly pod: string | null;
  readonly uid: string | null;
  readonly container: string | null;
  readonly qosClass: QosClass | null;
  readonly cgroup: string | null;
  readonly file: MemoryFile;
  readonly desired: Limit;
  /** The rule or formula behind `desired`, as shown to users, with rounded amounts. */
  readonly reason: string;
  /** `desired` is `max` only because the node's capacity is not known. */
  readonly needsCapacity?: true;
  /** The value depends on a request that is not known, so the file is left as it is and `desired` means nothing. */
  readonly needsRequest?: true;
  /** The value is for the parent of crun's sub-cgroup, not for the cgroup that holds the processes. */
  readonly isOuter?: true;
  /** The agent adjusts this value as usage changes. */
  readonly followsUsage?: true;
  /** Marks a memory.min that is capped because it would pin more page cache than the node can spare (see usage-based-min/). */
  readonly pinning?: 'bounded';
  /**
   * Marks the memory.low of system services. It is written to cgroupfs instead of through systemd, and never below a value that
   * someone else has set.
   */
  readonly isService?: true;
}

export interface QosInputs {
  readonly node: QosNode;
  readonly policy: MemoryQosPolicy;
  readonly layout: CgroupLayout;
}
