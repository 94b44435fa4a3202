// Simulates the admission plugin RuntimeClass, which adds an overhead, a node selector and tolerations to a new pod.

import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ObjectFields } from '#agent/observe/files/fields.ts';
import { readToleration } from '#agent/observe/pods/podspec.ts';
import { compareQuantities, ZERO } from '#config/numbers/quantity.ts';

export type RuntimeClass = Pick<SchedulingPod, 'overhead' | 'nodeSelector' | 'tolerations'>;

/** Throws InvalidFieldError. */
export function readRuntimeClass(object: ObjectFields): RuntimeClass {
  const scheduling = object.map('scheduling');
  return {
    overhead: object.map('overhead').quantities('podFixed'),
    nodeSelector: scheduling.texts('nodeSelector'),
    tolerations: scheduling.maps('tolerations').map(readToleration),
  };
}

/** The pod after admission. A pod that declares its own overhead does not need its class to be in the input. */
export function withRuntimeClass(
  pod: SchedulingPod,
  classes: ReadonlyMap<string, RuntimeClass>,
  declaresOverhead: boolean,
): SchedulingPod {
  const { runtimeClassName: name } = pod;
  if (name === undefined) return pod;
  const found = classes.get(name);
  if (found === undefined) {
    const detail = `the snapshot contains no RuntimeClass ${name} (add: kubectl get runtimeclasses -o json)`;
    return declaresOverhead ? pod : { ...pod, runtimeClassUnknown: detail };
  }
  const { overhead, nodeSelector, tolerations } = found;
  const conflict = [...nodeSelector].find(([key, value]) => (pod.nodeSelector.get(key) ?? value) !== value);
  const picksNodes = pod.controllerKind === 'DaemonSet' && nodeSelector.size + tolerations.length > 0;
  const differs = (amounts: RuntimeClass['overhead'], others: RuntimeClass['overhead']): boolean =>
    [...amounts].some(([key, amount]) => compareQuantities(amount, others.get(key) ?? ZERO) !== 0);
  const hasOtherOverhead =
    pod.overhead.size > 0 && (differs(pod.overhead, overhead) || differs(overhead, pod.overhead));
  return {
    ...pod,
    ...(hasOtherOverhead && {
      refusal: `pod ${podName(pod)}: the API would reject it, because its overhead is not that of RuntimeClass ${name}; remove its overhead`,
    }),
    overhead,
    nodeSelector: new Map([...pod.nodeSelector, ...nodeSelector]),
    tolerations: [...pod.tolerations, ...tolerations],
    ...(conflict && {
      refusal: `pod ${podName(pod)}: the API would reject it, because RuntimeClass ${name} selects ${conflict.join('=')}; remove ${conflict[0]} from its nodeSelector`,
    }),
    ...(picksNodes && {
      runtimeClassUnknown: `a DaemonSet picks its nodes before RuntimeClass ${name} adds a selector and tolerations to its pods, which is not modelled`,
    }),
  };
}
