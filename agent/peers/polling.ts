import { childController } from '../deadline.ts';
import { EXIT, Failure } from '../exit.ts';
import type { Clock, PodSource, SourcedSnapshot } from '../ports.ts';

/** A request to a peer, with its timeout. */
export interface PeerRequest<T> {
  /** For messages, such as `the kubelet at https://127.0.0.1:10250`. */
  readonly name: string;
  /** Sends the request once. Throws Failure. */
  list(signal: AbortSignal): Promise<T>;
  readonly deadlineMs: number;
  readonly clock: Clock;
}

/** A repeated request; it may return the previous object if nothing has changed. */
export interface PolledRequest<T> extends PeerRequest<T> {
  readonly everyMs: number;
}

/** The maximum backoff for a peer that refuses requests. */
const MAX_DELAY_MS = 30_000;
/** Caps the exponent, far beyond the maximum backoff. */
const MAX_DOUBLINGS = 16;

/** A pod source that is watched by polling. `name` is as in the configuration. */
export function polledSource(
  name: string,
  polled: PolledRequest<SourcedSnapshot>,
): PodSource<SourcedSnapshot> {
  return {
    name,
    list: (signal) => polled.list(signal),
    watch: async (onUpdate, signal) => {
      const notify = (answer: SourcedSnapshot | Failure): void => {
        if (answer instanceof Failure) onUpdate({ kind: 'unavailable', failure: answer });
        else onUpdate({ kind: 'pods', snapshot: answer });
      };
      await poll(polled, notify, signal);
    },
  };
}

/**
 * Polls every `everyMs` and reports each new result, each new error message, and recovery. Refusals back off up to 30
 * seconds, so that a kubelet is not flooded with a bad token. An unreachable peer is polled at the normal rate: it may be
 * back at any moment, and a failed connection costs nothing.
 */
export async function poll<T extends object>(
  polled: PolledRequest<T>,
  onUpdate: (answer: T | Failure) => void,
  signal: AbortSignal,
): Promise<void> {
  const { everyMs, clock } = polled;
  let last: T | undefined;
  let reportedFailure: string | undefined;
  let refusals = 0;
  const isOver = (): boolean => signal.aborted;
  while (!isOver()) {
    const askedAtMs = clock.nowMs();
    const answer = await askWithTimeout(polled, signal);
    if (isOver()) return;
    if (answer instanceof Failure) {
      if (answer.message !== reportedFailure) onUpdate(answer);
      reportedFailure = answer.message;
      refusals = answer.status === EXIT.unavailable ? 0 : refusals + 1;
    } else {
      if (answer !== last || reportedFailure !== undefined) onUpdate(answer);
      last = answer;
      reportedFailure = undefined;
      refusals = 0;
    }
    const delayMs = Math.max(
      everyMs,
      Math.min(MAX_DELAY_MS, everyMs * 2 ** Math.min(refusals, MAX_DOUBLINGS)),
    );
    await clock.sleep(Math.max(0, delayMs - (clock.nowMs() - askedAtMs)), signal);
  }
}

/** Returns the result or its Failure; on timeout the request is cancelled. Other errors are thrown. */
export async function askWithTimeout<T>(request: PeerRequest<T>, signal: AbortSignal): Promise<T | Failure> {
  const { name, deadlineMs, clock } = request;
  const over = childController(signal);
  const late = clock.sleep(deadlineMs, over.signal).then(() => timedOut(name, deadlineMs));
  try {
    return await Promise.race([request.list(over.signal), late]);
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  } finally {
    over.abort();
  }
}

function timedOut(name: string, deadlineMs: number): Failure {
  const message = `${name} did not answer within ${deadlineMs / 1000} s; retrying`;
  return new Failure(EXIT.unavailable, message);
}
