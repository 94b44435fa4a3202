// The events of reclaim before eviction, and of the detection of stuck containers. Their changes to memory.high are `write`
// events.
import type { PreEvictionReclaimStep } from '#config/nodeqos/mitigation-settings.ts';
import type { Signal } from '#config/signal.ts';

/** Why reclaim before eviction ended. Only `cleared` has avoided an eviction. */
export const PRE_EVICTION_RECLAIM_OUTCOMES = [
  'cleared',
  'insufficient',
  'urgent',
  'max-bytes',
  'max-duration',
  'cancelled',
  'dry-run',
] as const;
export type PreEvictionReclaimOutcome = (typeof PRE_EVICTION_RECLAIM_OUTCOMES)[number];

/** The action taken for a stuck container, or the reason for taking none. */
export const STUCK_ACTIONS = ['relax', 'no-room', 'evict-first', 'at-limit', 'release'] as const;
export type StuckAction = (typeof STUCK_ACTIONS)[number];

/**
 * The kind of stall: no page cache is left to reclaim, reclaimed cache is reread, or neither is true but the container makes no
 * progress.
 */
export type StallKind = 'no-cache' | 'thrashing' | 'no-progress';

/** One step of reclaim before eviction, on one pod. */
export interface ReclaimEvent {
  readonly kind: 'reclaim';
  readonly step: PreEvictionReclaimStep;
  /** `namespace/name`. */
  readonly pod: string;
  readonly requestedBytes: bigint;
  /** How far the pod's memory.current fell meanwhile; absent if that is unknown. */
  readonly freedBytes?: bigint;
  readonly outcome: 'reclaimed' | 'partial' | 'vanished' | 'failed' | 'wanted';
  readonly error?: string;
}

/** The end of reclaim before eviction for one shortage. */
export interface PreEvictionReclaimEvent {
  readonly kind: 'ladder';
  readonly outcome: PreEvictionReclaimOutcome;
  readonly signal: Signal;
  /** `namespace/name` of the pod that was to be evicted when the reclaim began. */
  readonly pod: string;
  readonly requestedBytes: bigint;
  /** How far the signal rose, or fell if negative; null if it can no longer be read. */
  readonly gainedBytes: bigint | null;
  readonly tookMs: number;
}

/** A container, or a pod with a memory.high of its own, makes no progress under that limit. */
export interface StuckEvent {
  readonly kind: 'stuck';
  /** `namespace/name`. */
  readonly pod: string;
  readonly container: string | null;
  readonly cgroup: string;
  readonly highBytes: bigint;
  readonly currentBytes: bigint;
  readonly stalledMs: number;
  readonly action: StuckAction;
  readonly cause: StallKind;
}

export type MitigationEvent = ReclaimEvent | PreEvictionReclaimEvent | StuckEvent;
