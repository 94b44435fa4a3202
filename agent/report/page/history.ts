import { availableForThresholds } from '#agent/decide/signals/own-pages.ts';
import type { Readings } from '#agent/model/node.ts';
import type { MemorySample } from '#agent/model/page.ts';
import type { Signal } from '#config/signal.ts';

/** About one for each pixel of the chart. */
export const CHART_SAMPLES = 1440;

export function memorySample(atMs: number, readings: Readings): MemorySample {
  const bytesOf = (signal: Signal): number | null => {
    const reading = readings.get(signal);
    return reading === undefined ? null : Number(availableForThresholds(reading));
  };
  return {
    atMs,
    availableBytes: bytesOf('memory.available'),
    allocatableBytes: bytesOf('allocatableMemory.available'),
  };
}

/** Whether less memory is available in `a`, by the lower of its signals. Any reading counts as lower than none. */
export function isLower(a: MemorySample, b: MemorySample): boolean {
  const least = (one: MemorySample): number =>
    Math.min(one.availableBytes ?? Infinity, one.allocatableBytes ?? Infinity);
  return least(a) < least(b);
}

/**
 * A bounded history. It keeps the lowest sample of each step, since an average would hide the dip that caused an eviction.
 * When it is full the step doubles, and at `maxStepMs` the oldest sample is dropped instead.
 */
export class MemorySampleHistory<Sample extends MemorySample = MemorySample> {
  readonly #capacity: number;
  readonly #maxStepMs: number;
  #stepMs = 125;
  readonly #samples: Sample[] = [];

  constructor(capacity: number, maxStepMs = Infinity) {
    this.#capacity = capacity;
    this.#maxStepMs = maxStepMs;
  }

  get samples(): readonly Sample[] {
    return this.#samples;
  }

  /** Adds a sample, whose time must not be earlier than the previous sample's. */
  add(sample: Sample): void {
    this.#merge(sample);
    while (this.#samples.length > this.#capacity && this.#stepMs < this.#maxStepMs) {
      this.#stepMs *= 2;
      for (const kept of this.#samples.splice(0)) this.#merge(kept);
    }
    if (this.#samples.length > this.#capacity) this.#samples.shift();
  }

  #merge(sample: Sample): void {
    const last = this.#samples.at(-1);
    if (
      last === undefined ||
      Math.floor(last.atMs / this.#stepMs) !== Math.floor(sample.atMs / this.#stepMs)
    ) {
      this.#samples.push(sample);
    } else if (isLower(sample, last)) {
      this.#samples[this.#samples.length - 1] = sample;
    }
  }
}
