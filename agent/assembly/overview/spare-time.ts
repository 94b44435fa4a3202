import type { Clock } from '../../ports.ts';

/** Work goes on for this long, then rests for as long. */
const SLICE_MS = 2;
const BUSY_POLL_MS = 10;
/** A result is reused for this many times what it cost, within the bounds below. */
const REUSE_FACTOR = 10;
const MIN_REUSE_MS = 400;
const MAX_REUSE_MS = 5000;

/**
 * Runs work for viewers on the agent's thread without getting in its way: in short slices, not at all while `isBusy`, and
 * once for all who ask at about the same time. The work awaits `pause` between small steps.
 */
export function inSpareTime<T>(
  work: (pause: () => Promise<void>) => Promise<T>,
  {
    clock,
    isBusy,
    signal,
  }: { readonly clock: Clock; readonly isBusy: () => boolean; readonly signal: AbortSignal },
): () => Promise<T> {
  let result: Promise<T> | undefined;
  let reusedUntilMs = Infinity;
  const run = async (): Promise<T> => {
    let sliceFromMs = clock.nowMs();
    let spentMs = 0;
    const pause = async (): Promise<void> => {
      const sliceMs = clock.nowMs() - sliceFromMs;
      if (sliceMs < SLICE_MS && !isBusy()) return;
      spentMs += sliceMs;
      await clock.sleep(SLICE_MS, signal);
      while (isBusy() && !signal.aborted) await clock.sleep(BUSY_POLL_MS, signal);
      sliceFromMs = clock.nowMs();
    };
    reusedUntilMs = Infinity;
    try {
      await pause();
      return await work(pause);
    } finally {
      const costMs = spentMs + clock.nowMs() - sliceFromMs;
      reusedUntilMs = clock.nowMs() + Math.min(MAX_REUSE_MS, Math.max(MIN_REUSE_MS, costMs * REUSE_FACTOR));
    }
  };
  return () => {
    if (result === undefined || clock.nowMs() >= reusedUntilMs) result = run();
    return result;
  };
}
