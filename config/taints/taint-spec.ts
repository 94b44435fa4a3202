import { type Parsed, parsed, refused } from '../result.ts';
import { labelValueFault, qualifiedNameFault, TAINT_EFFECTS, type Taint } from './taint.ts';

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
export function parseTaintAddition(text: string): Parsed<Taint> {
  if (text.endsWith('-')) {
    return refused(`${shown(text)} ends in a dash, which removes a taint; leave out the dash to add it`);
  }
  const spec = parseSpec(text, text);
  if (!spec.ok) return spec;
  const { key, value, effect } = spec.value;
  return effect === undefined
    ? refused(`${shown(text)} is missing the taint effect; write key=value:NoSchedule or key:NoSchedule`)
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
  const key = qualifiedNameFault(spec.key);
  if (key !== undefined)
    return refused(`${shown(text)} is not a valid taint: ${shown(spec.key)} is not a valid key: ${key}`);
  const value = labelValueFault(spec.value);
  return value === undefined
    ? parsed(spec)
    : refused(`${shown(text)} is not a valid taint: ${shown(spec.value)} is not a valid value: ${value}`);
}

function shown(text: string): string {
  return JSON.stringify(text);
}
