import { parseDuration } from '../numbers/duration.ts';
import { parseQuantity, type Quantity } from '../numbers/quantity.ts';
import { asList, asRecord, asString, type PlainValue, valueIn } from '../text/plain-value.ts';

/*
 * Typed access to a configuration by a dotted field name, such as `memorySwap.swapBehavior`. A value of the wrong type
 * reads as absent, since type-check.ts reports it.
 */

type Value = PlainValue | undefined;

/** The value of a field; undefined if it is missing or null. */
export function fieldAt(value: Value, field: string): Value {
  return valueIn(value, field.split('.')) ?? undefined;
}

export function textAt(value: Value, field: string): string {
  return asString(fieldAt(value, field)) ?? '';
}

export function listAt(value: Value, field: string): readonly PlainValue[] {
  return asList(fieldAt(value, field)) ?? [];
}

export function entriesAt(value: Value, field: string): readonly (readonly [string, PlainValue])[] {
  return Object.entries(asRecord(fieldAt(value, field)) ?? {});
}

export function numberAt(value: Value, field: string): number | undefined {
  const found = fieldAt(value, field);
  return typeof found === 'number' || typeof found === 'bigint' ? Number(found) : undefined;
}

export function durationMsAt(value: Value, field: string): number | undefined {
  const duration = parseDuration(textAt(value, field));
  return duration.ok ? duration.value : undefined;
}

export function asQuantity(value: Value): Quantity | undefined {
  const quantity = parseQuantity(typeof value === 'object' ? '' : String(value).trim());
  return quantity.ok ? quantity.value : undefined;
}

/** Go's strconv.ParseBool; undefined for any other text. */
export function parseBoolean(text: string): boolean | undefined {
  if (/^(?:1|t|T|true|True|TRUE)$/.test(text)) return true;
  return /^(?:0|f|F|false|False|FALSE)$/.test(text) ? false : undefined;
}
