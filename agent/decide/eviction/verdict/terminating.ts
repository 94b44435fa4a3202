// Decides whether a threshold waits for a pod that is terminating.

import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { comesInTime, hasLongGrace, isReleaseOverdue, isRunningOut } from '../pending/in-time.ts';
import { isReleased } from '../pending/pending.ts';
import { candidateOf, isWithinRequest } from '../ranking/candidate.ts';
import { usesProtectRule } from '../state/policy.ts';
import { podKey } from '../state/state.ts';
import type { Context } from './context.ts';
import { hasExited, mayShortenGrace } from './pod-checks.ts';
import { isBlocked } from './skip-table.ts';

/**
 * Whether a threshold waits for the resources that this pod will free. If the pod's grace period can be shortened, it is awaited
 * only after that is done.
 */
export function isAwaited(
  eviction: PendingEviction,
  threshold: Pick<Threshold, 'signal' | 'type'>,
  context: Context,
): boolean {
  const { state, observation, policy } = context;
  const { atMs, pods, readings } = observation;
  const { signal } = threshold;
  const { history } = state;
  if (isReleaseOverdue(eviction, signal, history, readings.get(signal)?.atMs ?? atMs)) return false;
  if (usesProtectRule(signal, policy)) return comesInTime(eviction, threshold, { history, atMs });
  if (isReleased(eviction, signal, observation, policy)) return false;
  const pod = hasLongGrace(eviction, atMs) ? pods.find((one) => podKey(one) === podKey(eviction)) : undefined;
  if (pod !== undefined) {
    if (mayShortenGrace(pod, threshold, context) && !isSpared(pod, signal, context)) return false;
    // The rest of the grace period does not matter once the containers have exited.
    if (hasExited(pod, context) && !isRunningOut(history, signal, eviction)) return true;
  }
  return comesInTime(eviction, threshold, { history, atMs });
}

/** Whether the pod keeps its grace period because it is blocked, or is within its request while eviction.withinRequests is `never`. */
function isSpared(pod: Pod, signal: Signal, context: Context): boolean {
  const { policy, observation } = context;
  const { layout, usage = new Map<string, never>() } = observation;
  const isWithin = isWithinRequest(candidateOf(pod, usage, { ...policy, signal, layout }));
  return isBlocked(pod, context) || (isWithin && policy.withinRequests === 'never');
}
