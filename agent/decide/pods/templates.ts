// A template is the pod that a workload would create. It is named after the workload, which is also its controller.

import type { Pod } from '#agent/model/pod.ts';
import { CONTROLLER_LABELS, workloadContainer } from '../sizing/workload.ts';
import { podName } from './pod.ts';

/** The kinds that create their pods through another controller. */
const INTERMEDIATE_KINDS: ReadonlyMap<string | undefined, string> = new Map([
  ['Deployment', 'ReplicaSet'],
  ['CronJob', 'Job'],
]);

/** Whether the template's workload created the pod. Labels alone do not tell: a chart's test pod has them too. */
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
    [...template.labels].every(([key, value]) => labels.get(key) === value)
  );
}

/** `Deployment shop/web`, for messages. */
export function workloadLabel(template: Pod): string {
  return `${template.controllerKind ?? 'Pod'} ${podName(template)}`;
}

/** `web.deployment`, which tells a workload from other objects named `web`. */
export function qualifiedName({ name, controllerKind = 'Pod' }: Pod): string {
  return `${name}.${controllerKind.toLowerCase()}`;
}
