import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '#agent/ports.ts';

/**
 * A clock whose pauses are shorter than the world's, for those that are long beside what really has to be waited for. Only
 * pauses move it: what a busy machine takes for a request brings no deadline nearer.
 */
export class FastClock implements Clock {
  readonly #times: number;
  #nowMs = 0;

  constructor(times: number) {
    this.#times = times;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Date.UTC(2026, 2, 4, 5, 6, 7) + this.#nowMs;
  }

  async sleep(ms: number, signal: AbortSignal): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await sleep(ms / this.#times, undefined, { signal }).catch(() => undefined);
    if (!signal.aborted) this.#nowMs = Math.max(this.#nowMs, untilMs);
  }
}
