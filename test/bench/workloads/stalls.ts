/** A container's counters at one moment. */
export interface Sample {
  readonly atMs: number;
  readonly stallMs: number;
  readonly highEvents: number;
}

/** A stretch of samples in each of which it was stalled for at least half of the time. */
export interface Stall {
  readonly ms: number;
  /** It met its memory.high then or just before: the kernel counts the event first, and then lets it sleep. */
  readonly isThrottled: boolean;
}

export function stallsOf(samples: readonly Sample[]): readonly Stall[] {
  const stalls: Stall[] = [];
  let first: number | undefined;
  for (const [index, sample] of samples.entries()) {
    const next = samples[index + 1];
    if (next !== undefined && next.stallMs - sample.stallMs >= (next.atMs - sample.atMs) / 2) first ??= index;
    else if (first !== undefined) {
      const start = samples[first] ?? sample;
      const before = samples[first - 1] ?? start;
      stalls.push({ ms: sample.stallMs - start.stallMs, isThrottled: sample.highEvents > before.highEvents });
      first = undefined;
    }
  }
  return stalls;
}
