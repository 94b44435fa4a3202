import type { Container, Pod } from '#agent/model/pod.ts';
import { type ContainerExit, INIT_OOM_KILLED } from '#agent/model/pod-status.ts';
import { compareBytewise } from '#cgroup/byte-order.ts';

/** `namespace/name`, as used in messages. */
export function podName(pod: Pick<Pod, 'namespace' | 'name'>): string {
  return `${pod.namespace}/${pod.name}`;
}

/** `namespace/name` of the pod that a cgroup belongs to. */
export function ownerName(owner: { readonly namespace: string | null; readonly pod: string | null }): string {
  return podName({ namespace: owner.namespace ?? '', name: owner.pod ?? '' });
}

/** The lowest priority of a critical pod (kubelet: SystemCriticalPriority). */
const SYSTEM_CRITICAL_PRIORITY = 2_000_000_000;

/** Whether it is a static pod (read by the kubelet from a file or URL) or the API's mirror of one. */
export function isStaticOrMirror(pod: Pod): boolean {
  return pod.isStatic || pod.isMirror;
}

/**
 * Whether the kubelet counts the pod as critical: it is a static or mirror pod, or its priority is at least 2000000000 (kubelet:
 * IsCriticalPod). A pod that names a system class has already got that priority from `withDefaults`.
 */
export function isCritical(pod: Pod): boolean {
  return isStaticOrMirror(pod) || (pod.priority !== undefined && isCriticalPriority(pod.priority));
}

/** Whether a priority is in the system-critical range. */
export function isCriticalPriority(priority: number): boolean {
  return priority >= SYSTEM_CRITICAL_PRIORITY;
}

/** Whether the pod is in a terminal phase and holds no node resources. */
export function isFinished(pod: Pod): boolean {
  return pod.phase === 'Succeeded' || pod.phase === 'Failed';
}

/** Orders pods by namespace, name and UID. */
export function comparePods(a: Pod, b: Pod): number {
  return (
    compareBytewise(a.namespace, b.namespace) ||
    compareBytewise(a.name, b.name) ||
    compareBytewise(a.uid ?? '', b.uid ?? '')
  );
}

/** Whether two lists contain the same objects, in the same order. */
export function areSamePods(a: readonly Pod[], b: readonly Pod[]): boolean {
  return a.length === b.length && a.every((pod, index) => pod === b[index]);
}

/** The container's latest OOM-killed run among the two that its status reports. */
export function oomExit({ past }: Container): ContainerExit | undefined {
  return [past?.exit, past?.exitBefore].find(
    (one) => one?.reason === 'OOMKilled' || one?.message === INIT_OOM_KILLED,
  );
}

export function wasOomKilled(container: Container): boolean {
  return oomExit(container) !== undefined;
}

/**
 * Whether the pod has a memory-backed volume. Its memory stays in use after the containers have exited, until the kubelet unmounts
 * it.
 */
export function hasMemoryVolume({ volumes }: Pod): boolean {
  return volumes.some(({ memoryBacked }) => memoryBacked);
}

/** Whether this is a pod of one of the agent's DaemonSets. The chart names that of a pool `nodeqos-POOL`. */
export function isAgentPod({ labels, controllerKind }: Pod): boolean {
  return controllerKind === 'DaemonSet' && /^nodeqos(?:-|$)/.test(labels.get('app.kubernetes.io/name') ?? '');
}
