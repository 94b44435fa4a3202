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
import { FieldFault, Fields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, namespacedName, requiredName } from '#agent/observe/files/manifest-objects.ts';
import { readClusterNode } from '#agent/observe/manifests/node-object.ts';
import { readCompositePodGroup, readPodGroup } from '#agent/observe/pods/pod-groups.ts';
import { readPriorityClass } from '#agent/observe/pods/priority-classes.ts';
import { replicasOf, templatePod } from '#agent/observe/pods/workloads.ts';
import { withAutomaticTolerations } from '../rules/taints/automatic-tolerations.ts';
import { DEVICE_KINDS, DeviceCollector } from './device-collector.ts';
import { SchedulingPodReader } from './scheduling-pod.ts';
import { readLabelSelector } from './selectors.ts';
import { STORAGE_KINDS, StorageCollector } from './storage-collector.ts';

/** Collects the objects of a snapshot's files, rejecting duplicate names within a kind. */
export class SnapshotCollector {
  readonly nodes: ClusterNode[] = [];
  readonly pods: SchedulingPod[] = [];
  readonly templates: SchedulingPod[] = [];
  readonly budgets: PodDisruptionBudget[] = [];
  /** Each as `namespace/name`. */
  readonly budgetsWithoutStatus: string[] = [];
  readonly priorityClasses: PriorityClass[] = [];
  readonly podGroups: PodGroup[] = [];
  readonly compositePodGroups: CompositePodGroup[] = [];
  readonly namespaces = new Map<string, Labels>();
  readonly podSelectors: PodSelector[] = [];
  readonly images = new Map<string, { readonly sizeBytes: number; readonly nodeNames: string[] }>();
  /** They are not applied, only warned of. */
  readonly limitRanges: ManifestObject[] = [];
  readonly storage = new StorageCollector();
  readonly devices = new DeviceCollector();
  /** Names by kind and namespace. */
  readonly #names = new Map<string, Set<string>>();
  readonly #uids = new Set<string>();
  readonly #podReader = new SchedulingPodReader();

  /** Adds an object; returns false for a kind that plans do not use. Throws FieldFault. */
  add(object: ManifestObject): boolean {
    const { kind, apiVersion } = object;
    if (kind === 'LimitRange') this.limitRanges.push(object);
    const group = API_GROUPS.get(kind);
    if (group === undefined) return this.#addWorkload(object);
    if (apiVersion !== undefined && !isOfGroup(apiVersion, group)) return false;
    this.#addKnown(object);
    return true;
  }

  #addKnown(object: ManifestObject): void {
    const { kind, value, path } = object;
    const fields = new Fields(value, path);
    switch (kind) {
      case 'Pod':
        this.#addPod(this.#podReader.read(value, path), fields);
        break;
      case 'Node':
        this.nodes.push(this.#once('Node', readClusterNode(fields), fields));
        this.#addImages(fields);
        break;
      case 'PodDisruptionBudget':
        this.#addBudget(fields);
        break;
      case 'PriorityClass':
        this.priorityClasses.push(this.#once(kind, readPriorityClass(fields), fields));
        break;
      case 'PodGroup':
        this.podGroups.push(this.#once(kind, readPodGroup(fields), fields));
        break;
      case 'CompositePodGroup':
        this.compositePodGroups.push(this.#once(kind, readCompositePodGroup(fields), fields));
        break;
      case 'Namespace': {
        const { name } = this.#once(kind, { name: requiredName(fields, kind) }, fields);
        this.namespaces.set(
          name,
          new Map(fields.map('metadata').texts('labels')).set(NAMESPACE_NAME_LABEL, name),
        );
        break;
      }
      default:
        if (SELECTING_KINDS.has(kind)) {
          this.podSelectors.push(...readPodSelector(kind, fields));
          this.#addWorkload(object);
        } else {
          this.#once(kind, namespacedName(fields, kind), fields);
          (STORAGE_KINDS.has(kind) ? this.storage : this.devices).add(kind, fields);
        }
    }
  }

  #addImages(node: Fields): void {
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

  #addWorkload(object: ManifestObject): boolean {
    const template = templatePod(object);
    if (template === undefined) return false;
    const pod = this.#podReader.read(template.value, template.path);
    const hasClaimTemplates =
      new Fields(object.value, object.path).map('spec').items('volumeClaimTemplates').length > 0;
    this.templates.push({
      ...pod,
      hasClaimTemplates,
      replicas: replicasOf(object),
      tolerations: withAutomaticTolerations(pod).tolerations,
    });
    return true;
  }

  #addBudget(fields: Fields): void {
    const budget = this.#once('PodDisruptionBudget', readBudget(fields), fields);
    this.budgets.push(budget);
    if (!fields.has('status')) this.budgetsWithoutStatus.push(`${budget.namespace}/${budget.name}`);
  }

  #addPod(pod: SchedulingPod, fields: Fields): void {
    this.pods.push(this.#once('Pod', pod, fields));
    if (pod.uid === undefined) return;
    if (this.#uids.has(pod.uid)) {
      throw new FieldFault(
        [...fields.path, 'metadata', 'uid'],
        'another pod has the same UID; each pod may appear only once',
      );
    }
    this.#uids.add(pod.uid);
  }

  #once<T extends Named>(kind: string, object: T, fields: Fields): T {
    const place = object.namespace === undefined ? kind : `${kind} ${object.namespace}`;
    const names = this.#names.get(place) ?? new Set();
    if (names.has(object.name)) {
      throw new FieldFault(
        [...fields.path, 'metadata', 'name'],
        'it is defined twice; each object may appear only once in a snapshot',
      );
    }
    if (names.add(object.name).size === 1) this.#names.set(place, names);
    return object;
  }
}

interface Named {
  readonly namespace?: string;
  readonly name: string;
}

/** The kinds whose selector spreads pods by default, with their API groups. */
const SELECTING_KINDS: ReadonlyMap<string, string> = new Map([
  ['Service', ''],
  ['ReplicationController', ''],
  ['Deployment', 'apps'],
  ['ReplicaSet', 'apps'],
  ['StatefulSet', 'apps'],
]);

/** The API group of each kind that counts; other groups have kinds of the same names. */
const API_GROUPS: ReadonlyMap<string, string> = new Map([
  ['Pod', ''],
  ['Node', ''],
  ['PodDisruptionBudget', 'policy'],
  ['PriorityClass', 'scheduling.k8s.io'],
  ['PodGroup', 'scheduling.k8s.io'],
  ['CompositePodGroup', 'scheduling.k8s.io'],
  ['Namespace', ''],
  ...SELECTING_KINDS,
  ...STORAGE_KINDS,
  ...DEVICE_KINDS,
]);

function isOfGroup(apiVersion: string, group: string): boolean {
  return group === '' ? apiVersion === 'v1' : apiVersion.startsWith(`${group}/`);
}

/**
 * Reads a policy/v1 PodDisruptionBudget as the scheduler does: allowed disruptions come from the status, and are 0 without
 * one; an absent or empty selector matches nothing. Throws FieldFault.
 */
function readBudget(budget: Fields): PodDisruptionBudget {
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
function readPodSelector(kind: string, object: Fields): readonly PodSelector[] {
  const spec = object.map('spec');
  const selector =
    SELECTING_KINDS.get(kind) === ''
      ? { matchLabels: spec.texts('selector'), matchExpressions: [] }
      : readLabelSelector(spec, 'selector');
  return selector === undefined || isEmptySelector(selector)
    ? []
    : [{ kind, ...namespacedName(object, kind), selector }];
}
