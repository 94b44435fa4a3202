import type { OverviewPod } from '#agent/model/overview.ts';
import { byId } from './dom.ts';

const input = byId('filter', HTMLInputElement);

export function onFilterChange(render: () => void): void {
  input.addEventListener('input', render);
}

/** The pods that match the page's filter, each with its matching containers. The filter is looked for in `namespace/pod/container`. */
export function filtered(pods: readonly OverviewPod[]): readonly OverviewPod[] {
  const wanted = input.value.trim().toLowerCase();
  const matches = (...names: readonly string[]): boolean => names.join('/').toLowerCase().includes(wanted);
  return pods.flatMap((pod) => {
    if (matches(pod.namespace, pod.name)) return pod;
    const containers = (pod.containers ?? []).filter(({ name }) => matches(pod.namespace, pod.name, name));
    return containers.length === 0 ? [] : { ...pod, containers };
  });
}
