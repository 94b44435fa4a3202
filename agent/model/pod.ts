import type { QosClass } from '#cgroup/tree/layout.ts';
import type { ContainerRuntime } from '#cgroup/tree/runtimes.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Quantity } from '#config/numbers/quantity.ts';
import type { ContainerPast, Disruption } from './pod-status.ts';

export type { QosClass };
export type ContainerType = 'regular' | 'init' | 'sidecar' | 'ephemeral';

/** Exact amounts by resource name, as declared. A declared 0 is present; an undeclared resource is absent. */
export type Resources = ReadonlyMap<string, Quantity>;

export interface ResourceRequirements {
  readonly requests: Resources;
  readonly limits: Resources;
}

/** A container's `runtime://id` from its status. */
export interface ContainerId {
  readonly runtime: ContainerRuntime;
  readonly id: string;
}

/**
 * The status fields of in-place resize (KEP-1287): what the kubelet has allocated (`allocatedResources`), and what is
 * applied in the runtime (`resources.requests`). Absent if the status omits them.
 */
export interface StatusRequests {
  readonly allocatedRequests?: Resources;
  readonly actualRequests?: Resources;
  /** `resources.limits`: the limits in force, which are not the spec's while a resize is pending. */
  readonly actualLimits?: Resources;
}

/** The resources that DRA claims add to the spec of a container or of a whole pod (KEP-5517). */
export interface ClaimedResources {
  /** From the pod's status; absent without any. A container's limits include what it shares with others, its requests do not. */
  readonly claimed?: ResourceRequirements;
}

export interface Container extends ResourceRequirements, StatusRequests, ClaimedResources {
  readonly name: string;
  readonly type: ContainerType;
  /** Absent while the status names none. */
  readonly containerId?: ContainerId;
  /** Whether its status is terminated; an init container is part of the plan until then. */
  readonly terminated: boolean;
  /** Its status is waiting: for its first start, or for the next one, as in CrashLoopBackOff. */
  readonly isWaiting?: true;
  /** Absent unless it has restarted or failed. */
  readonly past?: ContainerPast;
}

/** Whether a container's status says that it is not running. It then has no cgroup, although the status may keep its last ID. */
export function isStopped({ terminated, isWaiting }: Container): boolean {
  return terminated || isWaiting === true;
}

export interface Toleration {
  readonly key: string;
  /** As written; '' means Equal, and an unknown operator matches nothing. */
  readonly operator: string;
  readonly value: string;
  /** '' matches every effect. */
  readonly effect: string;
  /** Absent: tolerated forever. */
  readonly tolerationSeconds?: bigint;
}

/** A host port that a pod occupies. */
export interface HostPort {
  /** TCP, UDP or SCTP. */
  readonly protocol: string;
  /** 0.0.0.0 is every address of the node. */
  readonly hostIp: string;
  readonly port: number;
}

/** A volume whose bytes count as the pod's local storage, or could. */
export interface PodVolume {
  readonly name: string;
  readonly kind: 'emptyDir' | 'hostPath' | 'configMap' | 'gitRepo' | 'other';
  /** emptyDir on tmpfs or hugepages: its bytes are memory, not disk. */
  readonly memoryBacked: boolean;
  readonly sizeLimit?: Quantity;
}

/**
 * A v1 Pod as nodeqos needs it, after API defaulting (decide/pods/pod-defaults.ts). `containers` lists init containers
 * and sidecars in spec order, then regular ones, then ephemeral ones. The pod's own status requests are the total of
 * its containers, including overhead.
 */
export interface Pod extends StatusRequests, ClaimedResources {
  readonly namespace: string;
  readonly name: string;
  /** metadata.uid; absent in a manifest that the API has not seen. */
  readonly uid?: string;
  /** The UID that keys cgroups, statistics and usage: kubernetes.io/config.hash of a mirror pod, else metadata.uid. */
  readonly cgroupUid?: string;
  readonly nodeName?: string;
  readonly phase?: string;
  readonly terminating: boolean;
  readonly disruption?: Disruption;
  readonly startTime?: string;
  /** spec.priority; absent when the spec has none. Ranking reads that as 0. */
  readonly priority?: number;
  readonly priorityClassName?: string;
  readonly runtimeClassName?: string;
  /** spec.schedulingGroup.podGroupName, a PodGroup of the pod's own namespace. */
  readonly podGroupName?: string;
  /** Absent if the pod is in no group, or if its group is missing from the input. */
  readonly group?: GroupPriority;
  /** kubernetes.io/config.source is set and is not "api". */
  readonly isStatic: boolean;
  /** kubernetes.io/config.mirror is set. */
  readonly isMirror: boolean;
  /** Its source does not report its priority or its whole request, so it is not evicted. */
  readonly mayBeCritical?: true;
  /**
   * A kubelet has created the pod, but its source does not report its memory requests. They read as 0, and no value may be planned
   * from that.
   */
  readonly hasUnknownRequests?: true;
  /** Its source lists only the running containers, and no overhead, so the pod may request more than they do together. */
  readonly hasPartialRequest?: true;
  /** A kubelet has created the pod, but its source does not report limits.swap. */
  readonly hasUnknownSwapLimits?: true;
  /** Kind of the owner that controls it, such as DaemonSet; absent if nothing does. */
  readonly controllerKind?: string;
  readonly controllerName?: string;
  /** The other fields that an Event about the controller needs. */
  readonly controllerUid?: string;
  readonly controllerApiVersion?: string;
  /** The containers that its controller created it with, without those that admission added. Absent if the source does not say. */
  readonly templateContainers?: readonly string[];
  /** spec.hostNetwork. */
  readonly hostNetwork: boolean;
  /** Host ports of regular containers and sidecars; absent if there are none. */
  readonly hostPorts?: readonly HostPort[];
  /** Condition PodResizePending has the reason Infeasible: the node can never satisfy the new spec. */
  readonly isResizeInfeasible?: true;
  /** Condition PodResizePending has the reason Deferred: the resize does not fit on the node at present. */
  readonly isResizeDeferred?: true;
  /** Condition PodResizeInProgress: a resize is granted and not carried out, which can last for ever. */
  readonly isResizeInProgress?: true;
  /** metadata.generation is above 1, as after a resize in place. */
  readonly isSpecChanged?: true;
  /** status.qosClass where it is one of the three. */
  readonly reportedQosClass?: QosClass;
  readonly containers: readonly Container[];
  /** The cpu, memory and huge pages in spec.resources, if there are any. */
  readonly podLevel?: ResourceRequirements;
  /** The swap and pids in spec.resources.limits, if there are any. They affect neither the requests nor the QoS class. */
  readonly swapAndPidLimits?: Resources;
  /** spec.resources of a manifest as it is written, even if empty: its defaults depend on the release. */
  readonly declaredPodLevel?: ResourceRequirements;
  /** Its spec.resources is empty, which before 1.37 makes it BestEffort whatever its containers ask for. */
  readonly isBestEffortByPodLevel?: true;
  /** `claimed` is from the status field of 1.37, whose kubelet does not count it when it ranks pods. */
  readonly hasUnrankedClaims?: true;
  readonly overhead: Resources;
  readonly tolerations: readonly Toleration[];
  readonly volumes: readonly PodVolume[];
  readonly terminationGracePeriodSeconds?: number;
  readonly labels: ReadonlyMap<string, string>;
  /** Only those under ANNOTATION_PREFIX, not validated; absent if there are none. */
  readonly annotations?: ReadonlyMap<string, string>;
}

/** The annotations by which a pod asks for overrides. */
export const ANNOTATION_PREFIX = 'nodeqos.dev/';

/** A pod's group, and the priority it inherits. */
export interface GroupPriority {
  /** `namespace/name` of its PodGroup. */
  readonly name: string;
  /** `namespace/name` of the root group, whose priority applies; its PodGroup if that has no parent. */
  readonly root: string;
  /** The effective priority of its pods. */
  readonly priority: number;
  /** The root's PriorityClass, if that was not found. `priority` is then a guess. */
  readonly missingClass?: string;
  /** Set if `root` is not a true root: the hierarchy is cyclic or too deep. */
  readonly broken?: 'circle' | 'too-deep';
}

/** One container's disk usage. An absent field was not measured. */
export interface ContainerStorage {
  readonly rootfsBytes?: bigint;
  readonly logsBytes?: bigint;
}

/** A pod's resource usage. An unmeasured field is absent, never 0. */
export interface PodUsage {
  /** memory.current - inactive_file of the pod's cgroup, floored at 0. */
  readonly memoryWorkingSetBytes?: bigint;
  /** active_file of the pod's cgroup: reclaimable page cache within its working set. */
  readonly activeFileBytes?: bigint;
  /** slab_reclaimable: caches of directory entries and inodes within its working set. */
  readonly reclaimableSlabBytes?: bigint;
  /** The part of `reclaimableSlabBytes` that is known to be in use, such as the inodes of open or watched files. */
  readonly slabInUseBytes?: bigint;
  /** Huge pages within its working set; only a mount with memory_hugetlb_accounting charges them. */
  readonly hugetlbBytes?: bigint;
  /** The part of its working set that memory.stat does not show yet, and that may well be page cache. */
  readonly unflushedBytes?: bigint;
  /** The pod is stuck at memory.high, the node has no headroom to raise that, and `stuckContainers.withoutRoom` is `evict-first`. */
  readonly isStuck?: true;
  /** Memory that is in swap only; absent on a node without swap. */
  readonly swapBytes?: bigint;
  readonly processCount?: bigint;
  /** pids.current: processes and their threads, each of which takes a process ID. Only the cgroup tree has it. */
  readonly taskCount?: bigint;
  readonly ephemeralStorageBytes?: bigint;
  readonly inodes?: bigint;
  /** The parts that ranking needs where image and node filesystems differ (kubelet: fsStatsType). */
  readonly rootfsBytes?: bigint;
  readonly logsBytes?: bigint;
  readonly localVolumesBytes?: bigint;
  readonly rootfsInodes?: bigint;
  readonly logsInodes?: bigint;
  readonly localVolumesInodes?: bigint;
  /** By volume name, if the statistics cover volumes. */
  readonly volumeBytes?: ReadonlyMap<string, bigint>;
  /** By container name, in the order of the statistics, if they cover containers. */
  readonly containerStorage?: ReadonlyMap<string, ContainerStorage>;
  /** Working sets by name of the container, in the order of the statistics. */
  readonly containerMemoryBytes?: ReadonlyMap<string, bigint>;
  /** The unreclaimable memory of each running container that has a limit, if the pod has several containers. */
  readonly containerHeldBytes?: ReadonlyMap<string, bigint>;
}

/** Usage by cgroup UID. A pod that is not in it has no statistics at all. */
export type UsageByUid = ReadonlyMap<string, PodUsage>;

/**
 * How much of a pod's usage to read. `totals` may leave out the containers' working sets and the process count, which take most of
 * the time. `memory` may also leave out the task count: it is for tracking growth, not for choosing a victim.
 */
export type UsageDetail = 'memory' | 'totals' | 'full';

/** The scalar fields of PodUsage. */
export const USAGE_NUMBERS = [
  'memoryWorkingSetBytes',
  'activeFileBytes',
  'reclaimableSlabBytes',
  'slabInUseBytes',
  'hugetlbBytes',
  'unflushedBytes',
  'swapBytes',
  'processCount',
  'taskCount',
  'ephemeralStorageBytes',
  'inodes',
  'rootfsBytes',
  'logsBytes',
  'localVolumesBytes',
  'rootfsInodes',
  'logsInodes',
  'localVolumesInodes',
] as const satisfies readonly (keyof PodUsage)[];

/** A pod list in input order, with the warnings from reading it. */
export interface PodSnapshot {
  readonly pods: readonly Pod[];
  /** How many replicas each of the pods stands for. Absent if that is one for all. */
  readonly replicas?: readonly number[];
  /** The source's name as in the configuration; absent for files. */
  readonly source?: string;
  readonly warnings: readonly Warning[];
}

/** Whether a pod source, as it is written in the configuration, lists the pods of a cluster's node. */
export function isClusterSource(source: string): boolean {
  return source === 'api' || source.startsWith('kubelet:') || source.startsWith('pods-api:');
}

/** Whether a pod source is the container runtime, which reports neither requests nor priorities. */
export function isRuntimeSource(source: string): boolean {
  return source.startsWith('cri:');
}
