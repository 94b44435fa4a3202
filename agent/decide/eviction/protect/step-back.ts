// After a refusal, nodeqos steps back: it keeps the cause, and leaves to the kubelet what pods of lower priority cannot make room for.
// room.ts remembers the refusals, and rule.ts says which pods may still be evicted meanwhile.

import { isFinished } from '#agent/decide/pods/pod.ts';
import type { Room } from '#agent/model/room.ts';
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

/** The room of the cause for which nodeqos has stepped back. A step back is suspended while there is no such cause to keep. */
export function currentStepBack(signal: Signal, context: Context): Room | undefined {
  return context.state.rooms.find((room) => room.refusals.length > 0 && hasItsCause(room, signal, context));
}

/**
 * Whether the pod still runs, and either holds its gain or is a cause anew, as after a restart of its container. A pod that
 * cannot be measured is assumed to hold its gain.
 */
function hasItsCause({ cause, since }: Room, signal: Signal, context: Context): boolean {
  const pod = context.observation.pods.find((one) => podKey(one) === cause);
  if (pod === undefined || isFinished(pod)) return false;
  const now = podHistory(context.state.history.samples, pod).at(-1);
  if (now === undefined || now.bytes - since.bytes >= MIN_GAIN_BYTES) return true;
  return growthOf(signal, context).causes.some((one) => one.pod === pod);
}
