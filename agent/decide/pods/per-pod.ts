import type { Pod } from '#agent/model/pod.ts';

/**
 * Memoizes a pure function for as long as each pod lives. A watched list keeps the objects of its unchanged pods, so an update
 * computes only what changed.
 */
export function oncePerPod<T extends object | string | bigint | boolean>(
  compute: (pod: Pod) => T,
): (pod: Pod) => T {
  const results = new WeakMap<Pod, T>();
  return (pod) => {
    const known = results.get(pod);
    if (known !== undefined) return known;
    const result = compute(pod);
    results.set(pod, result);
    return result;
  };
}
