// What keeps every pod from being evicted. verdict.ts has their order.
import type { Hold } from '../../../model/hold.ts';
import { podName } from '../../pods/pod.ts';
import { HOUR_MS, MINUTE_MS, within } from '../pending/limits.ts';
import { isCovered } from '../pending/pending.ts';
import type { Context, Shortage } from './case.ts';

/** A request is in flight, or the backoff after a failed one has not expired. */
export function unanswered({ state: { outage }, observation }: Context): Hold | undefined {
  const isBackingOff = outage !== undefined && observation.atMs < outage.retryAtMs;
  const pod = observation.unanswered ?? (isBackingOff ? outage.pod : undefined);
  return pod === undefined ? undefined : { kind: 'unanswered', pod };
}

export function beingFreed(shortage: Omit<Shortage, 'ranking'>): Hold | undefined {
  const { threshold, observation, policy } = shortage;
  const { pending } = shortage.state;
  const reading = observation.readings.get(shortage.signal);
  if (threshold === undefined || reading === undefined) return undefined;
  if (!isCovered(threshold, { reading, pending, layout: observation.layout, accounting: policy.accounting }))
    return undefined;
  const areGone = pending.every(({ goneAtMs }) => goneAtMs !== undefined);
  return { kind: 'being-freed', pods: pending.map(podName), areGone };
}

export function stalePodList({ observation, policy: { maxPodListAgeMs } }: Context): Hold | undefined {
  const { podsAgeMs = 0, podsError: error } = observation;
  return podsAgeMs > maxPodListAgeMs
    ? { kind: 'stale-pod-list', maxAgeMs: maxPodListAgeMs, hasList: podsAgeMs < Infinity, error }
    : undefined;
}

export function staleTaints({ observation, policy: { maxPodListAgeMs } }: Context): Hold | undefined {
  const { taintsAgeMs = 0 } = observation;
  return taintsAgeMs > maxPodListAgeMs ? { kind: 'stale-taints', maxAgeMs: maxPodListAgeMs } : undefined;
}

export function stopFile({ observation: { stopFile: path } }: Context): Hold | undefined {
  return path === undefined ? undefined : { kind: 'stop-file', path };
}

/** The windows slide. */
export function rateLimit({ state, observation: { atMs }, policy: { limits } }: Context): Hold | undefined {
  if (within(state.recent, HOUR_MS, atMs).length >= limits.perHour)
    return { kind: 'rate-limit', limit: 'perHour', count: limits.perHour };
  if (within(state.recent, MINUTE_MS, atMs).length >= limits.perMinute)
    return { kind: 'rate-limit', limit: 'perMinute', count: limits.perMinute };
  return undefined;
}

export function noStatistics({ observation }: Context): Hold | undefined {
  return observation.usage === undefined ? { kind: 'no-statistics' } : undefined;
}
