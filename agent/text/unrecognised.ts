// How every view shows a state or reason that only a newer agent knows. The page's bundle has this file too.

import type { Open } from '#config/text/open-enum.ts';

export function isKnown<T extends string>(known: readonly T[], value: Open<NoInfer<T>>): value is T {
  return known.some((one) => one === value);
}

export function unrecognisedText(value: string): string {
  return `"${value}" (not known to this version of nodeqos)`;
}

/** The label of a known value. Any other value is quoted, after `lead`. */
export function labelOf(labels: Readonly<Record<string, string>>, value: string, lead = ''): string {
  const label = Object.hasOwn(labels, value) ? labels[value] : undefined;
  return label ?? `${lead}${unrecognisedText(value)}`;
}
