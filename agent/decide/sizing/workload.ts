import type { Container, Pod } from '../../model/pod.ts';
import type { Size, WorkloadContainer } from '../../model/sizing.ts';
import { isCritical } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { memoryLimitBytes, memoryRequestBytes } from '../pods/resources.ts';

/** A CronJob names each Job after the minute of its start, counted from 1970. A date such as 20260301 is less. */
const JOB_OF_CRONJOB = /^(.+)-(?:2[5-9]|[3-9]\d)\d{6}$/;

/** For pods whose labels were left out. Argo names its ReplicaSets alike. */
const HASH = /-([b-df-hj-np-tv-xz2-9]{8,10})$/;

/** Pods name only their direct controller. The one above it follows from the way in which it names that. */
export function workloadContainer(pod: Pod, container: string): WorkloadContainer {
  const { namespace, name, controllerKind, controllerName, labels } = pod;
  const named = (kind: string, workload: string): WorkloadContainer => ({
    namespace,
    kind,
    workload,
    container,
  });
  const hash =
    labels.get('pod-template-hash') ??
    (controllerKind === 'ReplicaSet' && !labels.has('rollouts-pod-template-hash')
      ? HASH.exec(controllerName ?? '')?.[1]
      : undefined);
  // A container runtime reports labels and no controller.
  const replicaSet =
    controllerKind === 'ReplicaSet' ? controllerName : name.slice(0, Math.max(0, name.lastIndexOf('-')));
  if (hash !== undefined && replicaSet?.endsWith(`-${hash}`) === true)
    return named('Deployment', replicaSet.slice(0, -hash.length - 1));
  if (controllerKind === undefined || controllerName === undefined || controllerKind === 'Node')
    return named('Pod', name);
  const cronJob = controllerKind === 'Job' ? JOB_OF_CRONJOB.exec(controllerName)?.[1] : undefined;
  return cronJob === undefined ? named(controllerKind, controllerName) : named('CronJob', cronJob);
}

export function workloadKey({ namespace, kind, workload, container }: WorkloadContainer): string {
  return [namespace, kind, workload, container].join('\0');
}

/** Whether it runs now and then, so that the time in which it is watched stays short. */
export function isJob({ kind }: WorkloadContainer): boolean {
  return kind === 'CronJob' || kind === 'Job';
}

export function sizeOf(pod: Pod, container: Container): Size {
  const hasClaim =
    container.claimed?.requests.has('memory') === true || container.claimed?.limits.has('memory') === true;
  const isShared = pod.podLevel?.requests.has('memory') === true;
  return {
    pod: pod.name,
    requestBytes: hasClaim || isShared ? undefined : memoryRequestBytes(container),
    limitBytes: hasClaim ? undefined : (memoryLimitBytes(container) ?? undefined),
    isGuaranteed: qosClassInForce(pod) === 'Guaranteed',
    isCritical: isCritical(pod) || undefined,
  };
}
