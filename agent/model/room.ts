/**
 * The room that other pods make for one cause in one shortage. That of a cause which is evicted at once has no victims, and only
 * keeps its gain. Pods are given by `podKey`, and times are monotonic.
 */
export interface Room {
  readonly cause: string;
  /** When the cause began to gain, and what it held then. A freeze or a restart of the agent would otherwise hide that gain. */
  readonly since: { readonly atMs: number; readonly bytes: bigint };
  /** When its latest growth began, if that was later. */
  readonly resumedAtMs?: number;
  /** When the last eviction for this cause began, or was due during a step back. */
  readonly lastEvictionAtMs: number;
  /** The fastest pace at which the cause was seen to grow. */
  readonly bytesPerMs: number;
  /** The pods that were asked, in that order, including those that were refused. */
  readonly victims: readonly RoomVictim[];
}

export function growingSinceMs({
  since,
  resumedAtMs = since.atMs,
}: Pick<Room, 'since' | 'resumedAtMs'>): number {
  return resumedAtMs;
}

export interface RoomVictim {
  readonly key: string;
  /** Absent in what 0.6.0 has stored. */
  readonly priority?: number;
  /** Its memory that reclaim could not take, when it was asked. */
  readonly heldBytes: bigint;
  /** It went as one of several small pods, since it or an earlier pod of its priority held less than the cause had gained. */
  readonly isSmall: boolean;
}
