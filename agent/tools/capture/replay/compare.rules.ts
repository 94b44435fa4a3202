import { type Amount, conditionOf } from '#config/signal.ts';
import { evictionsOf, type ReplayedEviction, type ReplayedTick } from './replay.rules.ts';

/** How much two configurations diverge over a trace. */
export interface ComparisonSummary {
  readonly observations: number;
  /** Observations for which the two configurations decide differently. */
  readonly differing: number;
  readonly evictionsA: number;
  readonly evictionsB: number;
}

export const NOTHING_COMPARED: ComparisonSummary = {
  observations: 0,
  differing: 0,
  evictionsA: 0,
  evictionsB: 0,
};

/** Adds one observation, replayed under both configurations, to the summary. */
export function withComparedTick(
  summary: ComparisonSummary,
  a: ReplayedTick,
  b: ReplayedTick,
): ComparisonSummary {
  return {
    observations: summary.observations + 1,
    differing: summary.differing + (isSameTick(a, b) ? 0 : 1),
    evictionsA: summary.evictionsA + evictionsOf(a).length,
    evictionsB: summary.evictionsB + evictionsOf(b).length,
  };
}

/** Whether two ticks have the same conditions, thresholds and evictions. Timestamps are ignored. */
export function isSameTick(a: ReplayedTick, b: ReplayedTick): boolean {
  return (
    isSameList(a.conditions, b.conditions, (one, other) => one === other) &&
    isSameList(a.thresholdsMet, b.thresholdsMet, isSameThreshold) &&
    isSameList(evictionsOf(a), evictionsOf(b), isSameEviction)
  );
}

/** Whether a disk threshold is met, in which case a kubelet would collect garbage before it evicts. */
export function isDiskThresholdMet(tick: ReplayedTick): boolean {
  return tick.thresholdsMet.some(({ signal }) => conditionOf(signal) === 'DiskPressure');
}

function isSameList<T>(a: readonly T[], b: readonly T[], isSame: (one: T, other: T) => boolean): boolean {
  return (
    a.length === b.length &&
    a.every((one, index) => {
      const other = b[index];
      return other !== undefined && isSame(one, other);
    })
  );
}

type MetThreshold = ReplayedTick['thresholdsMet'][number];

function isSameThreshold(a: MetThreshold, b: MetThreshold): boolean {
  return a.signal === b.signal && a.type === b.type && isSameAmount(a.value, b.value);
}

function isSameAmount(a: Amount, b: Amount): boolean {
  return 'quantity' in a
    ? 'quantity' in b && a.quantity === b.quantity
    : 'percentage' in b && a.percentage === b.percentage;
}

function isSameEviction(a: ReplayedEviction, b: ReplayedEviction): boolean {
  return (
    a.namespace === b.namespace &&
    a.name === b.name &&
    a.uid === b.uid &&
    a.signal === b.signal &&
    a.type === b.type &&
    a.gracePeriodSeconds === b.gracePeriodSeconds
  );
}
