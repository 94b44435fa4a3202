import * as z from 'zod';
import { listOf } from '#config/text/json-schemas.ts';
import { openEnum } from '#config/text/open-enum.ts';

/** The reasons why a container's page cache can be reclaimed. The first that fits is used. */
export const REREAD_CAUSES = ['limit', 'throttled', 'within-request', 'beyond-request'] as const;
export type RereadCause = (typeof REREAD_CAUSES)[number];

/** How often a cgroup was throttled at memory.high, and how often it hit memory.max. */
export interface LimitEvents {
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
}

/** The pod's counters at the time of one of its container's samples. */
export interface PodSample extends LimitEvents {
  /** The pod's usage without huge pages. It is read only for a container that relies on a pod-level request. */
  readonly usageBytes?: bigint;
  /** Read together with the usage. */
  readonly lowEvents?: bigint;
}

/** The fields of a container's sample that its ledger depends on. */
export interface LedgerSample extends LimitEvents {
  readonly atMs: number;
  readonly currentBytes: bigint;
  readonly cacheBytes: bigint;
  readonly anonBytes: bigint;
  readonly sharedBytes: bigint;
  readonly swapBytes: bigint;
  readonly hugetlbBytes?: bigint;
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  readonly lacksCounters?: true;
  readonly nestedLimitEvents?: bigint;
  readonly lowEvents?: bigint;
}

/** The reading that a container's next sample is compared with. */
export interface LedgerReading {
  readonly latest: LedgerSample;
  readonly podSample?: PodSample;
  readonly terms?: ProtectionTerms;
  /**
   * The lower of memory.max and memory.peak: the pod's if the container relies on a pod-level request. Absent if it was
   * beyond its request, or if neither file has a number.
   */
  readonly ceilingBytes?: bigint;
  /** How fast it was adding new page cache just before `latest`. Absent if it may have been sampled again since. */
  readonly readBytesPerSecond?: number;
  /** The time of the last sample with new `max` events, its own or its pod's. */
  readonly limitMetAtMs?: number;
}

/** A container's request and protection at the time of one of its samples. */
export interface ProtectionTerms {
  /** Its own request, or the pod-level request that it relies on. */
  readonly requestBytes: bigint;
  /** Whether an enforcing agent protected that request. */
  readonly isProtected: boolean;
}

/** Page cache that was reclaimed for one cause and has not been reread yet. */
export interface ReclaimBalance {
  readonly cause: RereadCause;
  readonly bytes: bigint;
  /** When the reclaim was recorded, monotonic. */
  readonly atMs: number;
  /** Set if a protected container lost this cache within its request. */
  readonly loss?: LossCircumstances;
}

/** When a loss was recorded, in RFC 3339, and its likely cause. */
export interface LossCircumstances {
  readonly lostAt: string;
  readonly cause: FailureCause;
}

/** A container's reclaimed and reread page cache between two samples. */
export interface CacheTurnover {
  /** In the order in which it was lost. */
  readonly reclaimed: readonly Omit<ReclaimBalance, 'atMs'>[];
  readonly rereadBytes: bigint;
  /** The time of the later sample. */
  readonly atMs: number;
}

/** A container's ledger, which matches its rereads with the reclaim that the agent has seen. */
export interface RereadLedger {
  /** Oldest first. */
  readonly balances?: readonly ReclaimBalance[];
  /** The total rereads by cause since the agent began to watch the container. A cause without rereads is absent. */
  readonly bytes: Readonly<Partial<Record<RereadCause, bigint>>>;
  /** For each cause, the ten minutes up to its last rereads; the newest is the last. */
  readonly minutes?: Readonly<Partial<Record<RereadCause, readonly RereadMinute[]>>>;
}

/** The rereads of one minute. */
export interface RereadMinute {
  readonly bytes: bigint;
  /** Monotonic. */
  readonly lastAtMs: number;
  /** The largest part of this minute's rereads that was matched with a balance that has a `loss`. */
  readonly source?: ReclaimBalance;
}

/** `none`: the settings protect no running container. `unknown`: the agent cannot observe its node. */
export const PROTECTION_STATES = ['holds', 'fails', 'not-in-force', 'dry-run', 'none', 'unknown'] as const;

/** Why the planned protection has no effect. `message` is a clause that names the file, cgroup or setting. */
export type ProtectionObstacle = z.output<typeof obstacle>;
const obstacle = z.object({ code: openEnum(['unwritten', 'ancestor', 'lru-leak']), message: z.string() });

/** A workload that fills the page cache. `name` is `namespace/pod (container)`, or a service's cgroup. */
export type Reader = z.output<typeof reader>;
const reader = z.object({ name: z.string(), bytesPerSecond: z.number() });

/** The node at the time when a loss was noticed. */
export interface LossSurroundings {
  /** MemFree of /proc/meminfo. */
  readonly freeBytes?: number;
  /** Fastest first. */
  readonly readers: readonly Reader[];
}

/**
 * Why protection probably failed. `message` and `remedy` are clauses. `workload` names the reader of `fast-reader`, and `unknown`
 * comes with the fields of `LossSurroundings`.
 */
export type FailureCause = z.output<typeof FAILURE_CAUSE>;
export const FAILURE_CAUSE = z.object({
  code: openEnum([
    'not-in-force',
    'agent-not-running',
    'no-unprotected-cache',
    'waiting-for-cpu',
    'fast-reader',
    'unknown',
  ]),
  message: z.string(),
  remedy: z.string(),
  workload: z.string().optional(),
  freeBytes: z.number().optional(),
  readers: listOf(reader).optional(),
});

/** The time and cause of the largest part of a loss. They are absent in dry-run, and from an older agent. */
const circumstances = { lostAt: z.string().optional(), cause: FAILURE_CAUSE.optional() };

/** `at` is when the container's rereads made its loss a failure, in RFC 3339. */
export type ProtectionFailure = z.output<typeof PROTECTION_FAILURE>;
export const PROTECTION_FAILURE = z.object({
  pod: z.string(),
  container: z.string(),
  at: z.string(),
  ...circumstances,
});

/** A container's latest failure. */
export interface FailureRecord {
  readonly failure: ProtectionFailure;
  readonly isOngoing: boolean;
  /** When a failure of this container last ended, monotonic. Losses from before then do not count towards a new failure. */
  readonly endedAtMs?: number;
}

/** A container's last sample and its ledger, as the agent saves them. */
export interface StoredContainer extends LedgerReading {
  readonly cgroup: string;
  readonly rereads?: Omit<RereadLedger, 'bytes'>;
}

/** The content of verdict.json. */
export interface StoredVerdict {
  readonly containers: readonly StoredContainer[];
  readonly failures: readonly FailureRecord[];
}

/** A container that has lost page cache within its request and is reading it back. `pod` is `namespace/name`. */
export type ProtectionLoss = z.output<typeof loss>;
const loss = z.object({
  pod: z.string(),
  container: z.string(),
  /** The rereads in the last ten minutes. */
  rereadBytes: z.int(),
  /** Those rereads, plus what it has not read back yet. Absent from an older agent. */
  lostBytes: z.int().optional(),
  ...circumstances,
});

/** A loss within the request that is large enough for a failure, but has not been reread yet. */
export type PendingLoss = z.output<typeof pendingLoss>;
const pendingLoss = z.object({
  pod: z.string(),
  container: z.string(),
  lostBytes: z.int(),
  ...circumstances,
});

/** The verdict on protection. The optional fields are absent from an older agent. */
export type ProtectionOutcome = z.output<typeof PROTECTION_OUTCOME>;
export const PROTECTION_OUTCOME = z.object({
  state: openEnum(PROTECTION_STATES),
  /** The containers whose protection fails, or that enforcing would help; most rereads first. */
  containers: listOf(loss),
  /** Largest first. Absent if there is none, and in dry-run. */
  pendingLosses: listOf(pendingLoss).optional(),
  /** Set if a running pod is not protected because the pod source does not report its requests. */
  hasUnknownRequests: z.boolean().optional(),
  /** Always set with `not-in-force`, and with `fails` if one is known. */
  reason: obstacle.optional(),
  /** When this agent began to watch in its current mode, in RFC 3339. The verdict says nothing about earlier times. */
  watchingSince: z.string().optional(),
  /** The most recent failure, which may have been seen by an earlier agent since the node booted. */
  lastFailure: PROTECTION_FAILURE.optional(),
  /** The latest failure of each container that was failing within the last day, newest first. Absent if there is none. */
  recentFailures: listOf(PROTECTION_FAILURE).optional(),
});
