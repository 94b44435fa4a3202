import type {
  LabelSelector,
  Labels,
  NodeSelectorTerm,
  PodAffinity,
  PodAffinityTerm,
  SelectorRequirement,
  SpreadConstraint,
  Weighted,
} from '#agent/model/selector.ts';
import { InvalidFieldError, type ObjectFields } from '#agent/observe/files/fields.ts';

// Every reader here throws InvalidFieldError.

export const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';

/** The label selector below `key`; undefined if it is absent, which is not the same as empty. */
export function readLabelSelector(parent: ObjectFields, key: string): LabelSelector | undefined {
  if (!parent.has(key)) return undefined;
  const selector = parent.map(key);
  return {
    matchLabels: selector.texts('matchLabels'),
    matchExpressions: readRequirements(selector, 'matchExpressions'),
  };
}

/** The terms of the node selector below `key`; undefined if it is absent. */
export function readNodeTerms(parent: ObjectFields, key: string): readonly NodeSelectorTerm[] | undefined {
  return parent.has(key) ? parent.map(key).maps('nodeSelectorTerms').map(readNodeTerm) : undefined;
}

export function readPreferredNodeTerms(nodeAffinity: ObjectFields): readonly Weighted<NodeSelectorTerm>[] {
  return nodeAffinity
    .maps(PREFERRED)
    .map((one) => ({ term: readNodeTerm(one.map('preference')), weight: weightOf(one) }));
}

function weightOf(preference: ObjectFields): number {
  return Number(preference.integer('weight', 32) ?? 0n);
}

function readNodeTerm(term: ObjectFields): NodeSelectorTerm {
  return {
    matchExpressions: readRequirements(term, 'matchExpressions'),
    matchFields: readRequirements(term, 'matchFields'),
  };
}

function readRequirements(fields: ObjectFields, key: string): readonly SelectorRequirement[] {
  return fields.maps(key).map((requirement) => ({
    key: requirement.text('key') ?? '',
    operator: requirement.text('operator') ?? '',
    values: requirement.textItems('values'),
  }));
}

/** The inter-pod part of spec.affinity; undefined if it has no terms. `labels` are the pod's own. */
export function readPodAffinity(affinity: ObjectFields, labels: Labels): PodAffinity | undefined {
  const readTerm = (term: ObjectFields): PodAffinityTerm => ({
    topologyKey: term.text('topologyKey') ?? '',
    selector: readPodSelector(term, labels),
    namespaces: term.textItems('namespaces'),
    namespaceSelector: readLabelSelector(term, 'namespaceSelector'),
  });
  const readPreferred = (fields: ObjectFields, sign: number): readonly Weighted<PodAffinityTerm>[] =>
    fields
      .maps(PREFERRED)
      .map((one) => ({ term: readTerm(one.map('podAffinityTerm')), weight: sign * weightOf(one) }));
  const near = affinity.map('podAffinity');
  const away = affinity.map('podAntiAffinity');
  const required = near.maps(REQUIRED).map(readTerm);
  const requiredAnti = away.maps(REQUIRED).map(readTerm);
  const preferred = [...readPreferred(near, 1), ...readPreferred(away, -1)];
  return required.length + requiredAnti.length + preferred.length === 0
    ? undefined
    : { required, requiredAnti, preferred };
}

export function readSpreadConstraint(constraint: ObjectFields, labels: Labels): SpreadConstraint {
  return {
    topologyKey: constraint.text('topologyKey') ?? '',
    maxSkew: Number(constraint.integer('maxSkew', 32) ?? 0n),
    isRequired: oneOf(constraint, 'whenUnsatisfiable', 'DoNotSchedule', 'ScheduleAnyway') === 'DoNotSchedule',
    selector: readPodSelector(constraint, labels),
    minDomains: Number(constraint.integer('minDomains', 32) ?? 1n),
    honorsNodeAffinity: oneOf(constraint, 'nodeAffinityPolicy', 'Honor', 'Ignore') === 'Honor',
    honorsTaints: oneOf(constraint, 'nodeTaintsPolicy', 'Ignore', 'Honor') === 'Honor',
  };
}

function oneOf(fields: ObjectFields, key: string, byDefault: string, other: string): string {
  const text = fields.text(key) ?? byDefault;
  if (text === byDefault || text === other) return text;
  throw new InvalidFieldError(
    [...fields.path, key],
    `${JSON.stringify(text)} is not valid; write ${byDefault} or ${other}`,
  );
}

/**
 * Reads a term's selector, and merges `matchLabelKeys` and `mismatchLabelKeys` into it. The API server does that when it creates a
 * pod, but a manifest has not been through that yet.
 */
function readPodSelector(fields: ObjectFields, labels: Labels): LabelSelector | undefined {
  const selector = readLabelSelector(fields, 'labelSelector');
  if (selector === undefined) return undefined;
  const { matchLabels, matchExpressions } = selector;
  const unmerged = (field: string, operator: string): readonly SelectorRequirement[] =>
    fields.textItems(field).flatMap((key) => {
      const value = labels.get(key);
      const isMerged = matchExpressions.some((one) => one.key === key && one.operator === operator);
      return value === undefined || isMerged ? [] : [{ key, operator, values: [value] }];
    });
  return {
    matchLabels,
    matchExpressions: [
      ...matchExpressions,
      ...unmerged('matchLabelKeys', 'In'),
      ...unmerged('mismatchLabelKeys', 'NotIn'),
    ],
  };
}
