import type { EvictionOutcome } from '#agent/model/eviction.ts';

/**
 * How long a pod may take to disappear after its grace period before the eviction fails. A process in uninterruptible I/O
 * dies only when the disk responds, and until then no other pod needs to be evicted. One second less than the timeout of a
 * pending eviction, so that the evictor is the one to report the failure.
 */
export const TERMINATION_TIMEOUT_MS = 29_000;

/** The outcome of an eviction that did nothing to the pod. */
export function refused(why: string): EvictionOutcome {
  return { kind: 'refused', why };
}

/** The outcome of an eviction whose pod was not seen to disappear. */
export function stillThere(why: string): EvictionOutcome {
  return { kind: 'still-there', why };
}
