import type { ConfigProblem } from '#config/diagnostic.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { likelyWord } from '../../text/likely-word.ts';
import { isGateOn } from '../gates.ts';
import { textAt } from '../values.ts';

/** Checks enum fields; the empty string means the default. A later release may add a value, but none that differs only in case. */
export function choiceProblems(
  configuration: PlainRecord,
  table: Readonly<Record<string, readonly string[]>>,
): readonly ConfigProblem[] {
  return Object.entries(table).flatMap(([field, choices]) => {
    const value = textAt(configuration, field);
    if (value === '' || choices.includes(value)) return [];
    const meant = likelyWord(value, choices);
    const isMistyped = meant?.toLowerCase() === value.toLowerCase();
    const remedy =
      meant === undefined || isMistyped ? `write ${choices.join(' or ')}` : `did you mean ${meant}?`;
    return {
      path: field.split('.'),
      message: `${JSON.stringify(value)} is not supported; ${remedy}`,
      mayBeValidLater: !isMistyped,
    };
  });
}

/** Reports `field`, which the configuration uses, if its feature gate is off. */
export function needsGate(
  configuration: PlainRecord,
  minor: number,
  field: string,
  gate: string,
): readonly ConfigProblem[] {
  const message = `needs the feature gate ${gate}, which is off in kubelet 1.${minor} with this configuration; turn it on or remove the setting`;
  if (isGateOn(configuration, gate, minor)) return [];
  const needs = [`featureGates.${gate}`];
  return [{ path: field.split('.'), message, cause: ['featureGates', gate], needs, mayBeValidLater: true }];
}
