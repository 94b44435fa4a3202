import type { Clock } from '#agent/ports.ts';

interface Sleeper {
  readonly untilMs: number;
  readonly signal: AbortSignal;
  readonly wake: () => void;
}

/** A clock that moves only when `advance` is called. It is meant for loops that go back to sleep until their signal is aborted. */
export class SteppedClock implements Clock {
  readonly #startWallMs: number;
  readonly #sleepers = new Set<Sleeper>();
  #elapsedMs = 0;
  #onSleep: (() => void) | undefined;

  constructor(startWallMs: number) {
    this.#startWallMs = startWallMs;
  }

  nowMs(): number {
    return this.#elapsedMs;
  }

  wallMs(): number {
    return this.#startWallMs + this.#elapsedMs;
  }

  async sleep(ms: number, signal: AbortSignal): Promise<void> {
    await untilCalledOrAborted(signal, (wake) => {
      this.#sleepers.add({ untilMs: this.#elapsedMs + ms, signal, wake });
      this.#onSleep?.();
    });
  }

  /** Moves the time on, wakes each loop that is due, and waits until that loop has done its work and sleeps again. */
  async advance(ms: number): Promise<void> {
    this.#elapsedMs += ms;
    for (const sleeper of [...this.#sleepers].filter(({ untilMs }) => untilMs <= this.#elapsedMs)) {
      this.#sleepers.delete(sleeper);
      await untilCalledOrAborted(sleeper.signal, (onSleep) => {
        this.#onSleep = onSleep;
        sleeper.wake();
      });
    }
  }
}

/** Passes a callback to `register`, and resolves once that callback is called or the signal is aborted. */
async function untilCalledOrAborted(
  signal: AbortSignal,
  register: (done: () => void) => void,
): Promise<void> {
  if (signal.aborted) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      signal.removeEventListener('abort', done);
      resolve();
    };
    signal.addEventListener('abort', done);
    register(done);
  });
}
