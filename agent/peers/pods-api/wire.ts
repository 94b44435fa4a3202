import { type Messages, many, mapOf, one, serviceDescriptor } from '../grpc/descriptor.ts';

/**
 * The fields of a v1 Pod that observe/pods/podspec.ts reads, under their names in JSON. Field numbers are those of k8s.io/api,
 * core/v1/generated.proto, and of k8s.io/apimachinery. In JSON, the fields of an `inline` message belong directly to its parent.
 */
export const POD_MESSAGES: Messages = {
  Pod: { metadata: one('ObjectMeta', 1), spec: one('PodSpec', 2), status: one('PodStatus', 3) },
  ObjectMeta: {
    name: one('string', 1),
    namespace: one('string', 3),
    uid: one('string', 5),
    generation: one('int64', 7),
    deletionTimestamp: one('Time', 9),
    labels: mapOf('string', 11),
    annotations: mapOf('string', 12),
    ownerReferences: many('OwnerReference', 13),
  },
  OwnerReference: {
    kind: one('string', 1),
    name: one('string', 3),
    uid: one('string', 4),
    apiVersion: one('string', 5),
    controller: one('bool', 6),
  },

  PodSpec: {
    volumes: many('Volume', 1),
    containers: many('Container', 2),
    terminationGracePeriodSeconds: one('int64', 4),
    nodeName: one('string', 10),
    hostNetwork: one('bool', 11),
    initContainers: many('Container', 20),
    tolerations: many('Toleration', 22),
    priorityClassName: one('string', 24),
    priority: one('int32', 25),
    runtimeClassName: one('string', 29),
    overhead: mapOf('Quantity', 32),
    ephemeralContainers: many('EphemeralContainer', 34),
    resources: one('ResourceRequirements', 40),
    schedulingGroup: one('PodSchedulingGroup', 43),
  },
  Container: {
    name: one('string', 1),
    ports: many('ContainerPort', 6),
    resources: one('ResourceRequirements', 8),
    restartPolicy: one('string', 24),
  },
  EphemeralContainer: { inline: one('Container', 1) },
  ContainerPort: {
    hostPort: one('int32', 2),
    containerPort: one('int32', 3),
    protocol: one('string', 4),
    hostIP: one('string', 5),
  },
  ResourceRequirements: { limits: mapOf('Quantity', 1), requests: mapOf('Quantity', 2) },
  Toleration: {
    key: one('string', 1),
    operator: one('string', 2),
    value: one('string', 3),
    effect: one('string', 4),
    tolerationSeconds: one('int64', 5),
  },
  Volume: { name: one('string', 1), inline: one('VolumeSource', 2) },
  VolumeSource: {
    hostPath: one('Unread', 1),
    emptyDir: one('EmptyDirVolumeSource', 2),
    gitRepo: one('Unread', 5),
    configMap: one('Unread', 19),
  },
  EmptyDirVolumeSource: { medium: one('string', 1), sizeLimit: one('Quantity', 2) },
  PodSchedulingGroup: { podGroupName: one('string', 1) },

  PodStatus: {
    phase: one('string', 1),
    conditions: many('PodCondition', 2),
    message: one('string', 3),
    reason: one('string', 4),
    startTime: one('Time', 7),
    containerStatuses: many('ContainerStatus', 8),
    qosClass: one('string', 9),
    initContainerStatuses: many('ContainerStatus', 10),
    ephemeralContainerStatuses: many('ContainerStatus', 13),
    allocatedResources: mapOf('Quantity', 19),
    resources: one('ResourceRequirements', 20),
    nodeAllocatableResourceClaimStatuses: many('ClaimStatus', 21),
    // The field numbers inside this message are not known, so only its presence is read.
    extraNodeAllocatableResources: many('Unread', 24),
  },
  PodCondition: {
    type: one('string', 1),
    status: one('string', 2),
    lastTransitionTime: one('Time', 4),
    reason: one('string', 5),
    message: one('string', 6),
  },
  ContainerStatus: {
    name: one('string', 1),
    state: one('ContainerState', 2),
    lastState: one('ContainerState', 3),
    restartCount: one('int32', 5),
    containerID: one('string', 8),
    allocatedResources: mapOf('Quantity', 10),
    resources: one('ResourceRequirements', 11),
  },
  ContainerState: {
    waiting: one('ContainerStateWaiting', 1),
    terminated: one('ContainerStateTerminated', 3),
  },
  ContainerStateWaiting: { reason: one('string', 1) },
  ContainerStateTerminated: {
    exitCode: one('int32', 1),
    reason: one('string', 3),
    message: one('string', 4),
    startedAt: one('Time', 5),
    finishedAt: one('Time', 6),
  },
  ClaimStatus: {
    containers: many('string', 2),
    mapping: many('ClaimMapping', 4),
    overhead: many('ClaimOverhead', 5),
  },
  ClaimMapping: { name: one('string', 1), quantity: one('Quantity', 2) },
  ClaimOverhead: { name: one('string', 1), perPod: one('Quantity', 2), perContainer: one('Quantity', 3) },

  Quantity: { string: one('string', 1) },
  Time: { seconds: one('int64', 1) },
  /** Stands for any message of which only the presence matters. */
  Unread: {},
};

export const EVENT_TYPE = { added: 1, modified: 2, deleted: 3, initialSyncComplete: 4 } as const;

const METHODS = {
  ListPods: { requestType: 'Unread', responseType: 'ListPodsResponse' },
  WatchPods: { requestType: 'Unread', responseType: 'WatchPodsEvent', responseStream: true },
} as const;

export type PodsCall = keyof typeof METHODS;

/** The responses as they are decoded: a field that is not on the wire is absent. */
export interface ListPodsResponse {
  readonly pods?: readonly object[];
}

export interface WatchPodsEvent {
  readonly type?: number;
  readonly pod?: object;
}

const NAME = 'v1alpha1.Pods';

/**
 * The service from k8s.io/kubelet, pkg/apis/pods/v1alpha1/api.proto. That file declares pods as bytes, which on the wire is the
 * same as a nested message.
 */
export const PODS_SERVICE = {
  name: NAME,
  descriptor: serviceDescriptor(NAME, METHODS, {
    ListPodsResponse: { pods: many('Pod', 1) },
    WatchPodsEvent: { type: one('int32', 1), pod: one('Pod', 2) },
    ...POD_MESSAGES,
  }),
  reading: { keepCase: true, longs: String },
  polled: 'ListPods',
};
