import { podWarning, type Warning, warning } from '../../../cgroup/warning.ts';
import { podName } from '../../decide/pods/pod.ts';
import type {
  ClusterNode,
  LabelSelector,
  NodeSelectorTerm,
  PodDisruptionBudget,
  SchedulingPod,
  SelectorRequirement,
} from '../../model/cluster.ts';

type Labels = ReadonlyMap<string, string>;

/**
 * Whether labels meet a label selector (apimachinery: LabelSelectorAsSelector). One that the API would not take, with an
 * operator that it does not know there or without the values that an operator needs, meets nothing.
 */
export function matchesLabelSelector(selector: LabelSelector, labels: Labels): boolean {
  return (
    hasLabels(labels, selector.matchLabels) &&
    selector.matchExpressions.every(
      (requirement) =>
        labelRequirementFault(requirement) === undefined && matches(requirement, labels.get(requirement.key)),
    )
  );
}

/** Whether labels hold all the wanted ones: a pod's nodeSelector. */
export function hasLabels(labels: Labels, wanted: Labels): boolean {
  for (const [key, value] of wanted) {
    if (labels.get(key) !== value) return false;
  }
  return true;
}

/**
 * Whether a node meets one of the terms of a required node affinity. A term that says nothing is met by none, and so is one with
 * a requirement that the API would not take (component-helpers: NodeSelector).
 */
export function matchesNodeTerms(terms: readonly NodeSelectorTerm[], node: ClusterNode): boolean {
  return terms.some(
    ({ matchExpressions, matchFields }) =>
      matchExpressions.length + matchFields.length > 0 &&
      matchExpressions.every(
        (requirement) =>
          nodeRequirementFault(requirement) === undefined &&
          matches(requirement, node.labels.get(requirement.key)),
      ) &&
      matchFields.every(
        (requirement) => fieldRequirementFault(requirement) === undefined && matches(requirement, node.name),
      ),
  );
}

/** `value` is undefined where the label is absent, which meets NotIn and DoesNotExist. */
function matches({ operator, values }: SelectorRequirement, value: string | undefined): boolean {
  switch (operator) {
    case 'In':
      return value !== undefined && values.includes(value);
    case 'NotIn':
      return value === undefined || !values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
    case 'Gt':
      return compares(value, values, (label, bound) => label > bound);
    case 'Lt':
      return compares(value, values, (label, bound) => label < bound);
    default:
      return false;
  }
}

function compares(
  value: string | undefined,
  values: readonly string[],
  holds: (label: bigint, bound: bigint) => boolean,
): boolean {
  const label = integerOf(value);
  const bound = values.length === 1 ? integerOf(values[0]) : undefined;
  return label !== undefined && bound !== undefined && holds(label, bound);
}

/** What the API has against a label selector (ValidateLabelSelector), as the end of a sentence; undefined where it takes it. */
export function labelSelectorFault({ matchExpressions }: LabelSelector): string | undefined {
  return firstFault(matchExpressions, labelRequirementFault);
}

/** What the API has against the terms of a required node affinity (ValidateNodeSelector); undefined where it takes them. */
export function nodeTermsFault(terms: readonly NodeSelectorTerm[]): string | undefined {
  if (terms.length === 0) return 'has no terms';
  return firstFault(
    terms,
    ({ matchExpressions, matchFields }) =>
      firstFault(matchExpressions, nodeRequirementFault) ?? firstFault(matchFields, fieldRequirementFault),
  );
}

/** What is wrong with a requirement on labels, where no numbers can be compared. */
export function labelRequirementFault(requirement: SelectorRequirement): string | undefined {
  return setFault(requirement, 'In, NotIn, Exists and DoesNotExist');
}

/** What is wrong with a requirement on the labels of a node. */
export function nodeRequirementFault(requirement: SelectorRequirement): string | undefined {
  const { operator, values } = requirement;
  if (operator !== 'Gt' && operator !== 'Lt') {
    return setFault(requirement, 'In, NotIn, Exists, DoesNotExist, Gt and Lt');
  }
  return values.length === 1 && integerOf(values[0]) !== undefined
    ? undefined
    : `has the operator ${operator} without one whole number`;
}

/** What is wrong with a requirement on the fields of a node: only metadata.name can be asked for, and only with one value. */
export function fieldRequirementFault({ key, operator, values }: SelectorRequirement): string | undefined {
  if (key !== 'metadata.name') return `asks for the field ${JSON.stringify(key)}; only metadata.name is one`;
  return (operator === 'In' || operator === 'NotIn') && values.length === 1
    ? undefined
    : 'asks for metadata.name by more than In or NotIn with one value';
}

/** An int64 as Go reads it in base 10. */
export function integerOf(text: string | undefined): bigint | undefined {
  if (text === undefined || !/^[+-]?[0-9]{1,40}$/.test(text)) return undefined;
  const integer = text.startsWith('-') ? -BigInt(text.slice(1)) : BigInt(text.replace('+', ''));
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

function setFault({ operator, values }: SelectorRequirement, known: string): string | undefined {
  switch (operator) {
    case 'In':
    case 'NotIn':
      return values.length > 0 ? undefined : `has the operator ${operator} without values`;
    case 'Exists':
    case 'DoesNotExist':
      return values.length === 0 ? undefined : `has the operator ${operator} with values`;
    default:
      return `has the operator ${JSON.stringify(operator)}; there are ${known}`;
  }
}

function firstFault<T>(items: readonly T[], faultOf: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const fault = faultOf(item);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/** What the API would refuse of a pod's required node affinity; a file that it never saw may have it. */
export function affinityWarnings(pod: SchedulingPod): readonly Warning[] {
  const { requiredNodeTerms: terms } = pod;
  const fault = terms && nodeTermsFault(terms);
  if (fault === undefined) return [];
  const called = podName(pod);
  const message = `pod ${called}: its required node affinity ${fault}; the API refuses that, and no node meets ${terms?.length === 0 ? 'it' : 'such a term'} here`;
  return [podWarning('node-affinity-refused', called, message)];
}

/** Which budgets have a selector that the API would refuse: they protect nobody. */
export function budgetWarnings(budgets: readonly PodDisruptionBudget[]): readonly Warning[] {
  return budgets.flatMap(({ namespace, name, selector }) => {
    const fault = selector && labelSelectorFault(selector);
    if (fault === undefined) return [];
    const message = `PodDisruptionBudget ${namespace}/${name}: its selector ${fault}; the API refuses that, and it matches no pod here`;
    return [warning('budget-selector-refused', message)];
  });
}
