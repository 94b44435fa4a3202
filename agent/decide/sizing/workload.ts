import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerSize, WorkloadContainer } from '#agent/model/sizing.ts';
import { isCritical, isStaticOrMirror } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { memoryLimitBytes, memoryRequestBytes } from '../pods/resources.ts';
import { templateOf } from './template.ts';

/**
 * Matches a CronJob's Job, which is named after its start time in minutes since 1970. A date such as 20260301 is too small to
 * match.
 */
export const JOB_OF_CRONJOB: RegExp = /^(.+)-(?:2[5-9]|[3-9]\d)\d{6}$/;

/** The template hash in a ReplicaSet's name, for pods whose labels were left out. Argo names its ReplicaSets in the same way. */
const HASH = /-([b-df-hj-np-tv-xz2-9]{8,10})$/;

/** The maximum lengths in Kubernetes of an object's name, and (LABEL_LENGTH) of a namespace, container or kind. */
export const NAME_LENGTH = 253;
const LABEL_LENGTH = 63;
const PLAIN = /^[ !#-[\]-~]*$/;

/**
 * Shortens and sanitises a name, since the API server does not validate those in an ownerReference. A changed name is invalid, so
 * it never ends up in a suggested command.
 */
function bounded(name: string, length = NAME_LENGTH): string {
  if (name.length <= length && PLAIN.test(name)) return name;
  const kept = name.length > length ? `${name.slice(0, length - 1)}?` : name;
  // Unlike a slice, a joined string does not keep the whole name in memory.
  return Array.from(kept, (character) => (PLAIN.test(character) ? character : '?')).join('');
}

/** The API groups of Kubernetes' own controllers. Other groups can have kinds with the same names. */
const BUILT_IN_GROUPS: readonly string[] = ['', 'apps', 'batch'];
/**
 * Labels that controllers put on their pods. They identify a replica when the pod comes from a container runtime, which reports no
 * controller.
 */
export const CONTROLLER_LABELS: readonly string[] = [
  'controller-revision-hash',
  'job-name',
  'pod-template-hash',
  'rollouts-pod-template-hash',
];

/**
 * The workload that a container belongs to. A pod names only its direct controller, so a Deployment or CronJob is inferred from
 * that controller's name.
 */
export function workloadContainer(pod: Pod, container: string): WorkloadContainer {
  const { namespace, name, controllerKind, controllerName, labels } = pod;
  const named = (kind: string, workload: string): WorkloadContainer => ({
    namespace: bounded(namespace, LABEL_LENGTH),
    kind: bounded(kind, LABEL_LENGTH),
    workload: bounded(workload),
    container: bounded(container, LABEL_LENGTH),
  });
  const rolloutHash = labels.get('rollouts-pod-template-hash');
  const hash =
    rolloutHash ??
    labels.get('pod-template-hash') ??
    (controllerKind === 'ReplicaSet' ? HASH.exec(controllerName ?? '')?.[1] : undefined);
  // Without a controller, as for a pod from a container runtime, derive the ReplicaSet's name from the pod's.
  const replicaSet =
    controllerKind === 'ReplicaSet' ? controllerName : name.slice(0, Math.max(0, name.lastIndexOf('-')));
  if (hash !== undefined && replicaSet?.endsWith(`-${hash}`) === true)
    return named(rolloutHash === undefined ? 'Deployment' : 'Rollout', replicaSet.slice(0, -hash.length - 1));
  if (controllerKind === undefined || controllerName === undefined || controllerKind === 'Node')
    return named('Pod', name);
  const cronJob = controllerKind === 'Job' ? JOB_OF_CRONJOB.exec(controllerName)?.[1] : undefined;
  return cronJob === undefined ? named(controllerKind, controllerName) : named('CronJob', cronJob);
}

export function workloadKey({ namespace, kind, workload, container }: WorkloadContainer): string {
  return [namespace, kind, workload, container].join('\0');
}

/** Whether the workload runs only now and then, so that its watched time stays short. */
export function isJob({ kind }: WorkloadContainer): boolean {
  return kind === 'CronJob' || kind === 'Job';
}

function isFromHelm({ labels }: Pod): boolean {
  return (
    labels.has('helm.sh/chart') ||
    (labels.get('app.kubernetes.io/managed-by') ?? labels.get('heritage')) === 'Helm'
  );
}

export function sizeOf(pod: Pod, container: Container): ContainerSize {
  const hasClaim =
    container.claimed?.requests.has('memory') === true || container.claimed?.limits.has('memory') === true;
  const isShared = pod.podLevel?.requests.has('memory') === true;
  const startMs = Date.parse(pod.startTime ?? '');
  return {
    pod: bounded(pod.name),
    requestBytes: hasClaim || isShared ? undefined : memoryRequestBytes(container),
    limitBytes: hasClaim ? undefined : (memoryLimitBytes(container) ?? undefined),
    isGuaranteed: qosClassInForce(pod) === 'Guaranteed',
    isCritical: isCritical(pod) || undefined,
    ownerGroup: customOwnerGroup(pod),
    isOnlyReplica: !isReplica(pod) || undefined,
    podStartMs: startMs > 0 ? startMs : undefined,
    isInit: container.type === 'init' || container.type === 'sidecar' || undefined,
    template: templateOf(pod),
    isFromHelm: isFromHelm(pod) || undefined,
    run: jobRunOf(pod),
  };
}

function customOwnerGroup({ controllerApiVersion = '' }: Pod): string | undefined {
  const group = controllerApiVersion.slice(0, Math.max(0, controllerApiVersion.indexOf('/')));
  return BUILT_IN_GROUPS.includes(group) ? undefined : bounded(group, LABEL_LENGTH);
}

function isReplica(pod: Pod): boolean {
  return (
    pod.controllerKind !== undefined ||
    isStaticOrMirror(pod) ||
    CONTROLLER_LABELS.some((key) => pod.labels.has(key))
  );
}

function jobRunOf({ controllerKind, controllerName = '', controllerUid }: Pod): string | undefined {
  if (controllerKind !== 'Job') return undefined;
  return bounded(controllerUid ?? controllerName.slice(-LABEL_LENGTH), LABEL_LENGTH);
}
