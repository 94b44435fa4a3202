// Remembers the spared pods: those that the kubelet would have evicted first, and that were also further over their requests than
// the growing pod that was evicted instead.

import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { type EvictionState, podKey } from '../state/state.ts';

/** Evictions within this time belong to one shortage, as when several pods leak at once. */
const SAME_SHORTAGE_MS = 2 * MINUTE_MS;
const REMEMBERED_MS = 24 * HOUR_MS;

/** Records the pods that this eviction spared. A pod that is already recorded keeps its timestamp until that is a day old. */
export function withSpared(
  { sparedAtMs }: EvictionState,
  { spared = [] }: EvictionOrder,
  nowMs: number,
): EvictionState['sparedAtMs'] {
  return new Map([
    ...spared.map((pod) => [podKey(pod), nowMs] as const),
    ...[...sparedAtMs].filter(([, atMs]) => nowMs - atMs < REMEMBERED_MS),
  ]);
}

export function wasSparedEarlier({ sparedAtMs }: EvictionState, pod: Pod, nowMs: number): boolean {
  const ageMs = nowMs - (sparedAtMs.get(podKey(pod)) ?? nowMs);
  return ageMs > SAME_SHORTAGE_MS && ageMs < REMEMBERED_MS;
}
