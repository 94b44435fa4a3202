import type { Threshold } from '../../config/signal.ts';
import type { EvictionCandidate, EvictionOutcome, StorageLimit } from './eviction.ts';
import type { Taint } from './node.ts';
import type { GrownPod } from './oom.ts';

/** The threshold of an eviction record, with the readings of that moment. */
export interface RecordedShortage {
  readonly threshold: Pick<Threshold, 'signal' | 'type' | 'value'>;
  readonly available: bigint;
  readonly capacity: bigint;
  readonly expectedGrowthBytes?: bigint;
  readonly ownProtectedBytes?: bigint;
  readonly honestBytes?: bigint;
  readonly isHonest?: boolean;
  readonly memAvailableBytes?: bigint;
  readonly psi?: { readonly some: { readonly avg10: number } } | null;
  readonly metSince?: string;
}

/** An announced forecast, as the audit log has it. */
export interface RecordedForecast {
  readonly time: string;
  readonly signal: Threshold['signal'];
  readonly growing: readonly (Pick<EvictionCandidate, 'namespace' | 'name' | 'uid'> & {
    readonly growthPerSecond: number;
  })[];
  /** It was withdrawn. */
  readonly over: boolean;
}

/** An eviction as the audit log has it. Fields are named as there. */
export interface RecordedEviction {
  readonly time: string;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  /** The kind of its controller; null if it has none. */
  readonly controller?: string | null;
  /** Of the whole pod. Absent if a container has none, and in records of 0.1.0. */
  readonly memoryLimitBytes?: bigint;
  /** The forecast that announced the shortage, from an earlier record. */
  readonly forecast?: RecordedForecast;
  /** The pods that grew in the minute before a memory shortage, fastest first. */
  readonly growing?: readonly GrownPod[];
  readonly cause: RecordedShortage | { readonly signal: StorageLimit } | { readonly taint: Taint };
  readonly message: string;
  readonly rank: readonly EvictionCandidate[];
  readonly evictor: string;
  readonly attempt?: number;
  readonly gracePeriodSeconds: number;
  readonly graceGrantedMs?: number;
  readonly oomKilled?: boolean;
  /** Absent if only the start of the eviction was recorded. */
  readonly outcome?: EvictionOutcome['kind'];
  readonly why?: string;
  readonly because?: string;
  readonly handedOver?: boolean;
}
