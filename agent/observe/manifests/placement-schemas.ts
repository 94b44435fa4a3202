import { strictInteger, TOLERATION_OPERATORS } from '#agent/decide/taints/tolerations.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { labelValueProblem, qualifiedNameProblem, TAINT_EFFECTS } from '#config/taints/taint.ts';
import type { ObjectFields } from '../files/fields.ts';
import {
  integer,
  type ManifestFieldCheck,
  type ManifestProblem,
  type ManifestSchema,
  manifestError,
  manifestWarning,
  oneOf,
  text,
  textIncludingEmpty,
  texts,
} from './manifest-schema.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';
const KEY = text(qualifiedNameProblem);
const WEIGHT = integer(1, 100);
const POLICY = textIncludingEmpty(oneOf('Honor', 'Ignore'));
const SET_OPERATORS = ['In', 'NotIn', 'Exists', 'DoesNotExist'];

/** RFC 1123, for namespaces, containers and volumes. */
export function dnsLabelProblem(name: string): string | undefined {
  return /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(name)
    ? undefined
    : `${JSON.stringify(name)} is not a name: lowercase letters, digits and - make one, at most 63 of them`;
}

export function subdomainProblem(name: string): string | undefined {
  return isDnsSubdomain(name)
    ? undefined
    : `${JSON.stringify(name)} is not a name: lowercase letters, digits, - and . make one`;
}

export const LABELS: ManifestFieldCheck = (owner, key) =>
  [...owner.texts(key)].flatMap(([name, value]) =>
    manifestError(owner.map(key), name, qualifiedNameProblem(name) ?? labelValueProblem(value)),
  );

function requirement(operators: readonly string[], values: ManifestFieldCheck, key = KEY): ManifestSchema {
  return {
    fields: { key, operator: text(oneOf(...operators)), values },
    required: ['key', 'operator'],
    rule: valueCountProblems,
  };
}

function valueCountProblems(one: ObjectFields): readonly ManifestProblem[] {
  const operator = one.text('operator') ?? '';
  const count = one.items('values').length;
  if (operator.endsWith('In')) return manifestError(one, 'values', count === 0 && `${operator} needs values`);
  return operator === 'Gt' || operator === 'Lt'
    ? manifestError(one, 'values', count !== 1 && `${operator} needs exactly one value`)
    : manifestError(one, 'values', count > 0 && `${operator} takes no values; remove them, or write In`);
}

export const LABEL_SELECTOR: ManifestSchema = {
  fields: { matchLabels: LABELS, matchExpressions: [requirement(SET_OPERATORS, texts(labelValueProblem))] },
};

const NODE_NAME: ManifestFieldCheck = (owner, key) => {
  const [name, second] = owner.textItems(key);
  if (name === undefined) return [];
  return manifestError(
    owner,
    key,
    second === undefined ? subdomainProblem(name) : 'a field takes exactly one value',
  );
};

/** For an invalid value in a preferred term, the API only warns. */
const PREFERRED_VALUES: ManifestFieldCheck = (owner, key) =>
  owner.textItems(key).flatMap((value) => manifestWarning(owner, key, labelValueProblem(value)));

function nodeTerm(values: ManifestFieldCheck): ManifestSchema {
  return {
    fields: {
      matchExpressions: [requirement([...SET_OPERATORS, 'Gt', 'Lt'], values)],
      matchFields: [requirement(['In', 'NotIn'], NODE_NAME, text(oneOf('metadata.name')))],
    },
  };
}

const POD_TERM: ManifestSchema = {
  fields: {
    labelSelector: LABEL_SELECTOR,
    namespaceSelector: LABEL_SELECTOR,
    namespaces: texts(dnsLabelProblem),
    topologyKey: KEY,
    matchLabelKeys: texts(qualifiedNameProblem),
    mismatchLabelKeys: texts(qualifiedNameProblem),
  },
  required: ['topologyKey'],
  rule: keysWithoutSelector,
};

function keysWithoutSelector(term: ObjectFields): readonly ManifestProblem[] {
  const hasKeys = term.items('matchLabelKeys').length + term.items('mismatchLabelKeys').length > 0;
  if (term.has('labelSelector')) return [];
  return hasKeys
    ? manifestError(term, 'labelSelector', 'label keys need this field; add it')
    : manifestWarning(term, 'labelSelector', 'without a selector no pod matches; add one');
}

const POD_AFFINITY: ManifestSchema = {
  fields: {
    [REQUIRED]: [POD_TERM],
    [PREFERRED]: [
      { fields: { weight: WEIGHT, podAffinityTerm: POD_TERM }, required: ['weight', 'podAffinityTerm'] },
    ],
  },
};

export const AFFINITY: ManifestSchema = {
  fields: {
    nodeAffinity: {
      fields: {
        [REQUIRED]: {
          fields: { nodeSelectorTerms: [nodeTerm(texts(labelValueProblem))] },
          required: ['nodeSelectorTerms'],
        },
        [PREFERRED]: [
          { fields: { weight: WEIGHT, preference: nodeTerm(PREFERRED_VALUES) }, required: ['weight'] },
        ],
      },
    },
    podAffinity: POD_AFFINITY,
    podAntiAffinity: POD_AFFINITY,
  },
};

export const SPREAD_CONSTRAINT: ManifestSchema = {
  fields: {
    maxSkew: integer(1),
    minDomains: integer(1),
    whenUnsatisfiable: text(oneOf('DoNotSchedule', 'ScheduleAnyway')),
    labelSelector: LABEL_SELECTOR,
    matchLabelKeys: texts(qualifiedNameProblem),
    nodeAffinityPolicy: POLICY,
    nodeTaintsPolicy: POLICY,
  },
  others: 'topologyKey',
  required: ['maxSkew', 'topologyKey', 'whenUnsatisfiable'],
  rule: (one) => [
    ...keysWithoutSelector(one),
    ...manifestError(
      one,
      'minDomains',
      one.has('minDomains') &&
        one.text('whenUnsatisfiable') !== 'DoNotSchedule' &&
        'minDomains needs DoNotSchedule',
    ),
  ],
};

export const TOLERATION: ManifestSchema = {
  fields: {
    key: KEY,
    operator: text(oneOf(...TOLERATION_OPERATORS.filter(Boolean))),
    effect: text(oneOf(...TAINT_EFFECTS)),
  },
  others: 'value tolerationSeconds',
  rule: (one) => {
    const operator = one.text('operator') ?? 'Equal';
    const hasSeconds = one.has('tolerationSeconds');
    return [
      ...manifestError(
        one,
        'operator',
        operator !== 'Exists' && one.text('key') === undefined && 'write Exists, or add a key',
      ),
      ...manifestError(one, 'value', toleratedValueProblem(operator, one.text('value') ?? '')),
      ...manifestError(
        one,
        'effect',
        hasSeconds && one.text('effect') !== 'NoExecute' && 'tolerationSeconds needs NoExecute',
      ),
    ];
  },
};

function toleratedValueProblem(operator: string, value: string): string | false | undefined {
  if (operator === 'Equal') return labelValueProblem(value);
  return operator === 'Exists'
    ? value !== '' && 'Exists takes no value; remove it, or write Equal'
    : strictInteger(value) === undefined && `${operator} needs a whole number without leading zeros`;
}
