import type { Clock } from '../../ports.ts';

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
