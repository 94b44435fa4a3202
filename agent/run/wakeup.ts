import type { Clock } from '../ports.ts';

/** An interruptible sleep. A wake-up only requests a tick and carries no data, so several of them coalesce. */
export class Wakeup {
  readonly #clock: Clock;
  #isRequested = false;
  #isUrgent = false;
  #isRecovering = false;
  /** True during the first `minMs` of a sleep, which only `wakeNow` can end. */
  #isFixed = false;
  #end: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ends the current sleep as soon as its first `minMs` have passed. If called during a tick, it applies to the next sleep. */
  readonly wake = (): void => {
    this.#isRequested = true;
    this.#isUrgent = true;
    if (!this.#isFixed) this.#end?.();
  };

  /** Ends the current sleep even during its first `minMs`. Call it when memory is running out. */
  readonly wakeNow = (): void => {
    this.wake();
    this.#end?.();
  };

  /** Like `wake`, but also waits out the sleep's first `recoveryMs`. Use it for routine changes, such as pods that come and go. */
  readonly wakeSoon = (): void => {
    this.#isRequested = true;
    if (!this.#isRecovering) this.#end?.();
  };

  /**
   * Sleeps for `ms`, or until it is woken or the signal aborts. Only `wakeNow` can end the first `minMs`, which limits the ticks
   * that a storm of wake-ups causes. `wakeSoon` cannot end the first `recoveryMs`.
   */
  async sleep(ms: number, minMs: number, signal: AbortSignal, recoveryMs = 0): Promise<void> {
    const fixedMs = Math.min(ms, minMs);
    const recoveredMs = Math.min(ms, Math.max(fixedMs, recoveryMs));
    this.#isRecovering = true;
    this.#isFixed = true;
    await this.#wait(fixedMs, signal);
    this.#isFixed = false;
    if (!this.#isUrgent) await this.#wait(recoveredMs - fixedMs, signal);
    this.#isRecovering = false;
    if (!this.#isRequested) await this.#wait(ms - recoveredMs, signal);
    this.#isRequested = false;
    this.#isUrgent = false;
  }

  async #wait(ms: number, signal: AbortSignal): Promise<void> {
    if (ms <= 0 || signal.aborted) return;
    const woken = new AbortController();
    const end = (): void => {
      woken.abort();
    };
    this.#end = end;
    // Use a listener instead of AbortSignal.any, which would leak a little memory into the long-lived `signal` on every tick.
    signal.addEventListener('abort', end, { once: true });
    try {
      await this.#clock.sleep(ms, woken.signal);
    } finally {
      signal.removeEventListener('abort', end);
      this.#end = undefined;
    }
  }
}
