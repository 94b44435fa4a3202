import { startsLikeJson } from '#config/text/limits.ts';

/** What is parsed in about a quarter of a second. */
const QUICK_JSON_BYTES = 8 * 1024 * 1024;
const QUICK_YAML_BYTES = 256 * 1024;

/**
 * Thrown inside `withQuickInputsOnly` instead of blocking the event loop. It is not a Failure: nothing is wrong with the
 * input.
 */
export class SlowInput extends Error {}

/** The share of that quarter of a second that is left; undefined while reading may take any time. */
let budget: number | undefined;

/** Runs `read`, and throws SlowInput as soon as it comes to a pipe, or to more text than is parsed quickly. Not reentrant. */
export async function withQuickInputsOnly<T>(read: () => T | Promise<T>): Promise<T> {
  budget = 1;
  try {
    const result = read();
    // A synchronous reader leaves no gap in which unrelated code would run under its budget.
    return result instanceof Promise ? await result : result;
  } finally {
    budget = undefined;
  }
}

/** To be called before a file is opened; the size of a pipe or a device is Infinity. */
export function aboutToRead(sizeBytes: number): void {
  if (budget !== undefined && sizeBytes > QUICK_JSON_BYTES) throw new SlowInput();
}

/** To be called before a text is parsed. */
export function aboutToParse(text: string): void {
  if (budget === undefined) return;
  budget -= text.length / (startsLikeJson(text) ? QUICK_JSON_BYTES : QUICK_YAML_BYTES);
  if (budget < 0) throw new SlowInput();
}
