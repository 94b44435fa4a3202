import { sortThresholds } from '../../../config/eviction/thresholds.ts';
import type { EvictionDecision, PendingEviction } from '../../model/eviction.ts';
import type { Readings } from '../../model/node.ts';
import type { Observation } from '../../model/observation.ts';
import { updatePending } from './pending/pending.ts';
import { currentFailures } from './pending/retry.ts';
import { serve } from './serve.ts';
import { countedReadings } from './signals/accounting.ts';
import { withOwnProtected } from './signals/own-pages.ts';
import type { EvictionPolicy } from './state/policy.ts';
import type { EvictionState } from './state/state.ts';
import { storageOrders, updateStorageHistory } from './storage-limits.ts';
import { afterRelease } from './thresholds/confirmation.ts';
import { evaluateThresholds, lastSamples } from './thresholds/evaluate.ts';

/** One tick's decision, and the state for the next tick. */
export interface EvictionDecisionResult {
  readonly state: EvictionState;
  readonly decision: EvictionDecision;
  /** Evictions that timed out at this tick with the pod still listed. */
  readonly failed: readonly PendingEviction[];
}

/**
 * Decides one tick's evictions (the kubelet's synchronize, without the waiting and acting): evaluates thresholds and
 * conditions, then picks a pod over its local storage limits, or else one for the most urgent threshold. Nothing is
 * started here: the caller records that with `evictionStarted`, except in dry-run.
 */
export function decideEviction(
  state: EvictionState,
  observed: Observation,
  policy: EvictionPolicy,
): EvictionDecisionResult {
  // The kubelet knows nothing of the agent's own pages.
  const observation =
    policy.compat === 'kubelet'
      ? { ...observed, readings: withOwnProtected(observed.readings, 0n) }
      : { ...observed, readings: countedReadings(observed.readings, policy.accounting) };
  const pending = updatePending(state, observation, policy);
  const hasSettled = pending.pending.length + pending.failed.length < state.pending.length;
  const memory = hasSettled ? afterRelease(state.memory, observation, policy.accounting) : state.memory;
  const { statuses, past, conditions, ...seen } = evaluateThresholds(
    { ...state, memory },
    observation,
    policy,
  );
  const storage = updateStorageHistory(state.storage, observation);
  const ofLimits = storageOrders(storage.limited, observation, pending, policy);
  const current = {
    ...state,
    ...currentFailures(state, pending, observation),
    pending: pending.pending,
    backOffUntilMs: pending.backOffUntilMs,
  };
  const served = serve(past, ofLimits, { state: current, observation, policy });
  return {
    state: {
      ...current,
      ...seen,
      lastSampleMs: lastSamples(state, observation.readings, policy),
      layout: observation.layout,
      storage,
    },
    decision: {
      thresholds: statuses,
      thresholdsMet: sortThresholds(past),
      conditions,
      evictions: served.evictions,
      withheld: served.withheld,
    },
    failed: pending.failed,
  };
}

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
