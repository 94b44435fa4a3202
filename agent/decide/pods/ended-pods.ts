// Finds the pods that end without an eviction by nodeqos. The agent's pod sources leave out finished pods, so it seldom learns why
// one has ended.

import type { PodEnd } from '#agent/model/agent-event.ts';
import type { EvictionDecision } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { isUnderWay } from '../eviction/state/record.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '../eviction/state/state.ts';
import type { Context } from '../eviction/verdict/context.ts';
import { kubeletShortages } from '../overview/kubelet-shortage.ts';
import { kubeletEviction } from './kubelet-eviction.ts';
import { isFinished } from './pod.ts';

/**
 * A pod that ends within this time after a shortage may have ended because of it. A pod that nodeqos has chosen gets longer, since
 * it is the kubelet's likely victim too, and the kubelet gives its victim time to terminate.
 */
const AFTERMATH_MS = { ofChosen: 60_000, ofOthers: 2000 } as const;

/** What the previous ticks have seen. */
export interface PodWatch {
  readonly pods: readonly Pod[];
  readonly state: EvictionState;
  /** The `podKey` of each running pod that a tick has chosen for eviction, in dry-run too. */
  readonly chosen: readonly string[];
  readonly isShort: boolean;
  /** The last time at which a threshold of nodeqos or of the kubelet may have been met. */
  readonly shortUntilMs: number | undefined;
}

export const INITIAL_POD_WATCH: PodWatch = {
  pods: [],
  state: INITIAL_EVICTION_STATE,
  chosen: [],
  isShort: false,
  shortUntilMs: undefined,
};

/** Takes the result of a tick, and returns the pods whose end it is the first to see. */
export function watchPodEnds(
  before: PodWatch,
  { state, observation, policy }: Context,
  { thresholds, evictions }: Pick<EvictionDecision, 'thresholds' | 'evictions'>,
): { readonly watch: PodWatch; readonly ends: readonly PodEnd[] } {
  const { atMs, readings, podsAgeMs, node } = observation;
  const isShort = thresholds.some(({ met }) => met === true) || kubeletShortages(readings, policy).length > 0;
  // Ticks can be seconds apart, so a shortage counts until the first tick that finds it over.
  const shortUntilMs = isShort || before.isShort ? atMs : before.shortUntilMs;
  const pods = podsAgeMs === Infinity ? before.pods : observation.pods;
  const ended = pods === before.pods ? [] : endedPods(before.pods, pods);
  const mayBeVictim = (pod: Pod): boolean => {
    const key = podKey(pod);
    if (pod.phase === 'Succeeded' || isEvicted(key, before.state) || isEvicted(key, state)) return false;
    const sinceMs = atMs - (shortUntilMs ?? -Infinity);
    return before.chosen.includes(key)
      ? sinceMs <= AFTERMATH_MS.ofChosen
      : sinceMs <= AFTERMATH_MS.ofOthers && !pod.terminating;
  };
  const hasKubelet = node?.hasKubelet === true;
  const chosen = [...new Set([...before.chosen, ...evictions.map(({ pod }) => podKey(pod))])].filter(
    (key) => !ended.some((pod) => podKey(pod) === key),
  );
  return {
    watch: { pods, state, chosen, isShort, shortUntilMs },
    ends: ended.flatMap((pod) => endByKubelet(pod) ?? (mayBeVictim(pod) ? { pod, hasKubelet } : [])),
  };
}

/** The pods that ran in the earlier list and do not in the later one, each with its last known status. */
function endedPods(before: readonly Pod[], now: readonly Pod[]): readonly Pod[] {
  const listed = new Map(now.map((pod) => [podKey(pod), pod]));
  return before.flatMap((pod) => {
    const later = listed.get(podKey(pod));
    return isFinished(pod) || (later !== undefined && !isFinished(later)) ? [] : (later ?? pod);
  });
}

/** Whether an eviction of the pod is under way or has taken effect, also in an earlier run. Its records then report the end. */
function isEvicted(key: string, { evictions, recent }: EvictionState): boolean {
  const record = evictions.get(key);
  return (
    isUnderWay(record) ||
    record?.pending !== undefined ||
    (record?.isConfirmed === true && record.stage !== 'refused') ||
    recent.some((one) => one.key === key)
  );
}

/** The end of a pod whose status says that the kubelet has evicted it; undefined for any other pod. */
export function endByKubelet(pod: Pod): PodEnd | undefined {
  const eviction = kubeletEviction(pod);
  if (eviction === undefined || eviction.kind === 'rejected') return undefined;
  return { pod, hasKubelet: true, evictedByKubelet: true, message: pod.disruption?.message };
}
