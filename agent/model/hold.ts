import type { Signal } from '../../config/signal.ts';

/** Why a pod is spared, or every pod. A `pod` is `namespace/name`. */
export type Hold = NodeHold | PodHold | LateHold;

type NodeHold =
  | { readonly kind: 'unanswered'; readonly pod: string }
  | { readonly kind: 'being-freed'; readonly pods: readonly string[]; readonly areGone: boolean }
  | {
      readonly kind: 'stale-pod-list';
      readonly maxAgeMs: number;
      readonly hasList: boolean;
      readonly error: string | undefined;
    }
  | { readonly kind: 'stale-taints'; readonly maxAgeMs: number }
  | { readonly kind: 'stop-file'; readonly path: string }
  | { readonly kind: 'rate-limit'; readonly limit: 'perMinute' | 'perHour'; readonly count: number }
  | { readonly kind: 'no-statistics' | 'page-cache' }
  /** Each pod has a reason of its own. */
  | { readonly kind: 'all-spared'; readonly holds: readonly Hold[]; readonly unlistedPods: number };

type PodHold =
  | { readonly kind: 'critical'; readonly by: Criticality }
  | { readonly kind: 'unknown-priority' }
  | { readonly kind: 'protected'; readonly by: Protection }
  /** The last attempt to evict it failed, as `why` says. `retrying`: a budget refused, and is being asked again. */
  | { readonly kind: 'refused' | 'retrying' | 'still-there'; readonly pod: string; readonly why: string }
  | { readonly kind: 'evicted' | 'backoff' | 'terminating' | 'unmeasured' | 'within-request' }
  | {
      readonly kind: 'owner-limit';
      readonly owner: string;
      readonly count: number;
      readonly windowMs: number;
    }
  /** It would go in place of `pod`, which ranks before it and has the hold `behind`. */
  | { readonly kind: 'stand-in'; readonly pod: string; readonly behind: Hold }
  /** It would free far less than `pod`, which cannot go now, takes or holds. */
  | { readonly kind: 'too-small'; readonly pod: string; readonly behind: Hold }
  /** The API server accepted the eviction of `pod`, and nobody has ended it. */
  | { readonly kind: 'not-carried-out'; readonly pod: string }
  | { readonly kind: 'unlisted-pods' };

/** Why the agent does not ask for a verdict, or does not carry one out. */
type LateHold =
  | { readonly kind: 'same-sample' | 'reclaiming' }
  | { readonly kind: 'recovered' | 'unreadable'; readonly signal: Signal }
  | { readonly kind: 'taint-lapsed'; readonly found: 'nothing' | 'gone' | 'terminating' | 'tolerated' };

export type Criticality =
  | { readonly kind: 'static' | 'mirror' }
  | { readonly kind: 'priority'; readonly priority: number }
  | { readonly kind: 'group'; readonly group: string; readonly priority: number };

/** What the operator or the pod's owner has said. `value` is the override's source, a namespace, `key=value` or a priority. */
export interface Protection {
  readonly kind: 'override' | 'namespace' | 'label' | 'priority';
  readonly value: string;
}
