// The orders in which the pods of several workloads may reach the scheduler.

/** Makes the choices that a real cluster leaves to chance. */
export interface Order {
  /** Picks the source of events that acts next. A source must be passed as the same object in every call. */
  readonly next: <T extends object>(ready: readonly T[]) => T | undefined;
  /** Picks one of several equally good choices. */
  readonly pick: <T>(equals: readonly T[]) => T | undefined;
}

export const FILE_ORDER: Order = { next: ([first]) => first, pick: ([first]) => first };

/** A random order, reproducible from its seed. Each source of events gets its own pace, so that some finish well before others. */
export function shuffledOrder(seed: number): Order {
  let state = Math.imul(seed, 0x9e37_79b9);
  const share = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    return ((Math.imul(state ^ (state >>> 15), 0x2c1b_3c6d) >>> 0) + 1) / 2 ** 32;
  };
  const paces = new Map<object, number>();
  const paceOf = (source: object): number => {
    const pace = paces.get(source) ?? share() ** (seed % 4);
    paces.set(source, pace);
    return pace;
  };
  return {
    next: (ready) => {
      const scores = ready.map((source) => paceOf(source) * share());
      return ready[scores.indexOf(Math.max(...scores))];
    },
    pick: (equals) => equals[Math.ceil(share() * equals.length) - 1],
  };
}
