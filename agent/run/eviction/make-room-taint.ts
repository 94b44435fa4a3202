import { taintTiming } from '#agent/decide/eviction/protect/make-room-taint.ts';
import type { Context } from '#agent/decide/eviction/verdict/context.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { RequestMakeRoomTaint } from '#agent/ports.ts';
import type { StartedEviction } from './running.ts';

/**
 * Taints the node for an eviction that makes room for another pod. Returns either the taint's write, to await before the eviction
 * request, or a callback that sets the taint once the pod is deleted.
 */
export function startMakeRoomTaint(
  { order, evictor }: Pick<StartedEviction, 'order' | 'evictor'>,
  before: Context,
  requestMakeRoomTaint: RequestMakeRoomTaint,
): Pick<StartedEviction, 'taint' | 'onDeleted'> {
  if (evictor.name !== 'api') return {};
  const room = { pod: podName(order.pod), cause: podName(order.roomFor?.pod ?? order.pod) };
  switch (taintTiming(order, before)) {
    case 'before-request':
      return { taint: requestMakeRoomTaint(room) };
    case 'once-deleted':
      return { onDeleted: () => requestMakeRoomTaint(room) };
    case undefined:
      return {};
  }
}
