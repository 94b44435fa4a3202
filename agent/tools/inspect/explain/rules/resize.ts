import { pendingResizeOf } from '#agent/decide/pods/pending-resize.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Section } from './explain.ts';

/**
 * The section on a pending resize. `listed` are the pods as their source lists them. Unlike `pod`, they have the resources that
 * the resize asks for.
 */
export function resizeSections(pod: Pod, listed: readonly Pod[] = []): readonly Section[] {
  const asListed = listed.find(
    ({ namespace, name, uid }) => namespace === pod.namespace && name === pod.name && uid === pod.uid,
  );
  const resize = pendingResizeOf(asListed ?? pod);
  if (resize === undefined) return [];
  const state =
    resize.reason === 'Deferred'
      ? `The pod keeps running, but ${resize.description} is deferred until the node has room.`
      : `The pod keeps running, but ${resize.description} is infeasible on this node.`;
  return [
    {
      heading: 'Pending resize',
      sentences: [state, 'The requests and limits below are the ones that the pod has now.'],
    },
  ];
}
