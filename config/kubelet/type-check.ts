import type { ConfigProblem } from '../diagnostic.ts';
import { parseDuration } from '../numbers/duration.ts';
import { likelySize } from '../numbers/missing-unit.ts';
import { parseQuantity } from '../numbers/quantity.ts';
import { isCount, isSignal } from '../signal.ts';
import { likelyWord } from '../text/likely-word.ts';
import { isList, isRecord, type PlainValue, shownValue } from '../text/plain-value.ts';
import { formatPath, type KeyPath } from '../text/position.ts';
import { type FieldType, fieldInAnyCase, type KubeletFieldTypes } from './fields.ts';
import { fieldOfFlag, flagPairs } from './flags.ts';

export interface TypeProblems {
  readonly errors: readonly ConfigProblem[];
  /** Unknown keys, which the kubelet drops, and keys in the wrong letter case. */
  readonly unknown: readonly ConfigProblem[];
}

/**
 * Checks a value against the kubelet's Go types, as its decoder does: a number is not a string,
 * and null is the zero value except for durations. Reports all errors, not only the first.
 */
export function checkTypes(value: PlainValue, fields: KubeletFieldTypes, names: Sink['names']): TypeProblems {
  const errors: ConfigProblem[] = [];
  const unknown: ConfigProblem[] = [];
  checkValue(value, { kind: 'struct', fields }, [], { errors, unknown, names });
  return { errors, unknown };
}

interface Sink {
  /** Field names in a drop-in match in any letter case. */
  readonly names: 'exact' | 'any-case';
  readonly errors: ConfigProblem[];
  readonly unknown: ConfigProblem[];
}

function checkValue(value: PlainValue, type: FieldType, path: KeyPath, sink: Sink): void {
  if (value === null && type.kind !== 'duration') return;
  if (type.kind === 'list') {
    checkItems(value, type.item, path, sink);
  } else if (type.kind === 'map' || type.kind === 'struct') {
    checkEntries(value, type, path, sink);
  } else {
    const message = missingUnitProblem(value, path) ?? scalarProblem(value, type);
    if (message !== undefined) {
      sink.errors.push({ path, message });
    }
  }
}

/** Grace periods and sizes are declared as strings, but a bare number needs a unit rather than quotes. */
function missingUnitProblem(value: PlainValue, [field, key]: KeyPath): string | undefined {
  if (!isNumber(value) || typeof key !== 'string') return undefined;
  if (field === 'evictionSoftGracePeriod') return expected('duration', value);
  const isThreshold = isSignal(key) && !isCount(key);
  const isReservation =
    (field === 'kubeReserved' || field === 'systemReserved') &&
    (key === 'memory' || key === 'ephemeral-storage');
  const meant = isThreshold || isReservation ? likelySize(String(value), isThreshold) : undefined;
  return meant && `expected a string, got ${shownValue(value)}; write it with its unit, such as ${meant}`;
}

function checkItems(value: PlainValue, item: FieldType, path: KeyPath, sink: Sink): void {
  if (!isList(value)) {
    sink.errors.push({ path, message: expected('list', value) });
    return;
  }
  for (const [index, child] of value.entries()) {
    checkValue(child, item, [...path, index], sink);
  }
}

function checkEntries(
  value: PlainValue,
  type: Extract<FieldType, { kind: 'map' | 'struct' }>,
  path: KeyPath,
  sink: Sink,
): void {
  if (!isRecord(value)) {
    sink.errors.push({
      path,
      message: expected('map', value, type.kind === 'map' ? type.item : undefined),
    });
    return;
  }
  for (const [key, child] of Object.entries(value)) {
    const field = type.kind === 'map' ? type.item : fieldOf(type.fields, key, path, sink);
    if (field !== undefined) checkValue(child, field, [...path, key], sink);
  }
}

/** The type of the field that the kubelet decodes a key into. Reports a key that is not a field's exact name. */
function fieldOf(fields: KubeletFieldTypes, key: string, parent: KeyPath, sink: Sink): FieldType | undefined {
  if (Object.hasOwn(fields, key)) return fields[key];
  const field = sink.names === 'any-case' ? fieldInAnyCase(fields, key) : undefined;
  const path = [...parent, key];
  if (field === undefined) {
    const spelling = spellingRemedy(key, fields, parent);
    const place = `${parent.length === 0 ? 'KubeletConfiguration' : formatPath(parent)} has no such key: remove it or move it to where it belongs`;
    const message = `unknown field, which the kubelet ignores; ${spelling ?? typoRemedy(key, fields) ?? place}`;
    sink.unknown.push({ path, message, mayBeValidLater: spelling === undefined });
    return undefined;
  }
  const message = `has the wrong letter case, so the main file or a default may override it; write ${field.name}`;
  sink.unknown.push({ path, message });
  return field.type;
}

function spellingRemedy(key: string, fields: KubeletFieldTypes, parent: KeyPath): string | undefined {
  const meant = fieldInAnyCase(fields, key);
  if (meant !== undefined) return `names are case sensitive: write ${meant.name}`;
  const isTop = parent.length === 0;
  const flag = isTop ? fieldOfFlag(key) : fieldInAnyCase(fields, key.replace(/[-_]/g, ''));
  return flag && `fields are not named like flags: write ${flag.name}`;
}

/** A name that is much longer or shorter is no typo, but more likely a key of another level. */
function typoRemedy(key: string, fields: KubeletFieldTypes): string | undefined {
  const meant = likelyWord(
    key,
    Object.keys(fields).filter((name) => Math.abs(name.length - key.length) <= 2),
  );
  return meant && `did you mean ${meant}?`;
}

type ScalarType = Exclude<FieldType, { kind: 'list' | 'map' | 'struct' }>;

function scalarProblem(value: PlainValue, type: ScalarType): string | undefined {
  switch (type.kind) {
    case 'string':
    case 'time':
      return typeof value === 'string' ? undefined : expected('string', value);
    case 'boolean':
      return typeof value === 'boolean' ? undefined : expected('boolean', value);
    case 'float':
      return isNumber(value) ? undefined : expected('number', value);
    case 'integer':
      return integerProblem(value, type);
    case 'quantity':
      return quantityProblem(value);
    case 'duration':
      return durationProblem(value, type);
  }
}

function isNumber(value: PlainValue): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

function integerProblem(
  value: PlainValue,
  { min, max }: Extract<FieldType, { kind: 'integer' }>,
): string | undefined {
  if (!isNumber(value)) return expected('integer', value);
  if (typeof value === 'number' && !Number.isInteger(value)) {
    return `expected a whole number, got ${value}; remove the fraction`;
  }
  return value < min || value > max
    ? `${value} is out of range; use a number from ${min} to ${max}`
    : undefined;
}

function quantityProblem(value: PlainValue): string | undefined {
  if (isNumber(value)) return undefined;
  if (typeof value !== 'string') return expected('quantity', value);
  const quantity = parseQuantity(value.trim());
  return quantity.ok ? undefined : quantity.message;
}

function durationProblem(
  value: PlainValue,
  type: Extract<FieldType, { kind: 'duration' }>,
): string | undefined {
  if ((value === null && type.nullable) || (isNumber(value) && type.numbers)) return undefined;
  if (typeof value !== 'string') {
    return value === null
      ? 'expected a duration, got nothing; write one such as 30s, or remove the key'
      : expected('duration', value);
  }
  const duration = parseDuration(value);
  return duration.ok ? undefined : duration.message;
}

const TYPE_NAMES = {
  list: 'a list',
  map: 'a map',
  duration: 'a duration',
  string: 'a string',
  boolean: 'a boolean',
  number: 'a number',
  integer: 'a whole number',
  quantity: 'a quantity',
} as const;

type ExpectedType = keyof typeof TYPE_NAMES;

/** A type error: the expected type, the actual value, and the remedy. */
function expected(wanted: ExpectedType, value: PlainValue, item?: FieldType): string {
  return `expected ${TYPE_NAMES[wanted]}, got ${shownValue(value)}; ${flagSyntaxRemedy(wanted, value, item) ?? remedy(wanted, value)}`;
}

/** Shows a value that is written as for a flag, such as `memory.available<1Gi`, in YAML. */
function flagSyntaxRemedy(wanted: ExpectedType, value: PlainValue, item?: FieldType): string | undefined {
  if (typeof value !== 'string') return undefined;
  if (wanted === 'list' && value.includes(',')) return `write [${value.split(/, */).join(', ')}]`;
  if (wanted !== 'map' || !/[<=]/.test(value)) return undefined;
  const needsQuotes = (text: string): boolean =>
    !Number.isNaN(Number(text)) || (item?.kind === 'string' && isUnquoted(text, 'boolean'));
  const entries = flagPairs(value).map(([key, text]) => `${key}: ${needsQuotes(text) ? `"${text}"` : text}`);
  return `write {${entries.join(', ')}}`;
}

function remedy(wanted: ExpectedType, value: PlainValue): string {
  if (wanted === 'duration') return 'write it with its unit, such as "30s"';
  if (wanted === 'string' && (isNumber(value) || typeof value === 'boolean')) {
    return `put it in quotes: "${String(value)}"`;
  }
  if (value === 'nil') return 'to leave it unset, write null or remove the key';
  return typeof value === 'string' && isUnquoted(value, wanted)
    ? 'remove the quotes'
    : `write ${TYPE_NAMES[wanted]} or remove the key`;
}

/** Whether a string would have the expected type without its quotes. */
function isUnquoted(text: string, wanted: ExpectedType): boolean {
  if (wanted === 'boolean') return text === 'true' || text === 'false';
  return (wanted === 'number' || wanted === 'integer') && /^-?[0-9]+(?:\.[0-9]+)?$/.test(text);
}
