import { stringify as stringifyJson } from 'lossless-json';
import { visibleJson } from './visible.ts';

/**
 * Serialises a document with bigints as exact integers, omitting undefined values; `indent` 0 is one line.
 * JSON.stringify is several times cheaper but has no bigint support, so it is used when every bigint fits a double,
 * which is nearly always, and lossless-json otherwise.
 */
export function jsonText(document: object, indent: 0 | 2): string {
  const inexact: bigint[] = [];
  const text = JSON.stringify(
    document,
    (_key, value: unknown) => {
      if (typeof value !== 'bigint') return value;
      if (value > MAX_SAFE || value < MIN_SAFE) inexact.push(value);
      return Number(value);
    },
    indent,
  );
  return visibleJson(inexact.length === 0 ? text : (stringifyJson(document, undefined, indent) ?? 'null'));
}

/** A text that is equal for equal parsed values. */
export function cacheKey(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // JSON.stringify throws if the value contains a bigint.
    return jsonText({ value }, 0);
  }
}

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);
const MIN_SAFE = BigInt(Number.MIN_SAFE_INTEGER);
