import type { SelectorRequirement } from '#agent/model/selector.ts';

/** Formats one requirement of a selector, such as `pool in (db,cache)` or `!spot`. */
export function requirementText({ key, operator, values }: SelectorRequirement): string {
  if (operator === 'Exists') return key;
  return operator === 'DoesNotExist' ? `!${key}` : `${key} ${operator.toLowerCase()} (${values.join(',')})`;
}
