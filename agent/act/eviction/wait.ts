import { childController } from '#agent/deadline.ts';
import type { Clock } from '#agent/ports.ts';

const MIN_DELAY_MS = 5;
const MAX_DELAY_MS = 100;
const GROWTH = 1.5;

export type WaitResult = 'met' | 'timed-out' | 'aborted';

/** Polls with a growing interval until `isMet`, `ms` have passed, or the signal aborts. */
export async function waitUntil(
  clock: Clock,
  isMet: () => boolean,
  ms: number,
  signal: AbortSignal,
): Promise<WaitResult> {
  const endMs = clock.nowMs() + ms;
  let delayMs = MIN_DELAY_MS;
  for (;;) {
    if (isMet()) {
      return 'met';
    }
    const leftMs = endMs - clock.nowMs();
    if (signal.aborted || leftMs <= 0) {
      return signal.aborted ? 'aborted' : 'timed-out';
    }
    await clock.sleep(Math.min(delayMs, leftMs), signal);
    delayMs = Math.min(delayMs * GROWTH, MAX_DELAY_MS);
  }
}

/** Runs work with a signal that aborts as soon as one of the two does. */
export async function untilEither<T>(
  one: AbortSignal,
  other: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const either = childController(one);
  const abort = (): void => {
    either.abort();
  };
  other?.addEventListener('abort', abort);
  if (other?.aborted === true) abort();
  try {
    return await work(either.signal);
  } finally {
    other?.removeEventListener('abort', abort);
    abort();
  }
}
