// What the checks of a verdict look at.

import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import type { Candidate } from '../ranking/candidate.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import type { EvictionState } from '../state/state.ts';
import type { SkipReason } from './reasons.ts';

/** The node at one moment. Without an agent's history, `state` is INITIAL_EVICTION_STATE. */
export interface Context {
  readonly state: EvictionState;
  readonly observation: Observation;
  readonly policy: EvictionPolicy;
  /** Whether a refused pod that is due may be asked for again during its backoff. */
  readonly isRetry?: boolean;
}

/** The evictions that the kubelet is late with. */
export interface Backlog {
  /** Their pods, by `podKey`. */
  readonly keys: ReadonlySet<string>;
  /** The first of them that still runs. */
  readonly running: Pod | undefined;
  /** While one does: the pods that are taking memory, by cgroup UID. */
  readonly growing?: ReadonlySet<string>;
}

/** The context with what is worked out once for all pods. */
export interface PodContext extends Context {
  readonly backlog: Backlog;
}

/** A signal that is low, or is taken to be. */
export interface Shortage extends Context, Outlook {
  readonly signal: Signal;
  readonly threshold: Threshold | undefined;
  readonly ranking: readonly Candidate[];
}

/** A pod in the queue. */
export interface QueueEntry {
  readonly candidate: Candidate;
  /** undefined if the pod is evictable. */
  readonly skipReason: SkipReason | undefined;
}

export interface QueueChoice {
  /** Every pod in eviction order, each with the reason to skip it, if any. */
  readonly queue: readonly QueueEntry[];
  /** The first evictable pod, unless the rule of the profile protect evicts nobody. */
  readonly next: Candidate | undefined;
  /** The pods that this rule spares by evicting `next`. */
  readonly spared?: readonly Pod[];
  /** Why no pod is evicted; undefined if `next` is. */
  readonly skipReason: SkipReason | undefined;
}

export type SkippedEntry = QueueEntry & { readonly skipReason: SkipReason };

/** What the evictions under way do for a threshold. */
export interface Outlook {
  /** Those that it can wait for. */
  readonly awaited: readonly PendingEviction[];
  /** What it lacks after them, or less than 0; undefined without a threshold or a reading. */
  readonly missing: bigint | undefined;
}

/** What the checks of a pod know about the ranking. */
export interface RankingContext extends Shortage, PodContext {
  /** The pods before it that are spared. */
  readonly skipped: readonly SkippedEntry[];
}
