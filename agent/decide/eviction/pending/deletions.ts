// Waits for pods that someone other than nodeqos has deleted. If such a pod ranks first, the kubelet would choose it and wait for
// it to terminate. So its usage counts as about to be freed, like an evicted pod's.

import { availableInForce } from '#agent/decide/signals/own-pages.ts';
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Signal } from '#config/signal.ts';
import { deletionGraceSeconds } from '../grace.ts';
import { rankCandidates } from '../ranking/rank.ts';
import { usesProtectRule } from '../state/policy.ts';
import { pendingEvictions, pendingOf } from '../state/record.ts';
import { type EvictionState, podKey } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { checkLeaving, usageIn } from '../verdict/pod-checks.ts';
import { isBlocked } from '../verdict/skip-table.ts';
import { listedPods, nextPending, otherSignalsOf, recoveriesFrom, residentBytes } from './pending.ts';

/** The longest wait for a deleted pod, as in the kubelet. */
const MAX_WAIT_SECONDS = 30;

/** The deleted pods that nodeqos is still waiting for. */
export function awaitedDeletions({ deletions }: EvictionState, atMs: number): readonly PendingEviction[] {
  return [...deletions.values()].filter((one) => atMs - one.evictedAtMs < MAX_WAIT_SECONDS * 1000);
}

/**
 * Updates the waits for deleted pods, and starts a wait for each deleted pod that ranks first for a threshold that is past its
 * grace period.
 */
export function withDeletions(context: Context): EvictionState {
  const { state, observation, policy } = context;
  if (policy.compat === 'kubelet' || (state.deletions.size === 0 && state.pastGrace.size === 0)) return state;
  const isListed = listedPods(observation, policy);
  const deletions = new Map<string, PendingEviction>();
  for (const [key, before] of state.deletions) {
    // A pod stays here after its wait has ended, so that the wait does not start over.
    const after = nextPending(before, isListed(key), observation, policy);
    if (after !== undefined && pendingOf(key, state) === undefined) deletions.set(key, after);
  }
  for (const { id, signal } of policy.thresholds) {
    if (!state.pastGrace.has(id) || usesProtectRule(signal, policy)) continue;
    for (const pod of deletedAndFirst(signal, context))
      if (!deletions.has(podKey(pod))) deletions.set(podKey(pod), pendingDeletion(pod, signal, context));
  }
  return { ...state, deletions };
}

/** The pods that somebody else has deleted, and that rank before every pod that could be evicted. */
function deletedAndFirst(signal: Signal, context: Context): readonly Pod[] {
  const { pods, usage, layout } = context.observation;
  if (usage === undefined || !pods.some(({ terminating }) => terminating)) return [];
  const deleted: Pod[] = [];
  for (const { pod, usage: amount } of rankCandidates(pods, usage, { ...context.policy, signal, layout })) {
    if (amount === undefined) continue;
    const kind = checkLeaving(pod, context)?.kind;
    if (kind === 'terminating') deleted.push(pod);
    else if (kind === undefined && !isBlocked(pod, context)) break;
  }
  return deleted;
}

function pendingDeletion(pod: Pod, signal: Signal, context: Context): PendingEviction {
  const { state, observation, policy } = context;
  const { atMs, readings, usage = new Map<string, never>() } = observation;
  const { namespace, name, uid, cgroupUid } = pod;
  const reading = readings.get(signal);
  const podBytes = residentBytes(usage, policy);
  return {
    namespace,
    name,
    uid,
    cgroupUid,
    evictedAtMs: atMs,
    // nodeqos does not know when the pod was deleted, so it assumes that the pod's own grace period begins now.
    gracePeriodSeconds: Math.min(deletionGraceSeconds(pod), MAX_WAIT_SECONDS),
    usage: usageIn(context, pod),
    shortage: reading && { signal, available: availableInForce(reading), back: 0n, podBytes },
    others: recoveriesFrom(otherSignalsOf(signal, observation, pendingEvictions(state), policy), podBytes),
  };
}
