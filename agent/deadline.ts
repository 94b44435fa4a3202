import { setMaxListeners } from 'node:events';
import type { Clock } from './ports.ts';

/**
 * Whether the work finishes within `ms`. Late work is not cancelled, only no longer awaited: a disk that takes seconds for a
 * write, as on a node that is out of memory, must not keep the agent from evicting.
 */
export async function finishesWithin(work: Promise<unknown>, ms: number, clock: Clock): Promise<boolean> {
  const timer = new AbortController();
  try {
    const late = clock.sleep(ms, timer.signal).then(() => false);
    return await Promise.race([work.then(() => true), late]);
  } finally {
    timer.abort();
  }
}

/**
 * A controller that is also aborted when `parent` is. Its owner must abort it when the work is over, which detaches it.
 *
 * This replaces AbortSignal.any, whose signal Node.js keeps in memory, with everything that its listeners refer to, as long as
 * the parent lives.
 */
export function childController(parent: AbortSignal): AbortController {
  const child = new AbortController();
  // Any number of requests may share a parent, and each detaches when it ends.
  setMaxListeners(0, parent);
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

interface Deadline {
  readonly clock: Clock;
  readonly ms: number;
  readonly parent: AbortSignal;
}

/** A child controller that also aborts after `ms`. */
function timedController({ clock, ms, parent }: Deadline): AbortController {
  const child = childController(parent);
  void clock.sleep(Math.max(0, ms), child.signal).then(() => {
    child.abort();
  });
  return child;
}

/** Runs work with a signal that aborts after `ms`, or when `parent` does. */
export async function withDeadline<T>(
  deadline: Deadline,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const child = timedController(deadline);
  try {
    return await work(child.signal);
  } finally {
    child.abort();
  }
}
