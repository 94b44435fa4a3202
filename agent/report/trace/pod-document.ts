import { stringify } from 'lossless-json';
import type {
  Container,
  ContainerId,
  HostPort,
  Pod,
  PodVolume,
  ResourceRequirements,
  Resources,
  StatusRequests,
} from '#agent/model/pod.ts';
import { isStopped } from '#agent/model/pod.ts';
import { formatQuantity } from '#config/numbers/quantity.ts';
import { defined } from '#config/text/defined.ts';
import type { PlainRecord, PlainValue } from '#config/text/plain-value.ts';

/** Prints pods in their order as a v1 PodList in JSON. If any belongs to a group, it prints a List of the pods and their PodGroups. */
export function podListText(pods: readonly Pod[]): string {
  const groups = groupDocuments(pods);
  const kind = groups.length === 0 ? 'PodList' : 'List';
  const items = [...pods.map(podDocument), ...groups];
  return `${stringify({ apiVersion: 'v1', kind, items }, undefined, 2) ?? ''}\n`;
}

/**
 * One document for each of the pods' groups. A PodGroup's root is included if it is a different group; intermediate groups are not.
 */
export function groupDocuments(pods: readonly Pod[]): readonly PlainRecord[] {
  const documents = new Map<string, PlainRecord>();
  for (const { group } of pods) {
    if (group === undefined) continue;
    const { name, root, priority, missingClass } = group;
    const ofRoot: PlainRecord =
      missingClass === undefined ? { priority } : { priorityClassName: missingClass };
    const isAlone = name === root;
    documents.set(
      `PodGroup ${name}`,
      groupDocument('PodGroup', name, isAlone ? ofRoot : { parentCompositePodGroupName: nameOf(root) }),
    );
    if (!isAlone)
      documents.set(`CompositePodGroup ${root}`, groupDocument('CompositePodGroup', root, ofRoot));
  }
  return [...documents.values()];
}

function groupDocument(kind: string, name: string, spec: PlainRecord): PlainRecord {
  const apiVersion = kind === 'PodGroup' ? 'scheduling.k8s.io/v1beta1' : 'scheduling.k8s.io/v1alpha3';
  return {
    apiVersion,
    kind,
    metadata: { namespace: name.slice(0, name.indexOf('/')), name: nameOf(name) },
    spec,
  };
}

/** The name part of `namespace/name`. */
function nameOf(name: string): string {
  return name.slice(name.indexOf('/') + 1);
}

/**
 * A v1 Pod that parses back to the same pod. It is built only from nodeqos' own model, so that no environment, argument,
 * command, image, volume source or foreign annotation can leak.
 */
export function podDocument(pod: Pod): PlainRecord {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    // These flags go in a field of their own, which the API would drop. A pod's owner could set an annotation, and so exempt the
    // pod from eviction.
    ...defined({
      nodeqos: unlessEmpty(
        defined({
          mayBeCritical: pod.mayBeCritical,
          hasUnknownRequests: pod.hasUnknownRequests,
          hasPartialRequest: pod.hasPartialRequest,
          hasUnknownSwapLimits: pod.hasUnknownSwapLimits,
          hasUnrankedClaims: pod.hasUnrankedClaims,
        }),
      ),
    }),
    metadata: defined({
      name: pod.name,
      namespace: pod.namespace,
      uid: pod.uid,
      generation: pod.isSpecChanged === true ? 2 : undefined,
      // The model does not keep the deletion time, and nothing depends on it.
      deletionTimestamp: pod.terminating ? '1970-01-01T00:00:00Z' : undefined,
      labels: unlessEmpty(Object.fromEntries(pod.labels)),
      annotations: unlessEmpty(annotations(pod)),
      managedFields: pod.templateContainers && [templateFields(pod, pod.templateContainers)],
      ownerReferences:
        pod.controllerKind === undefined
          ? undefined
          : [
              defined({
                apiVersion: pod.controllerApiVersion,
                kind: pod.controllerKind,
                name: pod.controllerName,
                uid: pod.controllerUid,
                controller: true,
              }),
            ],
    }),
    spec: defined({
      nodeName: pod.nodeName,
      priority: pod.priority,
      priorityClassName: pod.priorityClassName,
      runtimeClassName: pod.runtimeClassName,
      schedulingGroup: pod.podGroupName === undefined ? undefined : { podGroupName: pod.podGroupName },
      terminationGracePeriodSeconds: pod.terminationGracePeriodSeconds,
      hostNetwork: pod.hostNetwork ? true : undefined,
      resources: podResources(pod),
      overhead: unlessEmpty(resources(pod.overhead)),
      tolerations: unlessEmpty(pod.tolerations.map((toleration) => defined({ ...toleration }))),
      volumes: unlessEmpty(pod.volumes.map(volume)),
      initContainers: unlessEmpty(ofTypes(pod, 'init', 'sidecar').map(containerSpec)),
      containers: ofTypes(pod, 'regular').map((container, index) => ({
        ...containerSpec(container),
        // The model does not keep which container has a host port, and nothing depends on it.
        ...(index > 0 || pod.hostPorts === undefined ? {} : { ports: pod.hostPorts.map(portOf) }),
      })),
      ephemeralContainers: unlessEmpty(ofTypes(pod, 'ephemeral').map(containerSpec)),
    }),
    status: defined({
      phase: pod.phase,
      ...(pod.phase === 'Failed' && { reason: pod.disruption?.reason, message: pod.disruption?.message }),
      qosClass: pod.isBestEffortByPodLevel === true ? 'BestEffort' : pod.reportedQosClass,
      startTime: pod.startTime,
      ...statusRequests(pod),
      extraNodeAllocatableResources: unlessEmpty(claimedEntries(pod)),
      conditions: conditions(pod),
      initContainerStatuses: unlessEmpty(statuses(ofTypes(pod, 'init', 'sidecar'))),
      containerStatuses: unlessEmpty(statuses(ofTypes(pod, 'regular'))),
      ephemeralContainerStatuses: unlessEmpty(statuses(ofTypes(pod, 'ephemeral'))),
    }),
  };
}

/**
 * nodeqos' own annotations, and the kubelet's three that say where a pod comes from. The UID in a mirror pod's cgroup name is found
 * only in an annotation.
 */
function annotations(pod: Pod): PlainRecord {
  const hash = pod.cgroupUid === undefined || pod.cgroupUid === pod.uid ? undefined : pod.cgroupUid;
  return defined({
    'kubernetes.io/config.source': pod.isStatic ? 'file' : undefined,
    'kubernetes.io/config.mirror': pod.isMirror ? (hash ?? pod.uid ?? '') : undefined,
    'kubernetes.io/config.hash': hash,
    ...Object.fromEntries(pod.annotations ?? []),
  });
}

/** An entry of managedFields that owns only the names of these containers. */
function templateFields(pod: Pod, names: readonly string[]): PlainRecord {
  const owned = (...types: readonly Container['type'][]): PlainRecord =>
    Object.fromEntries(
      ofTypes(pod, ...types)
        .filter(({ name }) => names.includes(name))
        .map(({ name }) => [`k:${JSON.stringify({ name })}`, { 'f:name': {} }]),
    );
  return {
    fieldsV1: {
      'f:spec': { 'f:initContainers': owned('init', 'sidecar'), 'f:containers': owned('regular') },
    },
  };
}

function podResources({ podLevel, swapAndPidLimits }: Pod): PlainRecord | undefined {
  if (swapAndPidLimits === undefined) return podLevel && requirements(podLevel);
  return requirements({
    requests: podLevel?.requests ?? new Map(),
    limits: new Map([...(podLevel?.limits ?? []), ...swapAndPidLimits]),
  });
}

function portOf({ protocol, hostIp, port }: HostPort): PlainRecord {
  return { containerPort: port, hostPort: port, hostIP: hostIp, protocol };
}

function ofTypes(pod: Pod, ...types: readonly Container['type'][]): readonly Container[] {
  return pod.containers.filter((container) => types.includes(container.type));
}

function containerSpec(container: Container): PlainRecord {
  return defined({
    name: container.name,
    restartPolicy: container.type === 'sidecar' ? 'Always' : undefined,
    resources: unlessEmpty(requirements(container)),
  });
}

function claimedEntries(pod: Pod): readonly PlainRecord[] {
  return [{ name: undefined, claimed: pod.claimed }, ...pod.containers].flatMap(({ name, claimed }) =>
    claimed === undefined ? [] : [defined({ containerName: name, ...requirements(claimed) })],
  );
}

function conditions(pod: Pod): readonly PlainValue[] | undefined {
  const { reason, message, time } = pod.disruption ?? {};
  const disruption = { type: 'DisruptionTarget', status: 'True', reason, message, lastTransitionTime: time };
  return unlessEmpty<readonly PlainValue[]>([
    ...(reason === undefined ? [] : [defined(disruption)]),
    ...(pod.isResizeInfeasible === true ? [{ type: 'PodResizePending', reason: 'Infeasible' }] : []),
    ...(pod.isResizeDeferred === true ? [{ type: 'PodResizePending', reason: 'Deferred' }] : []),
    ...(pod.isResizeInProgress === true ? [{ type: 'PodResizeInProgress' }] : []),
  ]);
}

/** The resources that the kubelet has allocated, and those that the runtime has applied. */
function statusRequests({ allocatedRequests, actualRequests, actualLimits }: StatusRequests): PlainRecord {
  return defined({
    allocatedResources: allocatedRequests === undefined ? undefined : resources(allocatedRequests),
    resources: unlessEmpty(
      requirements({ requests: actualRequests ?? new Map(), limits: actualLimits ?? new Map() }),
    ),
  });
}

/** The containers' statuses. A container without an ID, a state or allocated resources needs none. */
function statuses(containers: readonly Container[]): readonly PlainValue[] {
  return containers
    .filter(
      (container) =>
        container.containerId !== undefined ||
        isStopped(container) ||
        container.past !== undefined ||
        container.allocatedRequests !== undefined ||
        container.actualRequests !== undefined ||
        container.actualLimits !== undefined,
    )
    .map((container) =>
      defined({
        ...statusRequests(container),
        name: container.name,
        containerID: container.containerId === undefined ? undefined : containerUri(container.containerId),
        ...states(container),
      }),
    );
}

function states({ terminated, isWaiting, past }: Container): PlainRecord {
  const { restarts, exit = { exitCode: 0 }, exitBefore, isBackingOff } = past ?? {};
  const waiting = isWaiting && {
    waiting: defined({ reason: isBackingOff === true ? 'CrashLoopBackOff' : undefined }),
  };
  return defined({
    state: terminated ? { terminated: defined({ ...exit }) } : waiting,
    lastState: exitBefore && { terminated: defined({ ...exitBefore }) },
    restartCount: restarts,
  });
}

function containerUri({ runtime, id }: ContainerId): string {
  return `${runtime}://${id}`;
}

function volume({ name, kind, memoryBacked, sizeLimit }: PodVolume): PlainRecord {
  if (kind === 'other') {
    return { name };
  }
  const source =
    kind === 'emptyDir'
      ? defined({
          medium: memoryBacked ? 'Memory' : undefined,
          sizeLimit: sizeLimit === undefined ? undefined : formatQuantity(sizeLimit),
        })
      : {};
  return { name, [kind]: source };
}

function requirements({ requests, limits }: ResourceRequirements): PlainRecord {
  return defined({
    requests: unlessEmpty(resources(requests)),
    limits: unlessEmpty(resources(limits)),
  });
}

function resources(amounts: Resources): PlainRecord {
  return Object.fromEntries([...amounts].map(([name, quantity]) => [name, formatQuantity(quantity)]));
}

function unlessEmpty<T extends PlainRecord | readonly PlainValue[]>(value: T): T | undefined {
  return (Array.isArray(value) ? value.length : Object.keys(value).length) === 0 ? undefined : value;
}
