import { mustCutGrace } from '../decide/eviction/grace.ts';
import type { MemoryTrend } from '../decide/memory-trend.ts';
import type { EvictionCause } from '../model/eviction.ts';
import type { Clock } from '../ports.ts';

/** The grace period of one running eviction, which tells its evictor when it is cut short. */
export class GraceTimer {
  readonly #cut = new AbortController();
  readonly #cause: EvictionCause;
  readonly #atStart: MemoryTrend;
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  #grantedMs: number;

  constructor(cause: EvictionCause, graceMs: number, trend: MemoryTrend, clock: Clock) {
    this.#cause = cause;
    this.#atStart = trend;
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
    this.#grantedMs = graceMs;
    this.#review(trend, 0);
  }

  /** Aborted when the grace is cut short. */
  get cut(): AbortSignal {
    return this.#cut.signal;
  }

  /** The time that the pod was allowed, whether or not it needed all of it. */
  get grantedMs(): number {
    return this.#grantedMs;
  }

  /** Checks the grace against the memory of a new tick. */
  update(trend: MemoryTrend): void {
    this.#review(trend, this.#clock.nowMs() - this.#startedAtMs);
  }

  #review(trend: MemoryTrend, elapsedMs: number): void {
    const remainingMs = this.#grantedMs - elapsedMs;
    if (remainingMs > 0 && mustCutGrace({ cause: this.#cause, remainingMs, atStart: this.#atStart }, trend)) {
      this.#grantedMs = elapsedMs;
      this.#cut.abort();
    }
  }
}
