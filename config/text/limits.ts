/** Sizes above which an input is rejected. docs/reference/inputs.md explains them. */
const MIB = 1024 * 1024;

export const MAX_YAML_BYTES: number = 64 * MIB;
/** The longest string that V8 can hold. */
export const MAX_JSON_BYTES: number = 512 * MIB - 24;
/** A List in a regular file is parsed a few items at a time, so it never is one string. */
export const MAX_JSON_LIST_BYTES: number = 2048 * MIB;

/** Whether a text starts as a JSON document does, which decides the limit that applies to it. */
export function startsLikeJson(text: string): boolean {
  return /^\s*[[{]/.test(text);
}
