// Values of nodeqos.yaml that are valid, but cannot be what was meant.
import type { ConfigProblem, Diagnostic } from '../diagnostic.ts';
import { sizeWarnings } from '../numbers/missing-unit.ts';
import { diagnosticIn, type Source } from '../source.ts';
import { labelValueProblem, qualifiedNameProblem } from '../taints/taint.ts';
import { asList, asRecord, type PlainRecord, valueIn } from '../text/plain-value.ts';
import type { NodeQosDocument } from './schema.ts';

const PROTECTED_LABELS = ['eviction', 'protected', 'labels'];
/** The size settings that are checked for a missing unit. reclaim.maxBytes has a warning of its own. */
const SIZES = [
  ['audit', 'maxBytes'],
  ['trace', 'maxBytes'],
  ['overrides', 'annotations', 'minMemoryHigh'],
  ['overrides', 'annotations', 'maxSwap'],
];
const SIZES_OF_RULE = [
  ['set', 'memory-high'],
  ['set', 'swap-max'],
];

/** Warns of sizes without a unit. It takes the raw configuration, since a parsed size no longer shows its unit. */
export function sizesWithoutUnit(explicit: PlainRecord): readonly ConfigProblem[] {
  const rules = asList(valueIn(explicit, ['overrides', 'rules'])) ?? [];
  const ofRules = rules.flatMap((_, index) =>
    SIZES_OF_RULE.map((path) => ['overrides', 'rules', index, ...path]),
  );
  return [...SIZES, ...ofRules].flatMap((path) => {
    const value = valueIn(explicit, path);
    return typeof value === 'string' || typeof value === 'number' ? sizeWarnings(path, String(value)) : [];
  });
}

/** Warns of labels that Kubernetes would reject, and that therefore match no pod. */
export function impossibleLabels({ eviction, overrides }: NodeQosDocument): readonly ConfigProblem[] {
  return [
    ...labelProblems(eviction.protected.labels, PROTECTED_LABELS),
    ...overrides.rules.flatMap(({ labels }, index) =>
      labelProblems(labels, ['overrides', 'rules', index, 'labels']),
    ),
  ];
}

function labelProblems(
  labels: Readonly<Record<string, string>>,
  path: ConfigProblem['path'],
): readonly ConfigProblem[] {
  return Object.entries(labels).flatMap(([key, value]) => {
    const problem = qualifiedNameProblem(key) ?? labelValueProblem(value);
    if (problem === undefined) return [];
    const message = `matches no pod, since ${problem}; write one exact label as key: value, and for several values add one entry to overrides.rules for each`;
    return [{ path: [...path, key], message }];
  });
}

/** Warns of a protected label without a value. Null deletes the key, which makes sense only if an earlier file has set it. */
export function labelsWithoutValue(sources: readonly Source[]): readonly Diagnostic[] {
  const message = 'has no value, so it protects no pod; write the value of the label, or "" if that is empty';
  return sources.flatMap((source, index) =>
    Object.entries(asRecord(valueIn(source.record, PROTECTED_LABELS)) ?? {}).flatMap(([key, value]) => {
      const path = [...PROTECTED_LABELS, key];
      const wasSet = sources.slice(0, index).some(({ record }) => typeof valueIn(record, path) === 'string');
      return value === null && !wasSet ? [diagnosticIn([source], { path, message })] : [];
    }),
  );
}
