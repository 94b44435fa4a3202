// Keeps the room that an eviction makes free. The scheduler would put most replacements back on the same node, and since nodeqos
// acts before the kubelet does, the kubelet's own taint never comes.

import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { RoomRequest, RoomTaint } from '#agent/model/room.ts';
import { failureOf } from '../state/record.ts';
import { type EvictionState, podKey } from '../state/state.ts';
import { isRefused, roomVictim } from './room.ts';

/** How long an eviction waits for its taint. With a second, memory can run out while a taint hangs. */
export const TAINT_WAIT_MS = 250;

/** When the taint is set or prolonged: `before` the request, which then waits for it, `alongside` it, or `once-accepted`. */
export type TaintTiming = 'before' | 'alongside' | 'once-accepted';

/**
 * When a request to the API server taints the node, by the state before its eviction has started. A cause's own eviction never
 * does: a workload whose replacements leak too would close one node after another.
 */
export function taintTiming(order: EvictionOrder, state: EvictionState): TaintTiming | undefined {
  if (order.roomFor === undefined || order.pod.terminating) return undefined;
  // A budget that keeps refusing must not keep the node closed.
  if (isRepeated(podKey(order.pod), state)) return 'once-accepted';
  const isFirstOfShortage = state.rooms.every(({ victims }) => victims.length === 0);
  return isFirstOfShortage ? 'before' : 'alongside';
}

/** Whether the pod was refused in this shortage. An older refusal says little, and the taint would come too late. */
function isRepeated(key: string, state: EvictionState): boolean {
  return (
    isRefused(key, state) || (roomVictim(key, state) !== undefined && failureOf(key, state) !== undefined)
  );
}

/** The taint that the last request for room calls for; undefined once the period has passed. */
export function roomTaint(
  last: RoomRequest | undefined,
  wallMs: number,
  periodMs: number,
): RoomTaint | undefined {
  if (last === undefined) return undefined;
  // A clock that was set back must not prolong the taint by as much.
  const requestedAtMs = Math.min(last.requestedAtMs, wallMs);
  const untilMs = requestedAtMs + periodMs;
  return wallMs < untilMs ? { ...last, requestedAtMs, untilMs } : undefined;
}
