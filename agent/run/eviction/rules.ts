import type { EvictionPolicy } from '../../decide/eviction/state/policy.ts';
import type { TaintEvictionMode } from '../../decide/taints/mode.ts';
import type { CachedPods, Evictor, SignalObservation, TaintReading } from '../../ports.ts';

/** How evictions for NoExecute taints are decided and done, until a reload says otherwise. */
export interface TaintRules extends TaintEvictionMode {
  look(nowMs: number): TaintReading;
}

/** How evictions are done, until a reload says otherwise. */
export interface EvictionRules {
  readonly policy: EvictionPolicy;
  readonly evictor: Evictor;
  /** Who stands in, in this order, while the evictor's peer is unreachable at a hard memory threshold. */
  readonly fallbacks?: readonly Evictor[];
  readonly evictions: 'on' | 'dry' | 'off';
  /** Why they are dry or off. */
  readonly because?: string;
  /** undefined: taints do not evict. */
  readonly taints?: TaintRules;
  /** A sample that is older is none. */
  readonly maxSampleAgeMs: number;
  /** Whether somebody keeps the observations, for whom the usage of pods is read at every look. */
  readonly isTraced: boolean;
}

/** What a look has seen, besides what pods use. */
export interface Seen {
  readonly atMs: number;
  readonly signals: SignalObservation;
  readonly pods: CachedPods;
}
