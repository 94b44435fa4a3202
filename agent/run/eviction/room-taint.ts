import { taintTiming } from '#agent/decide/eviction/protect/room-taint.ts';
import type { EvictionState } from '#agent/decide/eviction/state/state.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { KeepRoomFree } from '#agent/ports.ts';
import type { StartedEviction } from './running.ts';

/** Taints the node for an eviction that makes room. Returns what is left to do around its request. */
export function startRoomTaint(
  { order, evictor }: Pick<StartedEviction, 'order' | 'evictor'>,
  before: EvictionState,
  keepRoomFree: KeepRoomFree,
): Pick<StartedEviction, 'tainted' | 'onAccepted'> {
  if (evictor.name !== 'api' || order.roomFor === undefined) return {};
  const room = { pod: podName(order.pod), cause: podName(order.roomFor.pod) };
  switch (taintTiming(order, before)) {
    case 'before':
      return { tainted: keepRoomFree(room) };
    case 'alongside':
      void keepRoomFree(room);
      return {};
    case 'once-accepted':
      return { onAccepted: () => void keepRoomFree(room) };
    case undefined:
      return {};
  }
}
