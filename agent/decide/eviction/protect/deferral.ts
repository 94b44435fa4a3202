// After a refused eviction, nodeqos defers to the kubelet: it does not evict the growing pod instead, and leaves the shortage to
// the kubelet unless other pods of lower priority can make room. make-room.ts remembers the refusals, and rule.ts says which pods may
// still be evicted meanwhile.

import { rankingPriority } from '#agent/decide/pods/group-priority.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import type { MakeRoomRecord } from '#agent/model/make-room.ts';
import type { Pod } from '#agent/model/pod.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { isProtectThreshold, type Signal, type Threshold } from '#config/signal.ts';
import { podHistory } from '../history/growth.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { podKey } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { growthOf, MIN_GROWTH_BYTES } from './growing-pods.ts';

/** Whether a shortage can be left to a kubelet. It cannot for an explicitly configured threshold, which always evicts. */
export function canDeferToKubelet(
  threshold: Threshold | undefined,
  { isLastResort }: EvictionPolicy,
): boolean {
  return isProtectThreshold(threshold) && isLastResort !== true;
}

/**
 * The record of the growing pod for which nodeqos is deferring to the kubelet. A deferral is suspended while that pod is gone or
 * has shrunk again, so a second one can begin. If both are active, the one for the pod of lower priority applies, because the
 * lower-priority rule can then never choose the other growing pod.
 */
export function currentDeferral(signal: Signal, context: Context): MakeRoomRecord | undefined {
  const { state, observation, policy } = context;
  const active = state.rooms
    .filter(({ refusals }) => refusals.length > 0)
    .flatMap((room) => {
      const pod = observation.pods.find((one) => podKey(one) === room.growingPod && !isFinished(one));
      return pod !== undefined && keepsItsGrowth(pod, room, signal, context) ? { room, pod } : [];
    });
  return active.toSorted(byNumber(({ pod }) => rankingPriority(pod, policy)))[0]?.room;
}

/**
 * Whether the pod is still well above its usage before the growth, or is growing again, as after a restart. True if the pod cannot
 * be measured.
 */
function keepsItsGrowth(pod: Pod, { since }: MakeRoomRecord, signal: Signal, context: Context): boolean {
  const now = podHistory(context.state.history.samples, pod).at(-1);
  if (now === undefined || now.bytes - since.bytes >= MIN_GROWTH_BYTES) return true;
  return growthOf(signal, context).growingPods.some((one) => one.pod === pod);
}
