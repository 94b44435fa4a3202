import type { Clock } from '#agent/ports.ts';

/** The clocks of this machine. Node's high-resolution time is CLOCK_MONOTONIC, which all processes of one boot share. */
export const systemClock: Clock = {
  nowMs: () => Number(process.hrtime.bigint() / 1000n) / 1000,
  wallMs: () => Date.now(),
  sleep: (ms, signal) => (signal.aborted ? Promise.resolve() : sleep(ms, signal)),
};

/**
 * Replaces setTimeout from node:timers/promises, which builds an error with a stack trace on every abort. An abort is the normal way
 * for a timeout to end.
 */
function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end);
  });
}
