// Tracks the evictions that count towards eviction.limits.

import type { RecentEviction } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import { HOUR_MS } from '#config/numbers/duration.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { type EvictionState, podKey } from '../state/state.ts';

/** Counts an eviction towards eviction.limits, and forgets earlier evictions that are too old to count towards any limit. */
export function evictionCounted(
  state: EvictionState,
  pod: Pod,
  { atMs, pods }: Pick<Observation, 'atMs' | 'pods'>,
  { limits }: EvictionPolicy,
): EvictionState {
  const kept = evictionsInWindow(state.recent, Math.max(HOUR_MS, limits.ownerWindowMs), atMs);
  const counted = { key: podKey(pod), atMs, isSuccessor: false };
  const owner = ownerOf(pod);
  if (owner === undefined) return { ...state, recent: [...kept, counted] };
  const earlier = evictionsInWindow(kept, limits.ownerWindowMs, atMs).filter((one) => one.owner === owner);
  const replicas = new Set(pods.filter((one) => ownerOf(one) === owner).map(podKey));
  return {
    ...state,
    recent: [...kept, { ...counted, owner, replicas, isSuccessor: isSuccessor(pod, earlier) }],
  };
}

/** Stops counting a request that did not evict the pod, so that an outage does not use up eviction.limits. */
export function withoutLatestEviction(
  recent: readonly RecentEviction[],
  pod: Pod,
): readonly RecentEviction[] {
  const index = recent.findLastIndex(({ key }) => key === podKey(pod));
  return index < 0 ? recent : recent.toSpliced(index, 1);
}

/** Whether the pod is a replacement: it came to the node after an `earlier` eviction of a pod with the same owner. */
export function isSuccessor(pod: Pod, earlier: readonly RecentEviction[]): boolean {
  return earlier.some((one) =>
    // `replicas` is lost when the agent restarts. Then assume that, if the evicted pod was a replacement, this one is too.
    one.replicas === undefined ? one.isSuccessor : !one.replicas.has(podKey(pod)),
  );
}

export function ownerOf({ namespace, controllerKind, controllerName }: Pod): string | undefined {
  return controllerKind === undefined || controllerName === undefined
    ? undefined
    : `${controllerKind} ${namespace}/${controllerName}`;
}

export function evictionsInWindow(
  recent: readonly RecentEviction[],
  windowMs: number,
  nowMs: number,
): readonly RecentEviction[] {
  return recent.filter(({ atMs }) => nowMs - atMs < windowMs);
}
