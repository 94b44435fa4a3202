import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { TaintEvictionMode } from '#agent/decide/taints/mode.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { GrownPod } from '#agent/model/oom.ts';
import type { CachedPods, Evictor, SignalObservation, TaintReading } from '#agent/ports.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';

/** How evictions for NoExecute taints are decided and carried out. */
export interface TaintRules extends TaintEvictionMode {
  read(nowMs: number): TaintReading;
}

/** How evictions are decided and carried out. Replaced between ticks, for example on a reload or when a kubelet appears. */
export interface EvictionRules {
  readonly policy: EvictionPolicy;
  readonly evictor: Evictor;
  /**
   * The evictors to try, in order, at a hard memory threshold once the API server or the runtime has been unreachable for
   * FALLBACK_AFTER_MS (decide/eviction/pending/retry.ts).
   */
  readonly fallbacks?: readonly Evictor[];
  /** Whether nodeqos may itself freeze and kill a pod that it evicts through the API server at a hard memory threshold. */
  readonly mayKill?: boolean;
  readonly evictions: 'on' | 'dry' | 'off';
  /** Why evictions are dry-run only or disabled. */
  readonly because?: string;
  /** Whether the settings themselves turn evictions off, make them dry-run only, or leave them to the kubelet. */
  readonly isUnwanted?: boolean;
  /** Undefined if evictions for taints are turned off. */
  readonly taints?: TaintRules;
  /** Signal readings older than this are ignored. */
  readonly maxSampleAgeMs: number;
  /** Whether observations are traced, in which case pod usage is read on every tick. */
  readonly isTraced: boolean;
  /** The node properties from which the thresholds were computed. They are recorded in the trace. */
  readonly node?: NodeFacts;
  /**
   * Checks whether a kubelet has started since these rules were made for a node without one. If so, it returns the evidence, and
   * the agent starts no eviction under these rules.
   */
  newKubelet?(): string | undefined;
}

/** The readings that every tick takes first. Pod usage is read later, and only if needed. */
export interface TickInput {
  readonly atMs: number;
  readonly signals: SignalObservation;
  readonly pods: CachedPods;
  /** The OOM kills since the previous tick. */
  readonly oomKills?: readonly OomKill[];
  /** The pods that each account for at least a tenth of the pods' memory growth in the last minute. */
  readonly grownPods?: () => readonly GrownPod[];
}

/** The part of an observation that describes the pod list. */
export type PodListAt = Pick<Observation, 'atMs' | 'pods' | 'podsAgeMs' | 'podsError'>;

/**
 * The tick's pod list and its age. A list that was never received counts as infinitely old, so that no pod is taken to be gone.
 */
export function podList({ atMs, pods: { pods, ageMs, whyUnavailable } }: TickInput): PodListAt {
  const list = { atMs, pods: pods ?? [], podsAgeMs: pods === undefined ? Number.POSITIVE_INFINITY : ageMs };
  return whyUnavailable === undefined ? list : { ...list, podsError: whyUnavailable };
}
