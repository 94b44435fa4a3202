import { isStopped, type Pod } from '#agent/model/pod.ts';
import type { QosPod } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { childCgroups, type PlacementTree } from '#cgroup/tree/placement.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import { ownerName, podName } from '../pods/pod.ts';

/**
 * Warns of a pod whose containers have cgroups but no container IDs to match them with, as in a plain manifest. A starting pod
 * gets no warning, since its IDs are about to appear.
 */
export function skippedContainerWarnings(
  pod: Pod,
  { cgroup }: QosPod,
  tree: PlacementTree,
): readonly Warning[] {
  const unknown = pod.containers.filter(
    (one) => one.type === 'regular' && one.containerId === undefined && !isStopped(one),
  );
  const isStarting =
    pod.phase === 'Pending' ||
    (pod.phase !== undefined && pod.containers.some(({ containerId }) => containerId !== undefined));
  if (unknown.length === 0 || isStarting || cgroup === null || childCgroups(tree, cgroup).length === 0)
    return [];
  const message = `pod ${podName(pod)}: its status gives no ID of ${unknown.map(({ name }) => name).join(', ')}`;
  return [podWarning('container-skipped', podName(pod), message)];
}

/** Returns a test of whether a plan entry is for a container that is not running. */
export function stoppedContainerTest(
  pods: readonly Pod[],
): (entry: Pick<PlanEntry, 'namespace' | 'pod' | 'container'>) => boolean {
  const stopped = new Set(
    pods.flatMap((pod) => pod.containers.filter(isStopped).map(({ name }) => `${podName(pod)}/${name}`)),
  );
  return (entry) => entry.container !== null && stopped.has(`${ownerName(entry)}/${entry.container}`);
}
