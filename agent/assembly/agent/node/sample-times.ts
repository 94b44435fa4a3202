import type { Readings } from '#agent/model/node.ts';
import type { Signal } from '#config/signal.ts';

/**
 * Converts the wall-clock times of a summary's samples to monotonic time, so that samples that are not refreshed become
 * stale. Each is converted once, when first seen, and never lies in the future. If it were converted on every tick, clock
 * drift would make an unchanged sample look new, and it would be acted on twice. So this has to outlive a reload.
 */
export class SampleTimes {
  readonly #placed = new Map<Signal, { readonly wallMs: number; readonly atMs: number }>();

  /** The readings with monotonic times. `nowMs` and `wallMs` are the time of the tick on the two clocks. */
  onMonotonicClock(readings: Readings, nowMs: number, wallMs: number): Readings {
    return new Map(
      [...readings].map(([signal, reading]) => [
        signal,
        reading.atMs === undefined
          ? reading
          : { ...reading, atMs: this.#place(signal, reading.atMs, { nowMs, wallMs }) },
      ]),
    );
  }

  #place(signal: Signal, sampleMs: number, now: { readonly nowMs: number; readonly wallMs: number }): number {
    const known = this.#placed.get(signal);
    if (known?.wallMs === sampleMs) return known.atMs;
    const atMs = now.nowMs - Math.max(0, now.wallMs - sampleMs);
    this.#placed.set(signal, { wallMs: sampleMs, atMs });
    return atMs;
  }
}
