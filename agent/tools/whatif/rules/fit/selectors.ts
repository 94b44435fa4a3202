import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterNode, PodDisruptionBudget, SchedulingPod } from '#agent/model/cluster.ts';
import type { LabelSelector, Labels, NodeSelectorTerm, SelectorRequirement } from '#agent/model/selector.ts';
import { integerOf, meetsRequirement, requirementText } from '#agent/tools/shared/requirement.rules.ts';
import { type Notice, remark } from '../notice.ts';

/**
 * Whether labels match a selector (apimachinery: LabelSelectorAsSelector). An invalid selector (unknown operator, missing
 * values) matches nothing.
 */
export function matchesLabelSelector(selector: LabelSelector, labels: Labels): boolean {
  return (
    hasLabels(labels, selector.matchLabels) &&
    selector.matchExpressions.every(
      (requirement) =>
        labelRequirementProblem(requirement) === undefined &&
        meetsRequirement(requirement, labels.get(requirement.key)),
    )
  );
}

/** Whether all wanted labels are present, as for a pod's nodeSelector. */
export function hasLabels(labels: Labels, wanted: Labels): boolean {
  for (const [key, value] of wanted) {
    if (labels.get(key) !== value) return false;
  }
  return true;
}

/**
 * Whether a node matches any term of a required node affinity. Empty and invalid terms match no node (component-helpers:
 * NodeSelector).
 */
export function matchesNodeTerms(terms: readonly NodeSelectorTerm[], node: ClusterNode): boolean {
  return terms.some(
    ({ matchExpressions, matchFields }) =>
      matchExpressions.length + matchFields.length > 0 &&
      matchExpressions.every(
        (requirement) =>
          nodeRequirementProblem(requirement) === undefined &&
          meetsRequirement(requirement, node.labels.get(requirement.key)),
      ) &&
      matchFields.every(
        (requirement) =>
          fieldRequirementProblem(requirement) === undefined && meetsRequirement(requirement, node.name),
      ),
  );
}

/** A selector as kubectl writes it. */
export function selectorText(selector: LabelSelector | undefined): string {
  if (selector === undefined) return 'nothing';
  const parts = [
    ...[...selector.matchLabels].map(([key, value]) => `${key}=${value}`),
    ...selector.matchExpressions.map(requirementText),
  ];
  return parts.length === 0 ? 'anything' : parts.join(',');
}

export function nodeTermsText(terms: readonly NodeSelectorTerm[]): string {
  return terms
    .map((term) => [...term.matchExpressions, ...term.matchFields].map(requirementText).join(','))
    .join(' or ');
}

/** Why the API would reject a label selector (ValidateLabelSelector), as the end of a message; undefined if it is valid. */
export function labelSelectorProblem(selector: LabelSelector | undefined): string | undefined {
  return firstProblem(selector?.matchExpressions ?? [], labelRequirementProblem);
}

/** Why the API would reject the terms of a required node affinity (ValidateNodeSelector); undefined if they are valid. */
function nodeTermsProblem(terms: readonly NodeSelectorTerm[]): string | undefined {
  if (terms.length === 0) return 'has no terms';
  return firstProblem(
    terms,
    ({ matchExpressions, matchFields }) =>
      firstProblem(matchExpressions, nodeRequirementProblem) ??
      firstProblem(matchFields, fieldRequirementProblem),
  );
}

/** Validates a label selector requirement, which allows no numeric operators. */
function labelRequirementProblem(requirement: SelectorRequirement): string | undefined {
  return setProblem(requirement, 'In, NotIn, Exists and DoesNotExist');
}

/** Validates a requirement on node labels. */
function nodeRequirementProblem(requirement: SelectorRequirement): string | undefined {
  const { operator, values } = requirement;
  if (operator !== 'Gt' && operator !== 'Lt') {
    return setProblem(requirement, 'In, NotIn, Exists, DoesNotExist, Gt and Lt');
  }
  return values.length === 1 && integerOf(values[0]) !== undefined
    ? undefined
    : `has the operator ${operator}, which needs exactly one integer`;
}

/** Validates a requirement on node fields: only metadata.name is supported, with exactly one value. */
function fieldRequirementProblem({ key, operator, values }: SelectorRequirement): string | undefined {
  if (key !== 'metadata.name')
    return `selects on the field ${JSON.stringify(key)}; only metadata.name is supported`;
  return (operator === 'In' || operator === 'NotIn') && values.length === 1
    ? undefined
    : 'selects on metadata.name, which supports only In or NotIn with one value';
}

function setProblem({ operator, values }: SelectorRequirement, known: string): string | undefined {
  switch (operator) {
    case 'In':
    case 'NotIn':
      return values.length > 0 ? undefined : `has the operator ${operator} without values`;
    case 'Exists':
    case 'DoesNotExist':
      return values.length === 0 ? undefined : `has the operator ${operator} with values`;
    default:
      return `has the operator ${JSON.stringify(operator)}; the valid operators are ${known}`;
  }
}

function firstProblem<T>(
  items: readonly T[],
  problemOf: (item: T) => string | undefined,
): string | undefined {
  for (const item of items) {
    const problem = problemOf(item);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** Warns about an invalid required node affinity, which can occur in a manifest that never went through the API. */
export function affinityWarnings(pod: SchedulingPod): readonly Notice[] {
  const { requiredNodeTerms: terms } = pod;
  const problem = terms && nodeTermsProblem(terms);
  if (problem === undefined) return [];
  const label = podName(pod);
  const message = `pod ${label}: its required node affinity ${problem}; the API rejects that, and no node matches ${terms?.length === 0 ? 'it' : 'such a term'} here`;
  return [{ ...remark('node-affinity-refused', message), pod: label }];
}

/** Warns about budgets with an invalid selector: they protect no pod. */
export function budgetWarnings(budgets: readonly PodDisruptionBudget[]): readonly Notice[] {
  return budgets.flatMap(({ namespace, name, selector }) => {
    const problem = labelSelectorProblem(selector);
    if (problem === undefined) return [];
    const message = `PodDisruptionBudget ${namespace}/${name}: its selector ${problem}; the API rejects that, and it matches no pod here`;
    return [remark('budget-selector-refused', message)];
  });
}
