// Reports pods that end without an eviction by nodeqos. The agent's pod sources leave out finished pods, so it seldom learns why
// one has ended.

import type { PageDecision } from '#agent/model/page.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podKey } from '../eviction/state/state.ts';
import { kubeletEviction } from './kubelet-eviction.ts';
import { isFinished, podName } from './pod.ts';

/** The pods that ran in the earlier list and do not in the later one, each with its last known status. */
export function endedPods(before: readonly Pod[], now: readonly Pod[]): readonly Pod[] {
  const listed = new Map(now.map((pod) => [podKey(pod), pod]));
  return before.flatMap((pod) => {
    const later = listed.get(podKey(pod));
    return isFinished(pod) || (later !== undefined && !isFinished(later)) ? [] : (later ?? pod);
  });
}

/** The web page's entry for a pod whose status says that the kubelet has evicted it; undefined for any other pod. */
export function kubeletEvictionEntry(pod: Pod, atMs: number | undefined): PageDecision | undefined {
  const eviction = kubeletEviction(pod);
  if (eviction === undefined || eviction.kind === 'rejected') return undefined;
  const why = pod.disruption?.message === undefined ? '' : `: ${pod.disruption.message}`;
  return { atMs, text: `${podName(pod)} was evicted by the kubelet${why}`, isEndedPod: true };
}

/** The web page's entry for a pod that has ended during a shortage for an unknown reason. */
export function endedInShortageEntry(pod: Pod, atMs: number, hasKubelet: boolean): PageDecision {
  const name = podName(pod);
  const next = hasKubelet ? `; nodeqos explain ${name} says whether the kubelet evicted it` : '';
  return {
    atMs,
    text: `${name} has ended during a shortage, and not through nodeqos${next}`,
    isEndedPod: true,
  };
}
