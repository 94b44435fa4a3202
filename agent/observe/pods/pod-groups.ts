import { resolvedGroup } from '#agent/decide/pods/group-priority.ts';
import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import type { Resolved } from '#agent/decide/pods/priority.ts';
import type {
  CompositePodGroup,
  DisruptionMode,
  GroupPolicy,
  PodGroup,
  PreemptionPolicy,
  PriorityClass,
} from '#agent/model/cluster.ts';
import { defined } from '#config/text/defined.ts';
import { InvalidFieldError, ObjectFields } from '../files/fields.ts';
import { type ManifestObject, namespacedName } from '../files/manifest-objects.ts';

/** Reads a scheduling.k8s.io PodGroup in the shape of 1.36 or of 1.37. Throws InvalidFieldError. */
export function readPodGroup(group: ObjectFields): PodGroup {
  return { kind: 'PodGroup', ...commonOf(group, 'PodGroup', 'minCount') };
}

/** Reads a scheduling.k8s.io CompositePodGroup, whose minimum counts child groups instead of pods. Throws InvalidFieldError. */
export function readCompositePodGroup(group: ObjectFields): CompositePodGroup {
  return { kind: 'CompositePodGroup', ...commonOf(group, 'CompositePodGroup', 'minGroupCount') };
}

type Minimum = 'minCount' | 'minGroupCount';

function commonOf(group: ObjectFields, kind: string, minimum: Minimum): Omit<PodGroup, 'kind'> {
  const spec = group.map('spec');
  const parent = spec.text('parentCompositePodGroupName');
  const policy = policyOf(spec, minimum);
  const disruptionMode = disruptionModeOf(spec);
  const priority = spec.integer('priority', 32);
  const priorityClassName = spec.text('priorityClassName');
  const createdAtMs = group.map('metadata').timeMs('creationTimestamp');
  return {
    ...namespacedName(group, kind),
    parent,
    policy,
    disruptionMode,
    ...defined({ priorityClassName, workloadName: spec.map('workloadRef').text('workloadName') }),
    ...(priority === undefined ? {} : { priority: Number(priority) }),
    ...readPreemptionPolicy(spec),
    ...topologyOf(spec.map('schedulingConstraints')),
    createdAtMs,
  };
}

/** Reads only the first topology constraint: the API allows one, and the scheduler ignores any others. */
function topologyOf(constraints: ObjectFields): Pick<PodGroup, 'topologyKey'> {
  const [constraint] = constraints.maps('topology');
  if (constraint === undefined) return {};
  const topologyKey = constraint.text('key');
  if (topologyKey !== undefined) return { topologyKey };
  throw new InvalidFieldError(constraint.path, 'a topology constraint needs a key: the label of a node');
}

/** undefined without a policy; otherwise exactly one of basic and gang must be set (an API union). */
function policyOf(spec: ObjectFields, minimum: Minimum): GroupPolicy | undefined {
  if (!spec.has('schedulingPolicy')) return undefined;
  const policy = spec.map('schedulingPolicy');
  const isGang = policy.has('gang');
  if (isGang === policy.has('basic')) {
    const message = `a scheduling policy is basic: {} or gang: {${minimum}: N}, one of them`;
    throw new InvalidFieldError(policy.path, message);
  }
  if (isGang) return { kind: 'gang', minCount: minimumOf(policy.map('gang'), minimum) };
  policy.map('basic');
  return { kind: 'basic' };
}

function minimumOf(gang: ObjectFields, minimum: Minimum): number {
  const minCount = gang.integer(minimum, 32);
  if (minCount === undefined || minCount < 1n) {
    throw new InvalidFieldError([...gang.path, minimum], 'a gang needs a minimum of at least 1');
  }
  return Number(minCount);
}

/** `single: {}` or `all: {}` in 1.37; the words Pod and PodGroup in 1.36. */
function disruptionModeOf(spec: ObjectFields): DisruptionMode | undefined {
  switch (spec.plain('disruptionMode')) {
    case 'Pod':
      return 'single';
    case 'PodGroup':
      return 'all';
    default:
      return modeOfUnion(spec);
  }
}

function modeOfUnion(spec: ObjectFields): DisruptionMode | undefined {
  if (!spec.has('disruptionMode')) return undefined;
  const path = [...spec.path, 'disruptionMode'];
  if (typeof spec.plain('disruptionMode') === 'string') throw new InvalidFieldError(path, MODE_HINT);
  const mode = spec.map('disruptionMode');
  const isSingle = mode.has('single');
  if (isSingle === mode.has('all')) throw new InvalidFieldError(path, MODE_HINT);
  return isSingle ? 'single' : 'all';
}

const MODE_HINT = 'a disruption mode is single: {} or all: {} (in 1.36 Pod or PodGroup), one of them';

/** The `preemptionPolicy` of a pod or group, as an object to spread into another. Throws InvalidFieldError for an unknown value. */
export function readPreemptionPolicy(spec: ObjectFields): { readonly preemptionPolicy?: PreemptionPolicy } {
  const policy = spec.text('preemptionPolicy');
  switch (policy) {
    case undefined:
      return {};
    case 'Never':
    case 'PreemptLowerPriority':
      return { preemptionPolicy: policy };
    default:
      throw new InvalidFieldError(
        [...spec.path, 'preemptionPolicy'],
        `${JSON.stringify(policy)} is not a preemption policy; write PreemptLowerPriority or Never`,
      );
  }
}

/** Collects the groups in a pod file; of duplicates the last one wins. */
export class PodGroupCollector {
  readonly #podGroups: PodGroup[] = [];
  readonly #compositePodGroups: CompositePodGroup[] = [];

  /** Adds a group; returns false for other objects, including groups of another API. Throws InvalidFieldError. */
  add({ kind, value, path }: ManifestObject): boolean {
    if (kind !== 'PodGroup' && kind !== 'CompositePodGroup') return false;
    const fields = new ObjectFields(value, path);
    if (fields.text('apiVersion')?.startsWith('scheduling.k8s.io/') === false) return false;
    if (kind === 'PodGroup') this.#podGroups.push(readPodGroup(fields));
    else this.#compositePodGroups.push(readCompositePodGroup(fields));
    return true;
  }

  get isEmpty(): boolean {
    return this.#podGroups.length + this.#compositePodGroups.length === 0;
  }

  /** The groups with their priorities, as set by admission or else by their classes, and any warnings. */
  tree(classes: readonly PriorityClass[]): Resolved<GroupTree> {
    const podGroups = this.#podGroups.map((group) => resolvedGroup(group, classes));
    const compositePodGroups = this.#compositePodGroups.map((group) => resolvedGroup(group, classes));
    return {
      value: new GroupTree({
        podGroups: podGroups.map(({ value }) => value),
        compositePodGroups: compositePodGroups.map(({ value }) => value),
      }),
      warnings: [...podGroups, ...compositePodGroups].flatMap(({ warnings }) => warnings),
    };
  }
}
