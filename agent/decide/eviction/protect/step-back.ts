// After a refusal, nodeqos steps back: it keeps the cause, and leaves to the kubelet what pods of lower priority cannot make room for.
// room.ts remembers the refusals, and rule.ts says which pods may still be evicted meanwhile.

import { rankingPriority } from '#agent/decide/pods/group-priority.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Room } from '#agent/model/room.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { isProtectThreshold, type Signal, type Threshold } from '#config/signal.ts';
import { podHistory } from '../history/gain.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { podKey } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { growthOf, MIN_GAIN_BYTES } from './causes.ts';

/** Whether a shortage can be left to a kubelet. A threshold that the user states evicts in any case. */
export function mayStepBack(threshold: Threshold | undefined, { isLastResort }: EvictionPolicy): boolean {
  return isProtectThreshold(threshold) && isLastResort !== true;
}

/**
 * The room of the cause for which nodeqos has stepped back. A step back is suspended while its cause is gone or has lost its gain,
 * so a second one can begin. If both then stand, that of the lower priority applies, since its row 2 cannot take the other cause.
 */
export function currentStepBack(signal: Signal, context: Context): Room | undefined {
  const { state, observation, policy } = context;
  const standing = state.rooms
    .filter(({ refusals }) => refusals.length > 0)
    .flatMap((room) => {
      const pod = observation.pods.find((one) => podKey(one) === room.cause && !isFinished(one));
      return pod !== undefined && keepsItsGain(pod, room, signal, context) ? { room, pod } : [];
    });
  return standing.toSorted(byNumber(({ pod }) => rankingPriority(pod, policy)))[0]?.room;
}

/** Whether the pod still holds its gain, or is a cause anew, as after a restart. One that cannot be measured is assumed to hold it. */
function keepsItsGain(pod: Pod, { since }: Room, signal: Signal, context: Context): boolean {
  const now = podHistory(context.state.history.samples, pod).at(-1);
  if (now === undefined || now.bytes - since.bytes >= MIN_GAIN_BYTES) return true;
  return growthOf(signal, context).causes.some((one) => one.pod === pod);
}
