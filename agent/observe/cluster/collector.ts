import { withAutomaticTolerations } from '../../decide/taints/automatic-tolerations.ts';
import type {
  ClusterNode,
  CompositePodGroup,
  PodDisruptionBudget,
  PodGroup,
  PriorityClass,
  SchedulingPod,
} from '../../model/cluster.ts';
import { FieldFault, Fields, SharedAmounts } from '../files/fields.ts';
import { namespacedName } from '../files/manifest-objects.ts';
import { readCompositePodGroup, readPodGroup } from '../pods/pod-groups.ts';
import { readPriorityClass } from '../pods/priority-classes.ts';
import { templatePod } from '../pods/workloads.ts';
import { readClusterNode } from './node-object.ts';
import { readLabelSelector, readSchedulingPod } from './scheduling-pod.ts';
import type { SnapshotObject } from './snapshot-documents.ts';

/** Collects the objects of a snapshot's files, rejecting duplicate names within a kind. */
export class SnapshotCollector {
  readonly nodes: ClusterNode[] = [];
  readonly pods: SchedulingPod[] = [];
  readonly templates: SchedulingPod[] = [];
  readonly budgets: PodDisruptionBudget[] = [];
  readonly priorityClasses: PriorityClass[] = [];
  readonly podGroups: PodGroup[] = [];
  readonly compositePodGroups: CompositePodGroup[] = [];
  /** Names by kind and namespace. */
  readonly #names = new Map<string, Set<string>>();
  readonly #uids = new Set<string>();
  readonly #amounts = new SharedAmounts();

  /** Adds an object; returns false for a kind that plans do not use. Throws FieldFault. */
  add(object: SnapshotObject): boolean {
    const { kind, apiVersion } = object;
    const group = API_GROUPS.get(kind);
    if (group === undefined) return this.#addWorkload(object);
    if (apiVersion !== undefined && !isOfGroup(apiVersion, group)) return false;
    this.#addKnown(object);
    return true;
  }

  #addKnown({ kind, value, path }: SnapshotObject): void {
    const fields = new Fields(value, path);
    switch (kind) {
      case 'Pod':
        this.#addPod(readSchedulingPod(value, path, this.#amounts), fields);
        break;
      case 'Node':
        this.nodes.push(this.#once('Node', readClusterNode(fields), fields));
        break;
      case 'PodDisruptionBudget':
        this.budgets.push(this.#once(kind, readBudget(fields), fields));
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
    }
  }

  #addWorkload(object: SnapshotObject): boolean {
    const template = templatePod(object);
    if (template === undefined) return false;
    const pod = readSchedulingPod(template.value, template.path, this.#amounts);
    this.templates.push({ ...pod, tolerations: withAutomaticTolerations(pod).tolerations });
    return true;
  }

  #addPod(pod: SchedulingPod, fields: Fields): void {
    this.pods.push(this.#once('Pod', pod, fields));
    if (pod.uid === undefined) return;
    if (this.#uids.has(pod.uid)) {
      throw new FieldFault(
        [...fields.path, 'metadata', 'uid'],
        'its UID is that of another pod too; each pod must be there once',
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
        'it is there twice; a snapshot of one moment holds each object once',
      );
    }
    this.#names.set(place, names.add(object.name));
    return object;
  }
}

interface Named {
  readonly namespace?: string;
  readonly name: string;
}

/** The API group of each kind that counts; other groups have kinds of the same names. */
const API_GROUPS: ReadonlyMap<string, string> = new Map([
  ['Pod', ''],
  ['Node', ''],
  ['PodDisruptionBudget', 'policy'],
  ['PriorityClass', 'scheduling.k8s.io'],
  ['PodGroup', 'scheduling.k8s.io'],
  ['CompositePodGroup', 'scheduling.k8s.io'],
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
  const selector = readLabelSelector(budget.map('spec').map('selector'));
  return {
    ...namespacedName(budget, 'PodDisruptionBudget'),
    ...(selector === undefined ? {} : { selector }),
    disruptionsAllowed: Number(status.integer('disruptionsAllowed', 32) ?? 0n),
    disruptedPods: new Set(status.map('disruptedPods').keys()),
  };
}
