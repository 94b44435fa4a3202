import { ANNOTATION_PREFIX, type Pod } from '#agent/model/pod.ts';
import {
  EVICT_VALUES,
  type OverrideName,
  type OverrideSettings,
  type OverrideValues,
  PROTECTIONS,
} from '#config/nodeqos/overrides.ts';
import { parseSizeOrMax } from '#config/nodeqos/value-schemas.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';

interface Syntax<T> {
  /** The valid values, worded to complete the message "write ...". */
  readonly expected: string;
  readonly parse: (text: string) => T | undefined;
}

function oneOf<T extends string | boolean>(values: readonly T[]): Syntax<T> {
  return { expected: values.join(' or '), parse: (text) => values.find((value) => String(value) === text) };
}

function parseFactor(text: string): number | undefined {
  const factor = Number(text);
  return /^[0-9.]+$/.test(text) && factor > 0 && factor <= 1 ? factor : undefined;
}

const SIZE = { expected: 'a size such as 512Mi, or max', parse: parseSizeOrMax };

const SYNTAX: { readonly [N in OverrideName]: Syntax<OverrideValues[N]> } = {
  'memory-high': SIZE,
  'throttling-factor': { expected: 'a number above 0 and at most 1', parse: parseFactor },
  protection: oneOf(PROTECTIONS),
  'oom-group': oneOf([true, false]),
  'swap-max': SIZE,
  evict: oneOf(EVICT_VALUES),
};

export const OVERRIDE_NAMES = Object.keys(SYNTAX) as readonly OverrideName[];

/** The value of one of a pod's annotations, or why it is ignored; undefined if the pod does not have it. */
export function readAnnotation<N extends OverrideName>(
  pod: Pod,
  name: N,
  settings: OverrideSettings | undefined,
): Parsed<OverrideValues[N]> | undefined {
  const text = pod.annotations?.get(ANNOTATION_PREFIX + name)?.trim();
  if (text === undefined) return undefined;
  const value = SYNTAX[name].parse(text);
  if (value === undefined)
    return refused(`${JSON.stringify(text)} is not valid; write ${SYNTAX[name].expected}`);
  const why = whyForbidden(name === 'evict' ? `evict-${text}` : name, pod.namespace, settings);
  return why === undefined ? parsed(value) : refused(why);
}

function whyForbidden(
  permission: string,
  namespace: string,
  settings: OverrideSettings | undefined,
): string | undefined {
  if (permission === 'evict-default') return undefined;
  const { allow = [], namespaces = [] } = settings?.annotations ?? {};
  if (!allow.some((one) => one === permission))
    return `overrides.annotations.allow of this node does not list ${permission}`;
  return namespaces.length === 0 || namespaces.includes(namespace)
    ? undefined
    : `overrides.annotations.namespaces of this node does not list ${namespace}`;
}
