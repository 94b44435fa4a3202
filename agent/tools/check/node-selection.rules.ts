// The nodes on which a DaemonSet's pods can run, and whether two DaemonSets share any.

import type { SelectorRequirement } from '#agent/model/selector.ts';
import { entriesAt, listAt, textAt } from '#config/kubelet/values.ts';
import { asString, type PlainValue } from '#config/text/plain-value.ts';
import { integerOf, meetsRequirement, requirementText } from '../shared/requirement.rules.ts';

export interface NodeSelection {
  /** The requirements of `nodeSelector`, each with one value. */
  readonly labels: readonly SelectorRequirement[];
  /** The alternatives of the required node affinity. Without an affinity, there is one, which requires nothing. */
  readonly terms: readonly (readonly SelectorRequirement[])[];
}

/** The shipped manifests have these requirements only to exclude nodes on which no agent can run. */
const IMPLIED: ReadonlySet<string> = new Set([
  'kubernetes.io/os=linux',
  'eks.amazonaws.com/compute-type notin (fargate)',
]);

const REQUIRED_TERMS =
  'affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';

export function nodeSelectionOf(pod: PlainValue | undefined): NodeSelection {
  const labels = entriesAt(pod, 'nodeSelector').map(([key, value]) => ({
    key,
    operator: 'In',
    values: [asString(value) ?? ''],
  }));
  // A term without requirements matches no node.
  const terms = listAt(pod, REQUIRED_TERMS)
    .map((term) => [...listAt(term, 'matchExpressions'), ...listAt(term, 'matchFields')].map(requirementOf))
    .filter((term) => term.length > 0);
  return { labels, terms: terms.length === 0 ? [[]] : terms };
}

function requirementOf(requirement: PlainValue): SelectorRequirement {
  return {
    key: textAt(requirement, 'key'),
    operator: textAt(requirement, 'operator'),
    values: listAt(requirement, 'values').map((value) => asString(value) ?? ''),
  };
}

/** Selectors in kubectl's syntax, of which a node must match one to get the pod. Empty if its labels do not matter. */
export function kubectlSelectors({ labels, terms }: NodeSelection): readonly string[] {
  const equalities = labels.map(({ key, values }) => `${key}=${values.join(',')}`);
  const selectors = terms.map((term) =>
    [...equalities, ...term.map(kubectlRequirement)].filter((text) => !IMPLIED.has(text)).join(','),
  );
  return selectors.includes('') ? [] : selectors;
}

function kubectlRequirement(requirement: SelectorRequirement): string {
  const { key, operator, values } = requirement;
  if (operator === 'Gt') return `${key}>${values.join(',')}`;
  return operator === 'Lt' ? `${key}<${values.join(',')}` : requirementText(requirement);
}

/**
 * The labels, as `key=value`, of a node that both select; undefined if no such node can exist. Tolerations cannot keep two
 * DaemonSets apart, since both run on a node without taints.
 */
export function sharedNodeLabels(one: NodeSelection, other: NodeSelection): readonly string[] | undefined {
  return one.terms
    .flatMap((term) =>
      other.terms.map((otherTerm) => labelsMeeting([...one.labels, ...other.labels, ...term, ...otherTerm])),
    )
    .find((labels) => labels !== undefined)
    ?.filter((label) => !IMPLIED.has(label));
}

function labelsMeeting(requirements: readonly SelectorRequirement[]): readonly string[] | undefined {
  const labels: string[] = [];
  for (const key of new Set(requirements.map((requirement) => requirement.key))) {
    const ofKey = requirements.filter((requirement) => requirement.key === key);
    const meetsAll = (value?: string): boolean => ofKey.every((one) => meetsRequirement(one, value));
    if (meetsAll()) continue;
    const value = valuesWorthTrying(ofKey).find(meetsAll);
    if (value === undefined) return undefined;
    labels.push(`${key}=${value}`);
  }
  return labels;
}

/** If any value meets the requirements, so does one that they name, an integer next to such a value, or one that they do not name. */
function valuesWorthTrying(requirements: readonly SelectorRequirement[]): readonly string[] {
  const named = requirements.flatMap(({ values }) => values);
  const integers = named.flatMap((value) => integerOf(value) ?? []);
  let unnamed = 'other';
  while (named.includes(unnamed)) unnamed += '-value';
  return [...named, ...integers.flatMap((integer) => [`${integer - 1n}`, `${integer + 1n}`]), unnamed];
}
