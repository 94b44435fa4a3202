import { type ShortageInputs, shortageNotes, simulateShortage } from '#agent/decide/overview/shortage.ts';
import type { PredictedEviction, ShortageOutcome } from '#agent/model/page.ts';

/** Runs the simulation to its end. `pause` is awaited after each eviction. */
export async function shortageOutcome(
  inputs: ShortageInputs,
  availableBytes: bigint,
  pause?: () => Promise<void>,
): Promise<ShortageOutcome> {
  const simulation = simulateShortage(inputs, availableBytes);
  const evictions: PredictedEviction[] = [];
  for (;;) {
    const step = simulation.next();
    if (step.done === true) return { evictions, ...step.value, notes: shortageNotes(inputs) };
    evictions.push(step.value);
    await pause?.();
  }
}
