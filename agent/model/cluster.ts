import type { ClusterDevices } from './device-allocation.ts';
import type { ReportedCondition, Taint } from './node.ts';
import type { Pod, Resources } from './pod.ts';
import type {
  LabelSelector,
  Labels,
  NodeSelectorTerm,
  PodAffinity,
  SpreadConstraint,
  Weighted,
} from './selector.ts';
import type { ClusterStorage } from './storage.ts';

/** Whether a pending pod may preempt others (spec.preemptionPolicy). */
export type PreemptionPolicy = 'PreemptLowerPriority' | 'Never';

export const DEFAULT_SCHEDULER = 'default-scheduler';

/** A claim for devices in the pod's namespace, or the template of one that has not been created yet. */
export interface PodResourceClaim {
  readonly kind: 'ResourceClaim' | 'ResourceClaimTemplate';
  readonly name: string;
}

/** Fields that are read only for a pod without a node. Lists are absent rather than empty. */
interface PendingFields {
  /** status.nominatedNodeName: the node where pods are being preempted for it. */
  readonly nominatedNodeName?: string;
  /** metadata.creationTimestamp in Unix nanoseconds. */
  readonly createdAt?: bigint;
  /** It comes from a manifest, and the cluster has it already. */
  readonly isInCluster?: true;
  readonly schedulingGates?: readonly string[];
  readonly preferredNodeTerms?: readonly Weighted<NodeSelectorTerm>[];
  readonly spreadConstraints?: readonly SpreadConstraint[];
  /** The features that the pod uses and that a node has to declare support for (scheduler: NodeDeclaredFeatures). */
  readonly nodeFeatures?: readonly string[];
  /** Why the effect of the pod's RuntimeClass is not known. */
  readonly runtimeClassUnknown?: string;
  /** The fields of its manifest that the cluster's release has, or may have, and whose effect nodeqos does not know. */
  readonly unknownFields?: readonly string[];
  /** It has spec.activeDeadlineSeconds. */
  readonly hasDeadline?: true;
  /** Its controller creates the next pod only once this one runs, so its victims have gone by then. */
  readonly isAwaited?: true;
  /** One for each container and image volume, with a tag or digest. */
  readonly images?: readonly string[];
}

/** A v1 Pod with what its scheduling and preemption need. */
export interface SchedulingPod extends Pod, PendingFields {
  /** Why the API would reject the pod's manifest, including the location of the error. */
  readonly refusal?: string;
  /** Absent for the default scheduler. */
  readonly schedulerName?: string;
  /** spec.preemptionPolicy; absent reads as PreemptLowerPriority. */
  readonly preemptionPolicy?: PreemptionPolicy;
  /** `startTime` in Unix nanoseconds. */
  readonly startedAt?: bigint;
  /** When the kubelet deferred its resize, in Unix nanoseconds. */
  readonly resizeDeferredAt?: bigint;
  readonly nodeSelector: ReadonlyMap<string, string>;
  /** Required node affinity, one of which must hold; absent if none is required. An empty list matches no node. */
  readonly requiredNodeTerms?: readonly NodeSelectorTerm[];
  /** spec.os.name. */
  readonly osName?: string;
  /** spec.securityContext.supplementalGroupsPolicy. */
  readonly supplementalGroupsPolicy?: string;
  /** Condition DisruptionTarget is True with reason PreemptionByScheduler. */
  readonly isPreemptedByScheduler: boolean;
  readonly podAffinity?: PodAffinity;
  /** The names of its PersistentVolumeClaims, including those of ephemeral volumes. */
  readonly volumeClaims?: readonly string[];
  /** The sources, such as iscsi, of other volumes that not every node can provide. */
  readonly inlineStorage?: readonly string[];
  readonly resourceClaims?: readonly PodResourceClaim[];
  /** Containers whose status has `resources` without requests, which the scheduler treats differently from no `resources`. */
  readonly containersWithEmptyStatus?: readonly string[];
}

/** A v1 Node with what scheduling needs. */
export interface ClusterNode {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  /** In the node's order; spec.unschedulable counts as its taint. */
  readonly taints: readonly Taint[];
  /** It is cordoned, but spec.taints does not say so yet. */
  readonly isCordonUnlisted?: boolean;
  readonly kubeletVersion?: string;
  /** status.allocatable, or the capacity if that is missing (API defaulting). Without either, no pod is known to fit. */
  readonly allocatable?: Resources;
  readonly conditions: readonly ReportedCondition[];
  /** status.nodeInfo.operatingSystem. */
  readonly operatingSystem?: string;
  /** status.features.supplementalGroupsPolicy. */
  readonly hasSupplementalGroupsPolicy?: boolean;
  /** status.declaredFeatures lists PerPodPIDLimit. */
  readonly appliesPidLimits?: true;
  /** spec.podPreemptionPolicy.disableResizePreemption: who has turned off preemption for resizes. Absent if nobody has. */
  readonly resizePreemptionDisabledBy?: readonly string[];
}

/** A policy/v1 PodDisruptionBudget as the scheduler reads it. */
export interface PodDisruptionBudget {
  readonly namespace: string;
  readonly name: string;
  /** Absent if the budget has none or an empty one: to a scheduler before 1.38 that matches nothing. */
  readonly selector?: LabelSelector;
  readonly hasEmptySelector?: true;
  /** status.disruptionsAllowed; 0 where there is no status. */
  readonly disruptionsAllowed: number;
  /** Names in status.disruptedPods: pods whose disruption is already counted. */
  readonly disruptedPods: ReadonlySet<string>;
}

/** A scheduling.k8s.io/v1 PriorityClass. */
export interface PriorityClass {
  readonly name: string;
  readonly value: number;
  readonly globalDefault: boolean;
  /** As written, and validated separately. The default is PreemptLowerPriority. */
  readonly preemptionPolicy?: string;
}

/** Whether a group's pods are disrupted individually or only together. 1.36 calls these Pod and PodGroup. */
export type DisruptionMode = 'single' | 'all';

/** `gang`: at least `minCount` members (pods or child groups) are scheduled, or none; `basic`: each independently. */
export type GroupPolicy = { readonly kind: 'basic' } | { readonly kind: 'gang'; readonly minCount: number };

/** What PodGroup and CompositePodGroup have in common. */
interface SchedulingGroup {
  readonly namespace: string;
  readonly name: string;
  /** spec.parentCompositePodGroupName, of the same namespace. */
  readonly parent?: string;
  /** spec.workloadRef.workloadName */
  readonly workloadName?: string;
  /** Absent if the object declares none. */
  readonly policy?: GroupPolicy;
  /** Absent reads as single. */
  readonly disruptionMode?: DisruptionMode;
  readonly priorityClassName?: string;
  /** Absent reads as 0. */
  readonly priority?: number;
  readonly preemptionPolicy?: PreemptionPolicy;
  /** From spec.schedulingConstraints: all its pods go to nodes with one value of this label. */
  readonly topologyKey?: string;
  /** metadata.creationTimestamp in Unix milliseconds. */
  readonly createdAtMs?: number;
}

/** A scheduling.k8s.io PodGroup, in the shape of 1.36 (v1alpha2) or 1.37 (v1beta1). */
export interface PodGroup extends SchedulingGroup {
  readonly kind: 'PodGroup';
}

/** A scheduling.k8s.io/v1alpha3 CompositePodGroup. `policy.minCount` counts child groups. */
export interface CompositePodGroup extends SchedulingGroup {
  readonly kind: 'CompositePodGroup';
}

/** The selector of a Service or a controller, by which pods are spread by default. */
export interface PodSelector {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly selector: LabelSelector;
}

/** A container image, and the nodes that report it. */
interface PulledImage {
  readonly sizeBytes: number;
  readonly nodeNames: readonly string[];
}

/** The objects of a cluster at one moment, each name once; priorities of pods and groups are resolved. */
export interface ClusterSnapshot {
  readonly nodes: readonly ClusterNode[];
  /** Includes finished pods, which are otherwise ignored. */
  readonly pods: readonly SchedulingPod[];
  readonly budgets: readonly PodDisruptionBudget[];
  readonly priorityClasses: readonly PriorityClass[];
  readonly podGroups: readonly PodGroup[];
  readonly compositePodGroups: readonly CompositePodGroup[];
  /** Set if nodeqos listed the groups itself, so that one which is missing here does not exist. */
  readonly hasAllGroups?: boolean;
  /** The labels of each Namespace. */
  readonly namespaces: ReadonlyMap<string, Labels>;
  readonly podSelectors: readonly PodSelector[];
  /** The images, keyed by each of their names. */
  readonly images: ReadonlyMap<string, PulledImage>;
  readonly storage: ClusterStorage;
  readonly devices: ClusterDevices;
}
