// A template is the pod that a workload would create. It is named after the workload, which is also its controller.

import type { Pod } from '#agent/model/pod.ts';
import { CONTROLLER_LABELS, workloadContainer } from '../sizing/workload.ts';
import { podName } from './pod.ts';

/** The kinds that create their pods through another controller. */
const INTERMEDIATE_KINDS: ReadonlyMap<string | undefined, string> = new Map([
  ['Deployment', 'ReplicaSet'],
  ['CronJob', 'Job'],
]);

/** The label that each kind of workload uses to tell the pods of one template from those of another. A Job uses its UID. */
export const REVISION_LABELS: ReadonlyMap<string | undefined, string> = new Map([
  ['Deployment', 'pod-template-hash'],
  ['StatefulSet', 'controller-revision-hash'],
  ['DaemonSet', 'controller-revision-hash'],
  ['Job', 'batch.kubernetes.io/controller-uid'],
  ['CronJob', 'batch.kubernetes.io/controller-uid'],
]);

/** The labels that a controller adds, whose values differ from pod to pod. */
const ADDED_LABEL = /(?:^|\/)(?:[a-z-]+-hash|controller-uid|job-name|pod-name|[a-z-]+-index)$/;

/** Whether the template's workload created the pod. Labels alone are not enough, since a Helm chart's test pod has them too. */
export function isReplicaOf(pod: Pod, template: Pod): boolean {
  const { namespace, controllerKind: kind, controllerName: name = '' } = template;
  if (pod.namespace !== namespace) return false;
  if (pod.controllerKind === kind) return pod.controllerName === name;
  const derivedName = pod.controllerName ?? pod.name;
  if (!derivedName.startsWith(`${name}-`)) return false;
  const hasOneSuffix = derivedName.lastIndexOf('-') === name.length;
  if (pod.controllerKind !== undefined)
    return hasOneSuffix && pod.controllerKind === INTERMEDIATE_KINDS.get(kind);
  // An export may have dropped the owner references, but it keeps the labels that controllers add.
  const owner = workloadContainer(pod, '');
  if (owner.kind !== 'Pod') return owner.kind === kind && owner.workload === name;
  return kind !== 'Deployment' && hasOneSuffix && hasReplicaLabels(pod, template);
}

function hasReplicaLabels({ labels }: Pod, template: Pod): boolean {
  return (
    CONTROLLER_LABELS.some((key) => labels.has(key)) &&
    [...template.labels].every(([key, value]) => ADDED_LABEL.test(key) || labels.get(key) === value)
  );
}

/** `Deployment shop/web`, for messages. */
export function workloadLabel(template: Pod): string {
  return `${template.controllerKind ?? 'Pod'} ${podName(template)}`;
}

/** A name such as `web.deployment`, which tells a workload from other objects named `web`. */
export function qualifiedName({ name, controllerKind = 'Pod' }: Pod): string {
  return `${name}.${controllerKind.toLowerCase()}`;
}
