import * as z from 'zod';
import { listOf } from '#config/text/json-schemas.ts';

/** What can take a container's page cache. The first that fits counts. */
export const REREAD_CAUSES = ['limit', 'throttled', 'within-request', 'beyond-request'] as const;
export type RereadCause = (typeof REREAD_CAUSES)[number];

/** How often a cgroup was throttled at memory.high, and how often it met memory.max. */
export interface LimitEvents {
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
}

/** What a container's pod showed at one of the container's samples. */
export interface PodSample extends LimitEvents {
  /** Without huge pages. It is read only for a container that relies on a pod-level request. */
  readonly usageBytes?: bigint;
}

/** What applied to a container at one of its samples. */
export interface ProtectionTerms {
  /** Its own request, or the pod-level request that it relies on. */
  readonly requestBytes: bigint;
  /** Whether an enforcing agent protected that request. */
  readonly isProtected: boolean;
}

/** Page cache that was reclaimed for one cause and has not been reread yet. */
export interface Balance {
  readonly cause: RereadCause;
  readonly bytes: bigint;
  /** When it was booked, monotonic. */
  readonly atMs: number;
}

/** What happened to a container's page cache between two samples. */
export interface Turnover {
  /** In the order in which it was lost. */
  readonly reclaimed: readonly Omit<Balance, 'atMs'>[];
  readonly rereadBytes: bigint;
  /** The time of the later sample. */
  readonly atMs: number;
}

/** A container's ledger, which matches its rereads with the reclaim that the agent has seen. */
export interface Rereads {
  /** Oldest first. */
  readonly balances?: readonly Balance[];
  /** The rereads since it has been watched. A cause without rereads is absent. */
  readonly bytes: Readonly<Partial<Record<RereadCause, bigint>>>;
  /** For each cause, the ten minutes up to its last rereads; the newest is the last. */
  readonly minutes?: Readonly<Partial<Record<RereadCause, readonly RereadMinute[]>>>;
}

/** The rereads of one minute. */
export interface RereadMinute {
  readonly bytes: bigint;
  /** Monotonic. */
  readonly lastAtMs: number;
}

/** `none`: the settings protect no running container. `unknown`: the agent cannot observe its node. */
export const PROTECTION_STATES = ['holds', 'fails', 'not-in-force', 'dry-run', 'none', 'unknown'] as const;

/** Why the planned protection has no effect. `message` is a clause that names the file, cgroup or setting. */
export type ProtectionObstacle = z.output<typeof obstacle>;
const obstacle = z.object({ code: z.enum(['unwritten', 'ancestor', 'lru-leak']), message: z.string() });

/** A container that has lost page cache within its request and is reading it back. `pod` is `namespace/name`. */
export type ProtectionLoss = z.output<typeof loss>;
const loss = z.object({
  pod: z.string(),
  container: z.string(),
  /** In the last ten minutes. */
  rereadBytes: z.number(),
  /** Those rereads, plus what it has not read back yet. Absent from an older agent. */
  lostBytes: z.number().optional(),
});

/** The verdict on protection. The optional fields are absent from an older agent. */
export type ProtectionOutcome = z.output<typeof PROTECTION_OUTCOME>;
export const PROTECTION_OUTCOME = z.object({
  state: z.enum(PROTECTION_STATES),
  /** The containers whose protection fails, or that enforcing would help; most rereads first. */
  containers: listOf(loss),
  /** Always set with `not-in-force`, and with `fails` if one is known. */
  reason: obstacle.optional(),
  /** When this agent began to enforce protection, in RFC 3339. It knows of no failure before that. */
  watchingSince: z.string().optional(),
  /** `at` is when the failure began, in RFC 3339. */
  lastFailure: z.object({ pod: z.string(), container: z.string(), at: z.string() }).optional(),
});
