import { podName } from '#agent/decide/pods/pod.ts';
import { workloadLabel } from '#agent/decide/pods/templates.ts';
import type {
  ClusterNode,
  CompositePodGroup,
  PodDisruptionBudget,
  PodGroup,
  PodSelector,
  PriorityClass,
  SchedulingPod,
} from '#agent/model/cluster.ts';
import { isEmptySelector, type Labels, NAMESPACE_NAME_LABEL } from '#agent/model/selector.ts';
import { InvalidFieldError, ObjectFields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, namespacedName, requiredName } from '#agent/observe/files/manifest-objects.ts';
import { isFromCluster } from '#agent/observe/manifests/manifest-check.ts';
import { readClusterNode } from '#agent/observe/manifests/node-object.ts';
import { readCompositePodGroup, readPodGroup } from '#agent/observe/pods/pod-groups.ts';
import { readPriorityClass } from '#agent/observe/pods/priority-classes.ts';
import { createdClaims, podGroupOf, replicasOf, templatePod } from '#agent/observe/pods/workloads.ts';
import { withAutomaticTolerations } from '../rules/taints/automatic-tolerations.ts';
import type { CustomWorkload } from './custom-resources.ts';
import { DEVICE_KINDS, DeviceCollector } from './device-collector.ts';
import { helmHookOf, isOnlyPreHook } from './helm-hooks.ts';
import { isToApply, type Origin, Precedence } from './precedence.ts';
import { type QuotaVersions, readQuota } from './quotas.ts';
import { type RuntimeClass, readRuntimeClass } from './runtime-classes.ts';
import { SchedulingPodReader } from './scheduling-pod.ts';
import { readLabelSelector } from './selectors.ts';
import { checkedClaims, STORAGE_KINDS, StorageCollector } from './storage-collector.ts';
import { Updates } from './updates.ts';

/** A workload of the input. */
export interface SnapshotWorkload {
  readonly object: ManifestObject;
  /** The cluster's version, if this is a manifest that replaces it. */
  readonly installed?: ManifestObject;
  readonly isToApply: boolean;
  readonly autoscaler?: Autoscaler;
  /** The pod that the workload would create, named after the workload. */
  readonly template: SchedulingPod;
}

interface Autoscaler {
  readonly minReplicas: number;
  /** KEDA also raises 0 replicas to the minimum, unless it is paused or may idle. */
  readonly raisesZero: boolean;
}

/** The result of adding an object. `unused`: plans do not use its kind. For an accepted pod or workload, the result is its pod. */
type Collected = 'unused' | 'superseded' | 'added' | SchedulingPod;

/** Collects the objects of a snapshot's files, one of each kind and name. Maps are keyed by `namespace/name` or by name. */
export class SnapshotCollector {
  readonly nodes = new Map<string, ClusterNode>();
  readonly pods = new Map<string, SchedulingPod>();
  /** Keyed by `workloadLabel`. */
  readonly workloads = new Map<string, SnapshotWorkload>();
  readonly budgets = new Map<string, PodDisruptionBudget>();
  /** The value says whether the budget comes from a manifest that is about to be applied. */
  readonly budgetsWithoutStatus = new Map<string, boolean>();
  readonly priorityClasses = new Map<string, PriorityClass>();
  readonly podGroups = new Map<string, PodGroup>();
  readonly compositePodGroups = new Map<string, CompositePodGroup>();
  readonly namespaces = new Map<string, Labels>();
  readonly podSelectors: PodSelector[] = [];
  readonly images = new Map<string, { readonly sizeBytes: number; readonly nodeNames: string[] }>();
  readonly runtimeClasses = new Map<string, RuntimeClass>();
  /** Keyed by the `workloadLabel` of the autoscaler's target. */
  readonly autoscalers = new Map<string, Autoscaler>();
  readonly quotas = new Map<string, QuotaVersions>();
  /** The `workloadLabel` of each workload that an autoscaler in a manifest targets. */
  readonly scaledByManifests: string[] = [];
  /** The pods and templates that have not been through RuntimeClass admission yet, and whether they declare an overhead. */
  readonly withRuntimeClass = new Map<SchedulingPod, { readonly declaresOverhead: boolean }>();
  /** LimitRange defaults count only for quotas. For scheduling they just cause a warning. */
  readonly limitRanges: ManifestObject[] = [];
  readonly storage = new StorageCollector();
  /** The claims that would be created for the ephemeral volumes of Pod manifests. */
  readonly createdClaims: ManifestObject[] = [];
  readonly devices = new DeviceCollector();
  readonly customWorkloads: CustomWorkload[] = [];
  readonly updates = new Updates();
  readonly #precedence = new Precedence();
  /** The pods' names by UID. */
  readonly #uids = new Map<string, string>();
  readonly #podReader = new SchedulingPodReader();

  /** Throws InvalidFieldError. */
  add(object: ManifestObject, origin: Origin): Collected {
    const { kind, apiVersion } = object;
    const group = API_GROUPS.get(kind);
    if (group !== undefined && apiVersion !== undefined && !isOfGroup(apiVersion, group)) return 'unused';
    const template = templatePod(object);
    if (template === undefined && group === undefined) return 'unused';
    const updated = this.updates.add(object, origin);
    if (template !== undefined) return this.#addWorkload(object, template, origin);
    if (kind === 'ResourceQuota') return this.#addQuota(object, origin);
    if (!this.#precedence.admits(object, origin) && updated === undefined) return 'superseded';
    if (kind === 'LimitRange') this.limitRanges.push(object);
    else if (kind === 'Pod') return this.#addPod(object, origin);
    else this.#addOther(kind, new ObjectFields(updated ?? object.value, object.path), origin);
    return 'added';
  }

  #addOther(kind: string, fields: ObjectFields, origin: Origin): void {
    const id = namespacedName(fields, kind);
    switch (kind) {
      case 'Node':
        this.nodes.set(id.name, readClusterNode(fields));
        this.#addImages(fields);
        break;
      case 'PodDisruptionBudget':
        this.budgets.set(podName(id), readBudget(fields));
        if (fields.has('status')) this.budgetsWithoutStatus.delete(podName(id));
        else this.budgetsWithoutStatus.set(podName(id), origin.isManifest === true);
        break;
      case 'PriorityClass':
        this.priorityClasses.set(id.name, readPriorityClass(fields));
        break;
      case 'PodGroup':
        this.podGroups.set(podName(id), readPodGroup(fields));
        break;
      case 'CompositePodGroup':
        this.compositePodGroups.set(podName(id), readCompositePodGroup(fields));
        break;
      case 'RuntimeClass':
        this.runtimeClasses.set(id.name, readRuntimeClass(fields));
        break;
      case 'HorizontalPodAutoscaler':
      case 'ScaledObject':
        this.#addAutoscaler(kind, fields, origin);
        break;
      case 'Namespace':
        this.namespaces.set(
          id.name,
          new Map(fields.map('metadata').texts('labels')).set(NAMESPACE_NAME_LABEL, id.name),
        );
        break;
      default:
        if (SELECTING_KINDS.has(kind)) this.podSelectors.push(...readPodSelector(kind, fields));
        else (STORAGE_KINDS.has(kind) ? this.storage : this.devices).add(kind, fields);
    }
  }

  /** Reads a HorizontalPodAutoscaler, or a KEDA ScaledObject, which has different field names and defaults. */
  #addAutoscaler(kind: string, object: ObjectFields, { isManifest }: Origin): void {
    const spec = object.map('spec');
    const target = spec.map('scaleTargetRef');
    const label = `${target.text('kind') ?? 'Deployment'} ${namespacedName(object, kind).namespace}/${target.text('name') ?? ''}`;
    if (isManifest === true) this.scaledByManifests.push(label);
    // A manifest's autoscaler replaces the cluster's for the same target, even if their names differ.
    else if (this.scaledByManifests.includes(label)) return;
    const annotations = object.map('metadata').map('annotations');
    const isPaused =
      annotations.has('autoscaling.keda.sh/paused-replicas') ||
      annotations.plain('autoscaling.keda.sh/paused') === 'true';
    this.autoscalers.set(label, {
      minReplicas: Number(spec.integer('minReplicas', 32) ?? spec.integer('minReplicaCount', 32) ?? 0n),
      raisesZero: kind === 'ScaledObject' && !isPaused && !spec.has('idleReplicaCount'),
    });
  }

  #addQuota(object: ManifestObject, { isManifest = false }: Origin): Collected {
    const quota = readQuota(new ObjectFields(object.value, object.path));
    const version = isManifest
      ? { applied: quota, isPreHook: isOnlyPreHook(helmHookOf(object)) }
      : { installed: quota };
    this.quotas.set(podName(quota), { ...this.quotas.get(podName(quota)), ...version });
    return 'added';
  }

  #awaitAdmission(pod: SchedulingPod, { value, path }: ManifestObject): void {
    if (pod.runtimeClassName !== undefined)
      this.withRuntimeClass.set(pod, {
        declaresOverhead: new ObjectFields(value, path).map('spec').has('overhead'),
      });
  }

  #addImages(node: ObjectFields): void {
    const nodeName = requiredName(node, 'Node');
    for (const image of node.map('status').maps('images')) {
      for (const name of image.textItems('names')) {
        const nodeNames = this.images.get(name)?.nodeNames;
        if (nodeNames === undefined)
          this.images.set(name, {
            sizeBytes: Number(image.integer('sizeBytes', 64) ?? 0n),
            nodeNames: [nodeName],
          });
        else if (nodeNames.at(-1) !== nodeName) nodeNames.push(nodeName);
      }
    }
  }

  #addWorkload(object: ManifestObject, made: ManifestObject, origin: Origin): Collected {
    const pod = this.#podReader.read(made.value, made.path);
    const earlier = this.workloads.get(workloadLabel(pod));
    if (!this.#precedence.admits(object, origin)) {
      if (earlier !== undefined)
        this.workloads.set(workloadLabel(pod), { ...earlier, installed: earlier.installed ?? object });
      return 'superseded';
    }
    const fields = new ObjectFields(object.value, object.path);
    if (SELECTING_KINDS.has(object.kind)) this.podSelectors.push(...readPodSelector(object.kind, fields));
    // Parse these now, so that a malformed field is reported with its position in the file.
    replicasOf(object);
    checkedClaims(createdClaims(made, object));
    const template = { ...pod, tolerations: withAutomaticTolerations(pod).tolerations };
    const workload = { object, installed: earlier?.object, isToApply: isToApply(object, origin), template };
    this.workloads.set(workloadLabel(pod), workload);
    this.#awaitAdmission(template, made);
    const group = workload.isToApply ? podGroupOf(object) : undefined;
    if (group !== undefined)
      this.podGroups.set(podName(pod), readPodGroup(new ObjectFields(group.value, group.path)));
    return template;
  }

  #addPod(object: ManifestObject, origin: Origin): SchedulingPod {
    const pod = this.#podReader.read(object.value, object.path);
    const name = podName(pod);
    if (pod.uid !== undefined && (this.#uids.get(pod.uid) ?? name) !== name) {
      throw new InvalidFieldError(
        [...object.path, 'metadata', 'uid'],
        'another pod has the same UID; each pod may appear only once',
      );
    }
    if (pod.uid !== undefined) this.#uids.set(pod.uid, name);
    if (pod.volumeClaims !== undefined && isToApply(object, origin))
      this.createdClaims.push(...checkedClaims(createdClaims(object)));
    if (pod.nodeName === undefined && !isFromCluster(object)) this.#awaitAdmission(pod, object);
    this.pods.set(name, pod);
    return pod;
  }
}

/** The kinds whose selector spreads pods by default, with their API groups. */
const SELECTING_KINDS: ReadonlyMap<string, string> = new Map([
  ['Service', ''],
  ['ReplicationController', ''],
  ['Deployment', 'apps'],
  ['ReplicaSet', 'apps'],
  ['StatefulSet', 'apps'],
]);

/** The API group of each kind that is read, since other groups have kinds of the same names. */
const API_GROUPS: ReadonlyMap<string, string> = new Map([
  ['Pod', ''],
  ['Node', ''],
  ['PodDisruptionBudget', 'policy'],
  ['PriorityClass', 'scheduling.k8s.io'],
  ['PodGroup', 'scheduling.k8s.io'],
  ['CompositePodGroup', 'scheduling.k8s.io'],
  ['Namespace', ''],
  ['RuntimeClass', 'node.k8s.io'],
  ['HorizontalPodAutoscaler', 'autoscaling'],
  ['ScaledObject', 'keda.sh'],
  ['ResourceQuota', ''],
  ['LimitRange', ''],
  ...SELECTING_KINDS,
  ...STORAGE_KINDS,
  ...DEVICE_KINDS,
]);

function isOfGroup(apiVersion: string, group: string): boolean {
  return group === '' ? apiVersion === 'v1' : apiVersion.startsWith(`${group}/`);
}

/**
 * Reads a policy/v1 PodDisruptionBudget as the scheduler does: allowed disruptions come from the status, and are 0 without
 * one; an absent or empty selector matches nothing. Throws InvalidFieldError.
 */
function readBudget(budget: ObjectFields): PodDisruptionBudget {
  const status = budget.map('status');
  const selector = readLabelSelector(budget.map('spec'), 'selector');
  return {
    ...namespacedName(budget, 'PodDisruptionBudget'),
    ...(selector === undefined || isEmptySelector(selector) ? {} : { selector }),
    ...(selector !== undefined && isEmptySelector(selector) && { hasEmptySelector: true }),
    disruptionsAllowed: Number(status.integer('disruptionsAllowed', 32) ?? 0n),
    disruptedPods: new Set(status.map('disruptedPods').keys()),
  };
}

/** The kinds of the core API group select by a plain map of labels. */
function readPodSelector(kind: string, object: ObjectFields): readonly PodSelector[] {
  const spec = object.map('spec');
  const selector =
    SELECTING_KINDS.get(kind) === ''
      ? { matchLabels: spec.texts('selector'), matchExpressions: [] }
      : readLabelSelector(spec, 'selector');
  return selector === undefined || isEmptySelector(selector)
    ? []
    : [{ kind, ...namespacedName(object, kind), selector }];
}
