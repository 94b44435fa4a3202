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

/** A container's rereads, as far as the agent has seen what caused them. */
export interface Rereads {
  /** What last took its page cache; absent until a reclaim is seen. */
  readonly cause?: RereadCause;
  /** Since it has been watched. A cause without rereads is absent. */
  readonly bytes: Readonly<Partial<Record<RereadCause, bigint>>>;
  /** For each cause, the ten minutes up to its last rereads in the agent's present mode; the newest is the last. */
  readonly minutes?: Readonly<Partial<Record<RereadCause, readonly RereadMinute[]>>>;
}

/** The rereads of one minute. */
export interface RereadMinute {
  readonly bytes: bigint;
  /** Monotonic. */
  readonly lastAtMs: number;
}

/** Whether protection holds, judged by the rereads of the containers that nodeqos protects, or would protect if it enforced. */
export type ProtectionOutcome = z.output<typeof PROTECTION_OUTCOME>;
export const PROTECTION_OUTCOME = z.object({
  /** `none`: the settings protect no running container. `unknown`: the agent is blind. */
  state: z.enum(['holds', 'fails', 'dry-run', 'none', 'unknown']),
  /** Those that have lately reread within their requests, most first. `pod` is `namespace/name`. */
  containers: listOf(z.object({ pod: z.string(), container: z.string(), rereadBytes: z.number() })),
});
