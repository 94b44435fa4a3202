/** A hint, an input that provokes it, and that input after each way of following the hint. */
export interface HintCase {
  readonly hint: string;
  readonly before: string;
  readonly ways: readonly string[];
}

const CHOICE = /«(.*?)»/gs;

/**
 * Reads lines of `hint => input`, in which ` ¶ ` breaks a line. `«a|b|c»` is `a` before the hint is followed, `b` in the first way
 * of following it, and `c` in the second.
 */
export function hintTable(table: string): readonly HintCase[] {
  return table
    .trim()
    .split(/\n+/)
    .map((line) => {
      const [hint = '', input = ''] = line.replaceAll(' ¶ ', '\n').split(' => ');
      const counts = new Set([...input.matchAll(CHOICE)].map(([choice]) => choice.split('|').length));
      const [length = 0] = counts;
      if (counts.size !== 1 || length < 2)
        throw new Error(`the choices are missing or differ in number: ${line}`);
      const [before = '', ...ways] = Array.from({ length }, (_, at) =>
        input.replaceAll(CHOICE, (_all, choice: string) => choice.split('|')[at] ?? ''),
      );
      return { hint, before, ways };
    });
}
