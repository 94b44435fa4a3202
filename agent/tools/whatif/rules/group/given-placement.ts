import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';

/** A placement given by the user: node names by the pod's namespace/name. */
export type GivenPlacement = ReadonlyMap<string, string>;

/** Parses `POD=NODE,POD=NODE…`. POD is NAME or NAMESPACE/NAME and may appear only once. */
export function parsePlacement(text: string): Parsed<ReadonlyMap<string, string>> {
  const nodeByPod = new Map<string, string>();
  for (const part of text.split(',')) {
    const [pod = '', node = '', ...more] = part.split('=');
    if (pod === '' || node === '' || more.length > 0) {
      return refused(`${JSON.stringify(part)} is not a placement; write POD=NODE,POD=NODE`);
    }
    if (nodeByPod.has(pod)) return refused(`pod ${pod} is listed twice; give each pod one node`);
    nodeByPod.set(pod, node);
  }
  return parsed(nodeByPod);
}

/** Keys the placement by namespace/name. Rejects pods that are not pending members, and nodes missing from the snapshot. */
export function checkPlacement(
  placement: ReadonlyMap<string, string>,
  namespace: string,
  pending: readonly SchedulingPod[],
  { nodes }: ClusterSnapshot,
): Parsed<GivenPlacement> {
  const members = new Set(pending.map(podName));
  const nodeNames = new Set(nodes.map(({ name }) => name));
  const given = new Map<string, string>();
  for (const [name, node] of placement) {
    const label = name.includes('/') ? name : podName({ namespace, name });
    if (!members.has(label)) {
      return refused(`the placement names pod ${label}, which is not a pending member`);
    }
    if (!nodeNames.has(node)) {
      return refused(`the placement puts ${label} on node ${node}, which is not in the snapshot`);
    }
    if (given.has(label)) return refused(`the placement names pod ${label} twice; give each pod one node`);
    given.set(label, node);
  }
  return parsed(given);
}
