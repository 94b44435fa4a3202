import { type Parsed, parsed, refused } from '../result.ts';

/** A node taint, verbatim. */
export interface Taint {
  readonly key: string;
  /** Empty if the taint has no value. */
  readonly value: string;
  readonly effect: string;
}

/** The valid effects of a node taint; case sensitive. */
export const TAINT_EFFECTS: readonly string[] = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

/** What is wrong with a taint of a Node, and with which of its fields. */
interface TaintProblem {
  readonly field: keyof Taint;
  /** Names the value and a remedy, without a final full stop. */
  readonly message: string;
}

/** Why the API would reject a taint (validation of NodeSpec.taints); undefined if it is valid. */
export function taintProblem({ key, value, effect }: Taint): TaintProblem | undefined {
  const ofKey = qualifiedNameProblem(key);
  if (ofKey !== undefined)
    return { field: 'key', message: `${shown(key)} is not a valid taint key: ${ofKey}` };
  const ofValue = labelValueProblem(value);
  if (ofValue !== undefined) {
    return { field: 'value', message: `${shown(value)} is not a valid taint value: ${ofValue}` };
  }
  if (TAINT_EFFECTS.includes(effect)) return undefined;
  const what = effect === '' ? 'a taint needs an effect' : `${shown(effect)} is not a taint effect`;
  return { field: 'effect', message: `${what}; use one of ${TAINT_EFFECTS.join(', ')} (case sensitive)` };
}

function shown(text: string): string {
  return JSON.stringify(text);
}

const LONGEST_NAME = 63;
const LONGEST_PREFIX = 253;
/** Letters and digits, with dashes, underscores and dots between them. */
const NAME = /^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$/;
const SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

/**
 * Validates a label or taint key: a name of at most 63 characters with an optional DNS subdomain prefix and slash (API
 * conventions: qualified name). Returns the end of an error message, or undefined if it is valid.
 */
export function qualifiedNameProblem(text: string): string | undefined {
  const parts = text.split('/');
  if (parts.length > 2) return 'a key has at most one slash';
  const name = parts.at(-1) ?? '';
  const prefix = parts.length === 2 ? parts[0] : undefined;
  if (prefix !== undefined && (prefix.length > LONGEST_PREFIX || !SUBDOMAIN.test(prefix))) {
    return `a key prefix is a lowercase DNS name of at most ${LONGEST_PREFIX} characters`;
  }
  return name.length > LONGEST_NAME || !NAME.test(name)
    ? `a key is 1 to ${LONGEST_NAME} letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit`
    : undefined;
}

/** Validates a label or taint value, which may be empty; undefined if it is valid. */
export function labelValueProblem(text: string): string | undefined {
  return text.length > LONGEST_NAME || (text !== '' && !NAME.test(text))
    ? `a value is at most ${LONGEST_NAME} letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit`
    : undefined;
}

/** Selects the taints to remove, by key or by key and effect. */
export interface TaintRemoval {
  readonly key: string;
  /** Absent: every effect of the key. */
  readonly effect?: string;
}

/** A `kubectl taint` argument, for either adding or removing. */
interface TaintSpec {
  readonly key: string;
  readonly value: string;
  readonly effect?: string;
}

/** Parses `key[=value]:Effect`, as `kubectl taint` adds one. Rejects anything else, including a removal. */
export function parseTaintAddition(text: string, exampleEffect = 'NoSchedule'): Parsed<Taint> {
  if (text.endsWith('-')) {
    return refused(`${shown(text)} ends in a dash, which removes a taint; leave out the dash to add it`);
  }
  const spec = parseSpec(text, text);
  if (!spec.ok) return spec;
  const { key, value, effect } = spec.value;
  return effect === undefined
    ? refused(
        `${shown(text)} is missing the taint effect; write key=value:${exampleEffect} or key:${exampleEffect}`,
      )
    : parsed({ key, value, effect });
}

/**
 * Parses a `kubectl taint` removal: `key`, `key:Effect` or `key=value:Effect`, with an optional trailing dash. A value
 * must be valid but is ignored: key and effect select the taint.
 */
export function parseTaintRemoval(text: string): Parsed<TaintRemoval> {
  const spec = parseSpec(text.endsWith('-') ? text.slice(0, -1) : text, text);
  if (!spec.ok) return spec;
  const { key, effect } = spec.value;
  return parsed(effect === undefined ? { key } : { key, effect });
}

/**
 * Splits at `:` into at most two parts. Without a colon everything is the key, so `k=v` is invalid. `text` is the
 * original input, for messages.
 */
function parseSpec(spec: string, text: string): Parsed<TaintSpec> {
  const [left = '', effect, ...more] = spec.split(':');
  if (more.length > 0) return refused(`${shown(text)} is not a valid taint: it has more than one colon`);
  if (effect === undefined) return validateNames(text, { key: left, value: '' });
  if (!TAINT_EFFECTS.includes(effect)) {
    return refused(
      `${shown(text)} is not a valid taint: ${shown(effect)} is not an effect; use one of ${TAINT_EFFECTS.join(', ')} (case sensitive)`,
    );
  }
  const [key = '', value = '', ...rest] = left.split('=');
  if (rest.length > 0)
    return refused(`${shown(text)} is not a valid taint: it has more than one equals sign`);
  return validateNames(text, { key, value, effect });
}

function validateNames(text: string, spec: TaintSpec): Parsed<TaintSpec> {
  const key = qualifiedNameProblem(spec.key);
  if (key !== undefined)
    return refused(`${shown(text)} is not a valid taint: ${shown(spec.key)} is not a valid key: ${key}`);
  const value = labelValueProblem(spec.value);
  return value === undefined
    ? parsed(spec)
    : refused(`${shown(text)} is not a valid taint: ${shown(spec.value)} is not a valid value: ${value}`);
}
