// One requirement of a label or node selector.

import type { SelectorRequirement } from '#agent/model/selector.ts';

/** Formats one requirement of a selector, such as `pool in (db,cache)` or `!spot`. */
export function requirementText({ key, operator, values }: SelectorRequirement): string {
  if (operator === 'Exists') return key;
  return operator === 'DoesNotExist' ? `!${key}` : `${key} ${operator.toLowerCase()} (${values.join(',')})`;
}

/** `value` is undefined if the label is absent, which matches NotIn and DoesNotExist. */
export function meetsRequirement(
  { operator, values }: SelectorRequirement,
  value: string | undefined,
): boolean {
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
  test: (label: bigint, bound: bigint) => boolean,
): boolean {
  const label = integerOf(value);
  const bound = values.length === 1 ? integerOf(values[0]) : undefined;
  return label !== undefined && bound !== undefined && test(label, bound);
}

/** Parses a base-10 int64 as Go does. */
export function integerOf(text: string | undefined): bigint | undefined {
  if (text === undefined || !/^[+-]?[0-9]{1,40}$/.test(text)) return undefined;
  const integer = text.startsWith('-') ? -BigInt(text.slice(1)) : BigInt(text.replace('+', ''));
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}
