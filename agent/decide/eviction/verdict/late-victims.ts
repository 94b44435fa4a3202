// Decides what `profile: protect` does when an evicted pod is late: it is still there after its grace period, and memory is running
// out.
//
// Other profiles stop counting on such a pod's memory, and evict the next pod. Under `protect`, that would often be the very pod
// for which room was being made. So it keeps waiting, unless that would let a second leak go unchecked.

import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Signal } from '#config/signal.ts';
import { isKilledInTime } from '../freezing/freeze-and-kill.ts';
import { isGrowing } from '../history/growth.ts';
import { comesInTime, hasLongGrace } from '../pending/in-time.ts';
import { canDeferToKubelet } from '../protect/deferral.ts';
import type { NodeGrowth, PodGrowth } from '../protect/growing-pods.ts';
import { hasVictim, makeRoomVictim } from '../protect/make-room.ts';
import { pendingEvictions } from '../state/record.ts';
import { podKey } from '../state/state.ts';
import type { Context, Shortage } from './context.ts';
import { isBlocked } from './skip-table.ts';

export interface LateVictims {
  /** The late evictions whose memory still counts as about to be freed. */
  readonly awaited: readonly PendingEviction[];
  /** The growth that the rule should act on. */
  readonly growth: NodeGrowth;
}

export function allowForLateVictims(
  growth: NodeGrowth,
  { signal, threshold }: Pick<Shortage, 'signal' | 'threshold'>,
  context: Context,
): LateVictims {
  const late = lateEvictions(signal, context);
  // A pod that nodeqos is about to kill frees its memory in a moment, so it is always awaited.
  const killed = late.filter((one) => isKilledInTime(podKey(one), context));
  // Any other late victim is awaited if it makes room for a growing pod, or if the kubelet can take over should it never exit.
  const canKubeletTakeOver = canDeferToKubelet(threshold, context.policy);
  const stuck = late.filter(
    (one) => !killed.includes(one) && (canKubeletTakeOver || makeRoomVictim(podKey(one), context.state)),
  );
  // A second leak cannot wait for stuck victims. The rule is then given only that leak, so the first growing pod is not evicted.
  const others = stuck.length === 0 ? [] : unhandledGrowingPods(growth, stuck, context);
  return others.length > 0
    ? { awaited: killed, growth: { ...growth, growingPods: others } }
    : { awaited: [...killed, ...stuck], growth };
}

function lateEvictions(
  signal: Signal,
  { state, observation: { atMs } }: Context,
): readonly PendingEviction[] {
  const now = { history: state.history, atMs };
  return pendingEvictions(state).filter(
    (one) => !hasLongGrace(one, atMs) && !comesInTime(one, { signal, type: 'hard' }, now),
  );
}

/** The evictable pods that are still growing, except those that are being evicted, or for which a `stuck` pod makes room. */
function unhandledGrowingPods(
  { growingPods }: NodeGrowth,
  stuck: readonly PendingEviction[],
  context: Context,
): readonly PodGrowth[] {
  const { state } = context;
  const waiting = state.rooms.filter((room) => stuck.some((one) => hasVictim(room, podKey(one))));
  const handled = new Set([
    ...waiting.map(({ growingPod }) => growingPod),
    ...pendingEvictions(state).map(podKey),
  ]);
  return growingPods.filter(
    ({ pod }) =>
      !handled.has(podKey(pod)) && isGrowing(pod, state.history.samples) && !isBlocked(pod, context),
  );
}
