/**
 * The record of making room for one growing pod in one shortage. If the growing pod itself is evicted at once, the record has no
 * victims and only keeps its growth. Pods are identified by `podKey`, and times are monotonic.
 */
export interface MakeRoomRecord {
  readonly growingPod: string;
  /** When the pod began to grow, and its usage then. A freeze would otherwise hide that growth. */
  readonly since: { readonly atMs: number; readonly bytes: bigint };
  /** When the last eviction request for this growing pod began. */
  readonly lastEvictionAtMs: number;
  /** The highest growth rate that was seen for the pod. */
  readonly bytesPerMs: number;
  /** The pods whose eviction was requested, in that order, including those that were refused. */
  readonly victims: readonly MakeRoomVictim[];
  /** One entry for each pod whose eviction was refused or has failed, oldest first. That may include the growing pod. */
  readonly refusals: readonly Refusal[];
}

export interface MakeRoomVictim {
  readonly key: string;
  readonly priority: number;
  /** The pod was evicted as one of a group, since it or an earlier pod of its priority used less than the growing pod's growth. */
  readonly isSmall: boolean;
}

/** A request that was refused or has failed. */
export interface Refusal {
  readonly key: string;
  /** `namespace/name`. */
  readonly pod: string;
  readonly why: string;
  /** When the pod was last in the pod list. */
  readonly listedAtMs: number;
}

/**
 * A request to evict `pod` to make room for the growing pod, which the released formats call `cause`. Both are `namespace/name`,
 * and the time is wall clock.
 */
export interface MakeRoomRequest {
  readonly pod: string;
  /** The default profile has no growing pod. It repeats `pod` here, since readers of /state and conditions.json require a name. */
  readonly cause: string;
  readonly requestedAtMs: number;
}

/** The make-room taint, which keeps new pods from taking the memory that an eviction has freed. */
export interface MakeRoomTaint extends MakeRoomRequest {
  readonly untilMs: number;
}

/** The make-room taint as it appears in the log, the audit log and /state. `until` is in RFC 3339. */
export interface ReportedMakeRoomTaint extends Pick<MakeRoomRequest, 'pod' | 'cause'> {
  readonly until: string;
}
