// Decides when to taint the node, so that the memory freed by an eviction stays free. The scheduler would put most replacements
// back on the same node, and since nodeqos acts before the kubelet does, the kubelet never sets its own taint.

import { MEMORY_SIGNALS } from '#agent/decide/signals/memory-trend.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { MakeRoomRequest, MakeRoomTaint } from '#agent/model/make-room.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { failureOf } from '../state/record.ts';
import { podKey } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { isRefused, SAME_SHORTAGE_MS } from './make-room.ts';

/** How long an eviction waits for the taint to be written. A whole second would let memory run out while that request hangs. */
export const TAINT_WAIT_MS = 250;

/** When the taint is set or extended: before the eviction request, or once the API server shows the pod as terminating. */
export type TaintTiming = 'before-request' | 'once-deleted';

/**
 * When to taint the node for an eviction through the API; undefined for no taint. `context` is the state before the eviction
 * starts.
 */
export function taintTiming(order: EvictionOrder, context: Context): TaintTiming | undefined {
  if (order.pod.terminating || !makesRoom(order, context.policy)) return undefined;
  // For a repeated request, taint only once it succeeds. Otherwise a budget or a webhook that keeps refusing would keep the node
  // unschedulable.
  return isRepeated(podKey(order.pod), context) ? 'once-deleted' : 'before-request';
}

/**
 * Whether an eviction frees memory that a taint should keep free. Under `protect`, the eviction of the growing pod itself sets no
 * taint: a workload whose replacements leak too would make one node after another unschedulable. The default profile does not know
 * which pod grows, so it taints for every memory threshold, as the kubelet does.
 */
function makesRoom({ trigger, roomFor }: EvictionOrder, { evictsGrowingPod }: EvictionPolicy): boolean {
  if (evictsGrowingPod === true) return roomFor !== undefined;
  return trigger.kind === 'threshold' && MEMORY_SIGNALS.includes(trigger.threshold.signal);
}

/** Whether a request for the pod was refused or has failed in this shortage. An older refusal says little about the next answer. */
function isRepeated(key: string, { state, observation }: Context): boolean {
  const failure = failureOf(key, state);
  const hasJustFailed = failure !== undefined && observation.atMs - failure.atMs < SAME_SHORTAGE_MS;
  return hasJustFailed || isRefused(key, state);
}

/** The taint that the node should have after the last eviction request; undefined once the taint's period has passed. */
export function makeRoomTaint(
  last: MakeRoomRequest | undefined,
  wallMs: number,
  periodMs: number,
): MakeRoomTaint | undefined {
  if (last === undefined) return undefined;
  // If the clock was set back, treat the request as made now, so that the taint does not last longer by that difference.
  const requestedAtMs = Math.min(last.requestedAtMs, wallMs);
  const untilMs = requestedAtMs + periodMs;
  return wallMs < untilMs ? { ...last, requestedAtMs, untilMs } : undefined;
}
