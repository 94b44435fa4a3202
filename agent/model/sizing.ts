import type { Container, Pod } from './pod.ts';
import type { PodSample, ProtectionTerms, Rereads } from './rereads.ts';

/** One reading of a container's cgroup. */
export interface ContainerSample {
  /** Monotonic. */
  readonly atMs: number;
  /** memory.current. */
  readonly currentBytes: bigint;
  /** Without what was freed lazily (`MADV_FREE`), which reclaim takes like page cache. */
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
  /** From here on, since the cgroup was created. Page cache that was read again after reclaim had taken it. */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  /** memory.stat did not have those two counters, so their 0 is not a measurement. */
  readonly lacksCounters?: true;
  /** How often cgroups inside the container met limits of their own; absent if it has had no limit event at all. */
  readonly nestedLimitEvents?: bigint;
  /** The time in which some task waited for memory; absent without PSI. */
  readonly stalledUs?: bigint;
  /** How often it was throttled at its own memory.high, and how often it met its own memory.max. */
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
  /** The processes in it that the OOM killer has killed, as the kernel counts them. */
  readonly oomKills?: bigint;
}

/** A container with its cgroup. One that is restarted is another. */
export interface WatchedContainer {
  readonly pod: Pod;
  readonly container: Container;
  readonly cgroup: string;
  /** It stands until the cgroup changes, so it can be many minutes old. */
  readonly latest: ContainerSample;
  /** Oldest first and some seconds apart, from the last one that is over a minute older than `latest`, up to `latest`. */
  readonly minute: readonly ContainerSample[];
  /** memory.peak at the latest sample; absent before Linux 5.19. */
  readonly peakBytes?: bigint;
  /** How far above the latest sample it was while it went unchecked, if memory.peak shows that. */
  readonly missedBytes?: bigint;
  /** What its pod is charged beyond all its running containers: the shared memory and page cache of those that have ended. */
  readonly inheritedBytes?: bigint;
  /** Its pod, as last read. The events are those at the pod's own limits. */
  readonly podSample?: PodSample;
  /** As of `latest`. The pod may have been resized since. */
  readonly terms?: ProtectionTerms;
  readonly rereads?: Rereads;
  /** It started while the node was watched. */
  readonly isNew?: boolean;
  /** When it was found to be gone, monotonic. */
  readonly endedAtMs?: number;
}

/** What a container is known by across restarts and rollouts. */
export interface WorkloadContainer {
  readonly namespace: string;
  /** Deployment, CronJob, the kind of another controller, or Pod. */
  readonly kind: string;
  readonly workload: string;
  readonly container: string;
}

/** What a container has asked for. */
export interface Size {
  /** The pod in which it was last seen. */
  readonly pod: string;
  /** Absent if the pod requests memory for all its containers together. Both are if a claim adds to them. */
  readonly requestBytes?: bigint;
  readonly limitBytes?: bigint;
  readonly isGuaranteed: boolean;
  /** It is never evicted. */
  readonly isCritical?: true;
  /** The API group of its controller, unless that is one of Kubernetes itself. */
  readonly ownerGroup?: string;
  /** Nothing makes replicas of its pod, so one node's history is all there is. */
  readonly isOnlyReplica?: true;
  /** For a job: what tells its latest run from the others. */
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

/** What all the replicas of a container have needed in some time. A line of the stored history. */
export interface ContainerHistory extends WorkloadContainer, Size {
  /** Wall clock. */
  readonly firstSeenMs: number;
  readonly lastSeenMs: number;
  /** For how long any replica was watched; 0 for a single reading. */
  readonly watchedMs: number;
  /** The peak of the memory that cannot be reclaimed. */
  readonly heldBytes: bigint;
  /** The peak of that and the page cache in use together. */
  readonly neededBytes: bigint;
  /**
   * The peak of all that it may have needed: that, and whatever else was not shown to be idle. Absent if any of this history
   * is from a source that does not count everything: the kubelet's statistics, or nodeqos 0.2.0.
   */
  readonly mostBytes?: bigint;
  /** The peak of the huge pages that count against its limit. */
  readonly hugetlbBytes?: bigint;
  /** The highest memory.peak. */
  readonly peakBytes?: bigint;
  /** The page cache of which the kernel did not show whether it is in use, at its peak. */
  readonly unjudgedCacheBytes?: bigint;
  /** The peak of what it held with all its page cache, while such cache neither grew nor was turned over. */
  readonly settledBytes?: bigint;
  /** A replica was watched from its start on. */
  readonly hasStart?: true;
  /** It is a job, and this is the history of more than one run. */
  readonly hasRunAgain?: true;
  /** The largest size at which it kept reading back what reclaim took; absent if it never did. */
  readonly thrashedAtBytes?: bigint;
  /** Whether it was still growing when it was last seen; absent if it was too young to tell. */
  readonly isGrowing?: boolean;
  /** A replica was evicted, killed or deleted while it grew. */
  readonly wasCutShort?: true;
  /** Absent: not measured. */
  readonly refaultedBytes?: bigint;
  readonly stalledUs?: bigint;
  readonly highEvents?: bigint;
  /** Those at its own limit, and those in a shortage of the node. */
  readonly oomKills: number;
  /** There was a kill that may be neither: long ago, before the agent came, or at another limit. */
  readonly hasOtherOomKill?: true;
  /** The highest limit of its own at which it was OOM-killed. */
  readonly oomLimitBytes?: bigint;
  /** Only the pod's status tells of the kill, and that does not say whose limit it was. Never stored. */
  readonly isOomLimitAssumed?: true;
  /** Its largest working set in a pod that the kubelet has evicted for memory. Never stored. */
  readonly evictedAtBytes?: bigint;
  /** No pod of the node has it now. Never stored. */
  readonly isGone?: true;
  /** Some of it is from the kubelet's statistics, which do not tell page cache from shared memory. Never stored. */
  readonly isFromSummary?: true;
  /** Absent if it is gone. Never stored. */
  readonly listed?: ListedReplicas;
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

/** What the pods that exist now say of a container. */
export interface ListedReplicas {
  readonly replicas: number;
  /** The start of the newest, whose size counts. RFC 3339; absent if it has yet to start. */
  readonly startTime?: string;
  /** The highest of their limits, which differ during a rollout. */
  readonly limitBytes?: bigint;
  /** The largest request with which its pod fits one of their nodes. */
  readonly roomBytes?: bigint;
}

export const SEVERITIES = ['high', 'medium', 'low'] as const;

/** An entry of `advice`. The names of a pod are absent in advice about the node. */
export interface Advice {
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
