import type { Container, Pod } from './pod.ts';
import type { LedgerReading, PodSample, ProtectionTerms, RereadLedger } from './rereads.ts';

/** One reading of a container's cgroup. */
export interface ContainerSample {
  /** Monotonic. */
  readonly atMs: number;
  /** memory.current. */
  readonly currentBytes: bigint;
  /** Anonymous memory, without lazily freed pages (`MADV_FREE`), which are reclaimed like page cache. */
  readonly anonBytes: bigint;
  /** Shared memory and files in tmpfs. */
  readonly sharedBytes: bigint;
  /** Files that are locked in memory, with `mlock` or in ramfs. */
  readonly lockedBytes: bigint;
  /** Page tables, socket buffers and the slab that cannot be reclaimed. */
  readonly kernelBytes: bigint;
  readonly swapBytes: bigint;
  /** Huge pages, if the mount charges them. They count against the limit, but have a request of their own. */
  readonly hugetlbBytes?: bigint;
  /** The page cache that reclaim could take, and the part of it that is active or mapped. */
  readonly cacheBytes: bigint;
  readonly activeCacheBytes: bigint;
  /**
   * Page cache that was read again after being reclaimed. This and the following counters are totals since the cgroup was created.
   */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  /** memory.stat did not have those two counters, so their 0 is not a measurement. */
  readonly lacksCounters?: true;
  /** How often cgroups inside the container hit their own limits; absent if it has had no limit event at all. */
  readonly nestedLimitEvents?: bigint;
  /** The time in which some task waited for memory; absent without PSI. */
  readonly stalledUs?: bigint;
  /** How often the container was throttled at its own memory.high, and how often it hit its own memory.max. */
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
  /** How often the kernel has reclaimed from it although it was within its effective memory.low. */
  readonly lowEvents?: bigint;
  /** The processes in it that the OOM killer has killed, as the kernel counts them. */
  readonly oomKills?: bigint;
}

/** A container with its cgroup. A restarted container counts as a new one. */
export interface WatchedContainer
  extends Pick<LedgerReading, 'ceilingBytes' | 'readBytesPerSecond' | 'limitMetAtMs'> {
  readonly pod: Pod;
  readonly container: Container;
  readonly cgroup: string;
  /** The latest sample. It stays valid until the cgroup changes, so it can be many minutes old. */
  readonly latest: ContainerSample;
  /** Oldest first and some seconds apart, from the last one that is over a minute older than `latest`, up to `latest`. */
  readonly minute: readonly ContainerSample[];
  /** memory.peak at the latest sample; absent before Linux 5.19. */
  readonly peakBytes?: bigint;
  /** How far usage rose above the latest sample between checks, if memory.peak shows that. */
  readonly missedBytes?: bigint;
  /** The pod's usage beyond its running containers: the shared memory and page cache left by containers that have ended. */
  readonly inheritedBytes?: bigint;
  /** Its pod, as last read. The events are those at the pod's own limits. */
  readonly podSample?: PodSample;
  /** As of `latest`. The pod may have been resized since. */
  readonly terms?: ProtectionTerms;
  readonly rereads?: RereadLedger;
  /** It started while the node was watched. */
  readonly isNew?: boolean;
  /** When it was found to be gone, monotonic. */
  readonly endedAtMs?: number;
}

/** Identifies a container across restarts and rollouts. */
export interface WorkloadContainer {
  readonly namespace: string;
  /** Deployment, CronJob, the kind of another controller, or Pod. */
  readonly kind: string;
  readonly workload: string;
  readonly container: string;
}

/** A container's request and limit, and the facts about its pod that advice depends on. */
export interface ContainerSize {
  /** The pod in which it was last seen. */
  readonly pod: string;
  /** Absent if the pod has a pod-level memory request. Both this and the limit are absent if a DRA claim adds to them. */
  readonly requestBytes?: bigint;
  readonly limitBytes?: bigint;
  readonly isGuaranteed: boolean;
  /** It is never evicted. */
  readonly isCritical?: true;
  /** The API group of its controller, unless that is one of Kubernetes itself. */
  readonly ownerGroup?: string;
  /** Nothing makes replicas of its pod, so one node's history is all there is. */
  readonly isOnlyReplica?: true;
  /** For a job: an ID that distinguishes its latest run from the others. */
  readonly run?: string;
  /** When that pod started, wall clock. */
  readonly podStartMs?: number;
  /** It is among the pod's `initContainers`, as a sidecar is too. */
  readonly isInit?: true;
  /** The containers of that pod's template, in the form of decide/sizing/template.ts. */
  readonly template?: string;
  /** The pod's labels say that a Helm chart made its workload. */
  readonly isFromHelm?: true;
}

/** The memory needs of all replicas of a container over a period. One line of the stored history. */
export interface ContainerHistory extends WorkloadContainer, ContainerSize {
  /** Wall clock. */
  readonly firstSeenMs: number;
  readonly lastSeenMs: number;
  /** For how long any replica was watched; 0 for a single reading. */
  readonly watchedMs: number;
  /** The peak of the memory that cannot be reclaimed. */
  readonly heldBytes: bigint;
  /** The peak of unreclaimable memory plus the page cache in use. */
  readonly neededBytes: bigint;
  /**
   * The peak of everything that it may have needed: `neededBytes`, plus all other memory that was not shown to be idle. Absent if
   * any of this history is from a source that does not count everything: the kubelet's statistics, or nodeqos 0.2.0.
   */
  readonly mostBytes?: bigint;
  /** The peak of the huge pages that count against its limit. */
  readonly hugetlbBytes?: bigint;
  /** The highest memory.peak. */
  readonly peakBytes?: bigint;
  /** The peak of the page cache that may or may not be in use, since the kernel does not show that. */
  readonly unjudgedCacheBytes?: bigint;
  /** The peak usage including all page cache, at times when that cache was neither growing nor being replaced. */
  readonly settledBytes?: bigint;
  /** A replica was watched from its start on. */
  readonly hasStart?: true;
  /** It is a job, and this is the history of more than one run. */
  readonly hasRunAgain?: true;
  /** The highest usage at which it kept rereading reclaimed page cache; absent if it never did. */
  readonly thrashedAtBytes?: bigint;
  /** Whether it was still growing when it was last seen; absent if it was too young to tell. */
  readonly isGrowing?: boolean;
  /** A replica was evicted, killed or deleted while it grew. */
  readonly wasCutShort?: true;
  /** Absent: not measured. */
  readonly refaultedBytes?: bigint;
  readonly stalledUs?: bigint;
  readonly highEvents?: bigint;
  /** The OOM kills at the container's own limit or in a shortage of the node. */
  readonly oomKills: number;
  /** There was an OOM kill that `oomKills` does not count: long ago, before the agent started, or at another limit. */
  readonly hasOtherOomKill?: true;
  /** The highest limit of its own at which it was OOM-killed. */
  readonly oomLimitBytes?: bigint;
  /** The kill is known only from the pod's status, which does not say which limit was reached. Never stored. */
  readonly isOomLimitAssumed?: true;
  /** Its largest working set in a pod that the kubelet has evicted for memory. Never stored. */
  readonly evictedAtBytes?: bigint;
  /** No pod on the node has this container now. Never stored. */
  readonly isGone?: true;
  /** Part of this history is from the kubelet's statistics, which do not distinguish page cache from shared memory. Never stored. */
  readonly isFromSummary?: true;
  /** The container's current replicas; absent if it is gone. Never stored. */
  readonly listed?: ListedReplicas;
  /** The largest request with which its pod fits one of its nodes, or would if it came back. Never stored. */
  readonly roomBytes?: bigint;
  /** Only from Prometheus: the nodes that it was seen on, and whether the agents saw all its replicas of the week. */
  readonly nodes?: number;
  readonly coverage?: 'all' | 'partial' | 'unknown';
  /** Only from Prometheus: why the coverage is not `all`, as a clause. */
  readonly coverageGap?: string;
  /** The newest pod of its workload no longer has this container. Never stored. */
  readonly isRemoved?: true;
  /** Only from Prometheus: dry-run would have evicted a pod of its workload for growing. */
  readonly wasTrialCause?: true;
}

/** The counters of a pod's cgroup, which outlive the restarts of its containers. Those that cannot be read are absent. */
export interface PodOomCounters {
  readonly kills?: bigint;
  /** How often a limit in the pod was reached with nothing left to reclaim. A shortage of the node does not count. */
  readonly limitBreaches?: bigint;
  readonly peakBytes?: bigint;
}

/** Facts about a container from the pods that exist now. */
export interface ListedReplicas {
  readonly replicas: number;
  /** The start time of the newest replica, whose request and limit are used. RFC 3339; absent if it has yet to start. */
  readonly startTime?: string;
  /** The highest of their limits, which differ during a rollout. */
  readonly limitBytes?: bigint;
}

export const SEVERITIES = ['high', 'medium', 'low'] as const;

/** An entry of `advice`. The names of a pod are absent in advice about the node. */
export interface SizingAdvice {
  readonly code: string;
  readonly severity: (typeof SEVERITIES)[number];
  readonly namespace?: string;
  readonly pod?: string;
  readonly container?: string;
  readonly workload?: { readonly kind: string; readonly name: string };
  readonly sentence: string;
  readonly evidence: Readonly<Record<string, bigint | number | boolean | string | undefined>>;
  /** `paste` is a command or YAML that sets the amounts; null if no single value helps. */
  readonly suggested: {
    readonly requestBytes?: bigint;
    readonly limitBytes?: bigint;
    readonly reservedBytes?: bigint;
    readonly paste: string;
  } | null;
}
