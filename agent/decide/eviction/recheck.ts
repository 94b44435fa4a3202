import type { PressureOrder } from '../../model/eviction.ts';
import type { Readings } from '../../model/node.ts';
import { isCovered, isOverdue } from './pending/pending.ts';
import type { EvictionPolicy } from './state/policy.ts';
import type { EvictionState } from './state/state.ts';
import { isMet } from './thresholds/thresholds.ts';
import { coveredBy } from './withheld.ts';

/** Whether a decided eviction is still warranted. */
export type RecheckResult =
  | { readonly isWarranted: true }
  | { readonly isWarranted: false; readonly why: string };

/**
 * Rechecks an eviction against fresh readings right before it starts. It holds if the threshold is still met after
 * counting pending evictions or, if it was for minimum reclaim, while that is still outstanding. An unreadable signal
 * cancels it. An early eviction keeps the growth that it expected. Local storage limits are not rechecked.
 */
export function recheckEviction(
  { cause }: PressureOrder,
  fresh: { readonly readings: Readings; readonly atMs: number },
  { pending, layout }: EvictionState,
  policy: EvictionPolicy,
): RecheckResult {
  if (cause.kind === 'storage-limit') return { isWarranted: true };
  const { threshold, expectedGrowthBytes = 0n } = cause;
  const reread = fresh.readings.get(threshold.signal);
  if (reread === undefined) return cancelled(`${threshold.signal} could not be read again`);
  const reading = { ...reread, expectedGrowthBytes };
  const isForReclaim = !isMet(threshold, cause);
  if (!isMet(threshold, reading, isForReclaim)) {
    return cancelled(`${threshold.signal} was read again and the threshold is not met any more`);
  }
  const stillPending =
    policy.compat === 'kubelet' ? [] : pending.filter((one) => !isOverdue(one, fresh.atMs));
  return isCovered(threshold, { reading, pending: stillPending, layout, accounting: policy.accounting })
    ? cancelled(coveredBy(stillPending))
    : { isWarranted: true };
}

function cancelled(why: string): RecheckResult {
  return { isWarranted: false, why };
}
