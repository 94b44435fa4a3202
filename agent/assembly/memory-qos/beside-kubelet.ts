import { kubeletValues, type WritingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import type { Desired } from '#agent/run/memory-qos/reconciler.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';

/** Leaves a writing kubelet its sums, and adds its values of the pods for the journal. */
export function besideKubelet(
  desired: Desired,
  kubelet: WritingKubelet | undefined,
  pods: readonly QosPod[],
  inputs: QosInputs,
): Desired {
  if (kubelet === undefined) return desired;
  const { policy, sums, warnings } = kubelet;
  const isOurs = ({ pod, cgroup, file }: DesiredValue): boolean =>
    pod !== null || !sums.has(targetKey({ cgroup: cgroup ?? '', file }));
  return {
    ...desired,
    values: desired.values.filter(isOurs),
    followUsage: (atMs, left) => desired.followUsage?.(atMs, left)?.filter(isOurs),
    warnings: [...warnings, ...(desired.warnings ?? [])],
    ofKubelet: new Map(pods.flatMap((pod) => kubeletValues(pod, { ...inputs, policy }))),
    resizing: new Set(
      pods
        .filter(({ isResizing }) => isResizing === true)
        .flatMap((pod) => [pod, ...pod.containers].map(({ cgroup }) => cgroup)),
    ),
  };
}
