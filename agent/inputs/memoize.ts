import { isDeepStrictEqual } from 'node:util';

/**
 * Wraps a pure function so that it reuses its last result for equal arguments. The agent reads its configuration every 30 s, and
 * parsing unchanged files again would be most of that cost.
 */
export function memoizeLast<Args extends readonly unknown[], Result>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  let last: { readonly args: Args; readonly result: Result } | undefined;
  return (...args) => {
    if (last === undefined || !isDeepStrictEqual(args, last.args)) last = { args, result: compute(...args) };
    return last.result;
  };
}
