// Remembers the spared pods: those that the kubelet would have evicted first, and that were also further over their requests than
// the growing pod that was evicted instead.

import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { HOUR_MS } from '#config/numbers/duration.ts';
import { type EvictionState, podKey } from '../state/state.ts';
import { SAME_SHORTAGE_MS } from './make-room.ts';

const REMEMBERED_MS = 24 * HOUR_MS;

/**
 * Records the pods that an eviction has spared, once it has succeeded or dry-run or a replay assumes so. Dry-run and a replay
 * leave the victim running and choose it again, which counts as the same eviction.
 */
export function withSpared(
  state: EvictionState,
  order: EvictionOrder,
  atMs: number,
  isDryRun = false,
): EvictionState {
  const victim = podKey(order.pod);
  const spared = new Set(order.spared?.map(podKey));
  const wasSpared = order.roomFor?.reason === 'spared-before';
  if (spared.size === 0 && !wasSpared) return state;
  const others = state.sparings.filter((one) => one.victim !== victim && atMs - one.atMs < REMEMBERED_MS);
  return { ...state, sparings: [...others, { atMs, victim, spared, wasSpared, isDryRun }] };
}

/**
 * Forgets the evictions that were only dry runs. They spared no pod, so they must not get one evicted once real evictions are
 * turned on.
 */
export function withoutDryRuns(state: EvictionState): EvictionState {
  const sparings = state.sparings.filter(({ isDryRun }) => !isDryRun);
  return sparings.length === state.sparings.length ? state : { ...state, sparings };
}

/** Whether a pod was spared in an earlier shortage within a day, and no other previously spared pod has been evicted in this one. */
export function wasSparedEarlier({ sparings }: EvictionState, pod: Pod, nowMs: number): boolean {
  const key = podKey(pod);
  const present = sparings.filter(({ atMs }) => nowMs - atMs <= SAME_SHORTAGE_MS);
  const earlier = sparings.filter((one) => !present.includes(one) && nowMs - one.atMs < REMEMBERED_MS);
  return (
    earlier.some(({ spared }) => spared.has(key)) &&
    !present.some(({ wasSpared, victim }) => wasSpared && victim !== key)
  );
}
