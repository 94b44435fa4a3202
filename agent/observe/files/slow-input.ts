import { startsLikeJson } from '#config/text/limits.ts';

/** The sizes that can be parsed in about a quarter of a second. */
const QUICK_JSON_BYTES = 8 * 1024 * 1024;
const QUICK_YAML_BYTES = 256 * 1024;

/**
 * Thrown inside `withQuickInputsOnly` instead of blocking the event loop. It is not a Failure: nothing is wrong with the
 * input.
 */
export class SlowInput extends Error {}

/** The remaining fraction of the quarter-second parsing budget; undefined while reading has no time limit. */
let budget: number | undefined;

/** Runs `read`, and throws SlowInput as soon as it reaches a pipe, or more text than can be parsed quickly. Not reentrant. */
export async function withQuickInputsOnly<T>(read: () => T | Promise<T>): Promise<T> {
  budget = 1;
  try {
    const result = read();
    // Do not await a synchronous result, or unrelated code could run under this budget in the meantime.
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
