import type { Signal } from '#config/signal.ts';
import type { EvictionOrder, Kill, PendingEviction, RecentEviction } from './eviction.ts';
import type { Pod } from './pod.ts';

/** The plan of freezes and of the kill for one eviction through the API server at a hard threshold. */
export interface FreezePlan {
  readonly order: EvictionOrder;
  readonly signal: Signal;
  readonly place: { readonly cgroup: string; readonly inode: bigint };
  /** The pod was already terminating. The kubelet keeps to its original grace period, so only a kill can shorten that. */
  readonly cutsGrace: boolean;
  /** When the pod was first seen terminating. */
  readonly deletedAtMs?: number;
  readonly freeze?: Freeze;
  /** Set once the pod's containers are to be killed. `atMs` is when that was decided. */
  readonly kill?: Kill & { readonly atMs: number };
}

/** A pod that is being evicted: its plan of freezes and kill, and how far its eviction has come. */
export interface Victim extends FreezePlan {
  /** The pod is `undeleted` until the API server shows it as `terminating`. The eviction is `over` once it has an outcome. */
  readonly progress: 'undeleted' | 'terminating' | 'exited' | 'over';
}

/** The pods that are frozen until a victim's memory is released. */
export interface Freeze {
  readonly pods: readonly Pod[];
  readonly sinceMs: number;
  /** When the first of these pods will have used up its freeze time. */
  readonly untilMs: number;
  /** How fast available memory was falling before the freeze, and will fall again after the thaw. */
  readonly bytesPerMs: number;
}

/** How long each pod has been frozen in this shortage. Pods are identified by `podKey`. */
export interface FreezeLedger {
  readonly accounts: readonly FreezeAccount[];
  /** The last time that a pod was being evicted. */
  readonly evictingAtMs: number;
}

/** How long a pod has been frozen, either for its own eviction or for those of other pods. */
export interface FreezeAccount {
  readonly key: string;
  readonly isOwn: boolean;
  /** The total duration of the finished freezes. */
  readonly frozenMs: number;
  /** Set while the pod is frozen. */
  readonly frozenSinceMs?: number;
}

export const EMPTY_LEDGER: FreezeLedger = { accounts: [], evictingAtMs: 0 };

/** The content of pending.json, from which a restarted agent continues. */
export interface StoredEvictions {
  readonly pending: readonly PendingEviction[];
  /** The evictions that count towards eviction.limits. */
  readonly recent?: readonly RecentEviction[];
  /** The evictions that were pending when the node rebooted. They are never resumed, but the audit log needs their outcomes. */
  readonly fromEarlierBoot?: readonly PendingEviction[];
}
