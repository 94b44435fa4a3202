import type { Clock } from './ports.ts';

/**
 * Waits for work at most so long, and says whether it has ended; it goes on all the same. A disk that takes seconds for a
 * write, as the disk of a node without memory does, must not keep the agent from what would help it.
 */
export async function finishesWithin(work: Promise<unknown>, ms: number, clock: Clock): Promise<boolean> {
  const ended = new AbortController();
  const late = clock.sleep(ms, ended.signal).then(() => ended.signal.aborted);
  const inTime = work.then(() => {
    ended.abort();
    return true;
  });
  return await Promise.race([inTime, late]);
}

/** Resolves when the work has ended, or after so many milliseconds. */
export async function endedOrLate(work: Promise<void>, ms: number, clock: Clock): Promise<void> {
  const ended = new AbortController();
  await Promise.race([work, clock.sleep(ms, ended.signal)]);
  ended.abort();
}

/**
 * A controller that is also aborted when `parent` is. Its owner must abort it when the work is over, which detaches it.
 *
 * Used instead of AbortSignal.any: Node.js keeps such a signal, and all that its listeners hold, as long as the parent lives.
 */
export function childController(parent: AbortSignal): AbortController {
  const child = new AbortController();
  const abort = (): void => {
    child.abort();
  };
  const detach = (): void => {
    parent.removeEventListener('abort', abort);
  };
  parent.addEventListener('abort', abort, { once: true });
  child.signal.addEventListener('abort', detach, { once: true });
  if (parent.aborted) abort();
  return child;
}

/**
 * Runs work with a signal that aborts after `ms`, or with `parent`. Not `AbortSignal.any`: Node.js keeps what that returns
 * alive for as long as the parent, which here is the life of the agent.
 */
export async function withDeadline<T>(
  { clock, ms, parent }: { readonly clock: Clock; readonly ms: number; readonly parent: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const abort = (): void => {
    over.abort();
  };
  if (parent.aborted) abort();
  parent.addEventListener('abort', abort);
  void clock.sleep(Math.max(0, ms), over.signal).then(abort);
  try {
    return await work(over.signal);
  } finally {
    parent.removeEventListener('abort', abort);
    abort();
  }
}
