import type { Fault } from '../../finding.ts';
import type { PlainRecord } from '../../text/plain-value.ts';
import type { KeyPath } from '../../text/position.ts';
import { isGateOn } from '../gates.ts';
import { textAt } from '../values.ts';

/** One fault if the rule is broken, else none. `field` is a dotted name or a path. */
export function faultIf(isBroken: boolean, field: string | KeyPath, message: string): readonly Fault[] {
  return isBroken ? [{ path: typeof field === 'string' ? field.split('.') : field, message }] : [];
}

/** Checks enum fields; the empty string means the default. */
export function choiceFaults(
  configuration: PlainRecord,
  table: Readonly<Record<string, readonly string[]>>,
): readonly Fault[] {
  return Object.entries(table).flatMap(([field, choices]) => {
    const value = textAt(configuration, field);
    return faultIf(
      value !== '' && !choices.includes(value),
      field,
      `${JSON.stringify(value)} is not supported; write ${choices.join(' or ')}`,
    );
  });
}

/** A fault at `field`, which is in use, unless its feature gate is on. */
export function needsGate(
  configuration: PlainRecord,
  minor: number,
  field: string,
  gate: string,
): readonly Fault[] {
  const message = `needs the feature gate ${gate}, which is off in kubelet 1.${minor} with this configuration; turn it on or remove the setting`;
  return isGateOn(configuration, gate, minor)
    ? []
    : [{ path: field.split('.'), message, cause: ['featureGates', gate] }];
}
