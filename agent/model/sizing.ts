import type { Container, Pod } from './pod.ts';

/** One reading of a container's cgroup. */
export interface ContainerSample {
  /** Monotonic. */
  readonly atMs: number;
  /** memory.current. */
  readonly currentBytes: bigint;
  readonly anonBytes: bigint;
  /** Shared memory and files in tmpfs. */
  readonly sharedBytes: bigint;
  /** Page tables, socket buffers and the slab that cannot be reclaimed. */
  readonly kernelBytes: bigint;
  readonly swapBytes: bigint;
  /** The page cache that reclaim could take, and the part of it that is active or mapped. */
  readonly cacheBytes: bigint;
  readonly activeCacheBytes: bigint;
  /** From here on, since the cgroup was created. Page cache that was read again after reclaim had taken it. */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  /** The time in which some task waited for memory; absent without PSI. */
  readonly stalledUs?: bigint;
  /** How often it was throttled at memory.high, and how often it met memory.max. */
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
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
  /** The largest size at which it kept reading back what reclaim took; absent if it never did. */
  readonly thrashedAtBytes?: bigint;
  /** Whether it was still growing when it was last seen; absent if it was too young to tell. */
  readonly isGrowing?: boolean;
  /** Absent: not measured. */
  readonly refaultedBytes?: bigint;
  readonly stalledUs?: bigint;
  readonly highEvents?: bigint;
  readonly oomKills: number;
  /** The highest limit of its own at which it was OOM-killed. */
  readonly oomLimitBytes?: bigint;
  /** Only the pod's status tells of the kill, and that does not say whose limit it was. Never stored. */
  readonly isOomLimitAssumed?: true;
  /** No pod of the node has it now. Never stored. */
  readonly isGone?: true;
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
