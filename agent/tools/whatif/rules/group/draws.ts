// Where nodes or domains are equally good, the scheduler chooses at random. This tries out its choices.

/** Chooses one of several equally good options. */
export type Draw = <T>(options: readonly T[]) => T | undefined;

/** The results of a simulation under different draws. */
export interface DrawnResults<T> {
  /** The result if every draw gives its first option. */
  readonly first: T;
  readonly others: readonly T[];
  /** Whether there was any choice to make. */
  readonly isRandom: boolean;
  /** Whether every combination of choices was tried. */
  readonly isComplete: boolean;
}

/** The option to take at each draw. Later draws take their first. */
type Choices = readonly number[];

/** Runs `simulate` for one combination of choices after another while `mayContinue`, those with few changes first. */
export function withEachDraw<T>(simulate: (draw: Draw) => T, mayContinue: () => boolean): DrawnResults<T> {
  const start = runWith([], simulate);
  const others: T[] = [];
  const sources = [start.variants];
  for (const variants of sources) {
    for (const choices of variants) {
      if (!mayContinue()) return { first: start.result, others, isRandom: true, isComplete: false };
      const next = runWith(choices, simulate);
      others.push(next.result);
      sources.push(next.variants);
    }
  }
  return { first: start.result, others, isRandom: others.length > 0, isComplete: true };
}

function runWith<T>(
  choices: Choices,
  simulate: (draw: Draw) => T,
): { readonly result: T; readonly variants: Iterable<Choices> } {
  const optionCounts: number[] = [];
  const result = simulate((options) => {
    if (options.length < 2) return options[0];
    optionCounts.push(options.length);
    return options[choices[optionCounts.length - 1] ?? 0];
  });
  return { result, variants: variantsOf(choices, optionCounts) };
}

/** The combinations that change one of the draws after `choices`. Every draw gets its second option before any gets its third. */
function* variantsOf(choices: Choices, optionCounts: readonly number[]): Generator<Choices> {
  for (let option = 1; optionCounts.slice(choices.length).some((count) => option < count); option += 1) {
    for (let at = choices.length; at < optionCounts.length; at += 1) {
      if (option < (optionCounts[at] ?? 0))
        yield [...Array.from({ length: at }, (_, earlier) => choices[earlier] ?? 0), option];
    }
  }
}
