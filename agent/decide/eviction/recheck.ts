import type { PressureOrder } from '#agent/model/eviction.ts';
import { isOverdue } from './pending/pending.ts';
import { isMet } from './thresholds/thresholds.ts';
import type { Context } from './verdict/context.ts';
import { beingFreed, outlookOf } from './verdict/node-checks.ts';
import type { SkipReason } from './verdict/reasons.ts';

/**
 * Rechecks a threshold eviction against fresh readings just before it starts. Returns a reason to cancel it if the signal is
 * unreadable, has recovered, or will recover through pending evictions.
 */
export function recheckEviction(
  { cause }: PressureOrder,
  { state, observation, policy }: Context,
): SkipReason | undefined {
  if (cause.kind === 'storage-limit') return undefined;
  const { threshold, expectedGrowthBytes = 0n, cacheInUseBytes } = cause;
  const { signal } = threshold;
  const reread = observation.readings.get(signal);
  if (reread === undefined) return { kind: 'unreadable', signal };
  const reading = { ...reread, expectedGrowthBytes, cacheInUseBytes };
  // evictionMinimumReclaim counts here only if it was the sole reason for this eviction.
  const isForReclaim = !isMet(threshold, cause);
  if (!isMet(threshold, reading, isForReclaim)) return { kind: 'recovered', signal };
  if (policy.compat === 'kubelet') return undefined;
  const outlook = outlookOf(signal, threshold, {
    state: { ...state, pending: state.pending.filter((one) => !isOverdue(one, observation.atMs)) },
    observation: { ...observation, readings: new Map([[signal, reading]]) },
    policy,
  });
  return beingFreed(outlook);
}
