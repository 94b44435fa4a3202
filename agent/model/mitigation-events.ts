// The events of the reclaim ladder and of the stuck detector. Their changes of memory.high are `write` events.
import type { LadderStep } from '#config/nodeqos/mitigation-settings.ts';
import type { Signal } from '#config/signal.ts';

/** Why the ladder ended. Only `cleared` has avoided an eviction. */
export const LADDER_OUTCOMES = [
  'cleared',
  'insufficient',
  'urgent',
  'max-bytes',
  'max-duration',
  'cancelled',
  'dry-run',
] as const;
export type LadderOutcome = (typeof LADDER_OUTCOMES)[number];

/** What is done about a stuck container, or why nothing is. */
export const STUCK_ACTIONS = ['relax', 'no-room', 'evict-first', 'at-limit', 'release'] as const;
export type StuckAction = (typeof STUCK_ACTIONS)[number];

/** How a stall shows: no page cache is left to reclaim, what is reclaimed is read back, or neither and yet nothing moves. */
export type StallKind = 'no-cache' | 'thrashing' | 'no-progress';

/** One step of the ladder on one pod. */
export interface ReclaimEvent {
  readonly kind: 'reclaim';
  readonly step: LadderStep;
  /** `namespace/name`. */
  readonly pod: string;
  readonly requestedBytes: bigint;
  /** How far the pod's memory.current fell meanwhile; absent if that is unknown. */
  readonly freedBytes?: bigint;
  readonly outcome: 'reclaimed' | 'partial' | 'vanished' | 'failed' | 'wanted';
  readonly error?: string;
}

/** The end of the ladder for one shortage. */
export interface LadderEvent {
  readonly kind: 'ladder';
  readonly outcome: LadderOutcome;
  readonly signal: Signal;
  /** `namespace/name` of the pod that was to be evicted when it began. */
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

export type MitigationEvent = ReclaimEvent | LadderEvent | StuckEvent;
