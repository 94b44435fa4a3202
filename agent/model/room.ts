import type { Signal } from '#config/signal.ts';

/**
 * The room that other pods make for one cause in one shortage. That of a cause which is evicted at once has no victims, and only
 * keeps its gain. Pods are given by `podKey`, and times are monotonic.
 */
export interface Room {
  readonly cause: string;
  /** When the cause began to gain, and what it held then. A freeze or a restart of the agent would otherwise hide that gain. */
  readonly since: { readonly atMs: number; readonly bytes: bigint };
  readonly signal: Signal;
  /** When the last eviction for this cause began. */
  readonly lastEvictionAtMs: number;
  /** How fast the cause was growing when the last victim was chosen; 0 if it had stopped. */
  readonly bytesPerMs: number;
  /** Since when pods have been asked without success; absent once an eviction is accepted. */
  readonly askingSinceMs?: number;
  /** A disruption budget has refused one of those requests. */
  readonly isHeldByBudget?: true;
  /** The length of the freezes that have ended. */
  readonly frozenMs: number;
  /** Set while the cause is to be frozen. */
  readonly frozenSinceMs?: number;
  /** The pods that were asked, in that order, including those that were refused. */
  readonly victims: readonly RoomVictim[];
  readonly step: RoomStep;
}

export interface RoomVictim {
  readonly key: string;
  readonly askedAtMs: number;
  /** Its memory that reclaim could not take, when it was asked. */
  readonly heldBytes: bigint;
  /** That was less than the cause had gained, so it went as one of several small pods. */
  readonly isSmall: boolean;
  readonly hasMemoryVolume: boolean;
}

export const ROOM_STEPS = [
  // A request is under way, and is repeated if the API server puts it off.
  'ask',
  // For an answer, a victim's exit, its memory, or the kubelet.
  'wait',
  // The victims are killed as soon as their evictions are accepted.
  'kill',
  // No room will come in time. A request without an answer counts as refused, and no other pod is asked.
  'evict-cause',
  // The room is made, or no longer wanted. Its bounds still hold if the cause needs more in this shortage.
  'end',
] as const;
export type RoomStep = (typeof ROOM_STEPS)[number];
