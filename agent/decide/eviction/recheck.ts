import type { PressureOrder } from '../../model/eviction.ts';
import type { Readings } from '../../model/node.ts';
import { isCovered, isOverdue } from './pending/pending.ts';
import type { EvictionPolicy } from './state/policy.ts';
import type { EvictionState } from './state/state.ts';
import { evaluateThresholds } from './thresholds/evaluate.ts';
import { isMet } from './thresholds/thresholds.ts';
import { coveredBy } from './withheld.ts';

/** Whether a decided eviction is still warranted. */
export type RecheckResult = { readonly stands: true } | { readonly stands: false; readonly why: string };

/**
 * Whether this tick's decision needs pod statistics: a threshold is past its grace period, an eviction is pending, or a
 * pod has a measurable local storage limit. They are expensive to read, so a quiet tick skips them.
 */
export function needsUsage(
  state: EvictionState,
  readings: Readings,
  policy: EvictionPolicy,
  atMs: number,
): boolean {
  return (
    state.pending.length > 0 ||
    (state.storage.isMeasured && state.storage.limited.length > 0) ||
    evaluateThresholds(state, { readings, atMs }, policy).past.length > 0
  );
}

/**
 * Rechecks an eviction against fresh readings right before it starts. It holds if the threshold is still met after
 * counting pending evictions or, if it was for minimum reclaim, while that is still outstanding. An unreadable signal
 * cancels it. Local storage limits are not rechecked.
 */
export function recheckEviction(
  { cause }: PressureOrder,
  fresh: { readonly readings: Readings; readonly atMs: number },
  { pending, layout }: EvictionState,
  policy: EvictionPolicy,
): RecheckResult {
  if (cause.kind === 'storage-limit') return { stands: true };
  const { threshold } = cause;
  const reading = fresh.readings.get(threshold.signal);
  if (reading === undefined) return cancelled(`${threshold.signal} could not be read again`);
  const isForReclaim = !isMet(threshold, cause);
  if (!isMet(threshold, reading, isForReclaim)) {
    return cancelled(`${threshold.signal} was read again and the threshold is not met any more`);
  }
  const stillPending =
    policy.compat === 'kubelet' ? [] : pending.filter((one) => !isOverdue(one, fresh.atMs));
  return isCovered(threshold, { reading, pending: stillPending, layout })
    ? cancelled(coveredBy(stillPending))
    : { stands: true };
}

/** Drops readings older than `maxAgeMs`. A reading without a timestamp counts as fresh. */
export function freshReadings(readings: Readings, nowMs: number, maxAgeMs: number): Readings {
  const isOld = (atMs: number | undefined): boolean => atMs !== undefined && nowMs - atMs > maxAgeMs;
  if (![...readings.values()].some(({ atMs }) => isOld(atMs))) return readings;
  return new Map([...readings].filter(([, { atMs }]) => !isOld(atMs)));
}

function cancelled(why: string): RecheckResult {
  return { stands: false, why };
}
