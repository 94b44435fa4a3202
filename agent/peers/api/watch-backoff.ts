import { EXIT, Failure } from '../../exit.ts';
import { ApiRefusal } from './list-pods.ts';

const FIRST_PAUSE_MS = 1_000;
/** While the server is down or overloaded: it may be back at any moment. */
const LONGEST_OUTAGE_PAUSE_MS = 4_000;
/** While something is wrong that a person has to mend: a role, credentials, a certificate. */
const LONGEST_REFUSED_PAUSE_MS = 30_000;
/** A server that wants to be left alone for longer is asked all the same. */
const LONGEST_RETRY_AFTER_MS = 60_000;
/** A starting API server answers 401 or 403 until it has loaded its accounts and roles. */
const STARTUP_MS = 15_000;

const MAY_BE_STARTING =
  'the API server refuses requests for pods, as it does for a moment while it starts; asking again every second';

/** A list or a watch that failed. Monotonic milliseconds. */
interface FailedAttempt {
  readonly failure: Failure;
  readonly beganMs: number;
  readonly endedMs: number;
}

/** What to report of a failed attempt, and how long to wait before the next. */
interface Retry {
  readonly failure: Failure;
  readonly pauseMs: number;
}

/** The backoff of lists and watches. Outages and refusals are counted apart, since a restart is the one and then the other. */
export class WatchBackoff {
  #streak: { readonly isOutage: boolean; readonly lastingFromMs: number; failures: number } | undefined;
  /** A refusal of the very first request is reported with its remedy: `run --once` makes no second one. */
  #isFirstAttempt = true;

  succeeded(): void {
    this.#streak = undefined;
    this.#isFirstAttempt = false;
  }

  failed({ failure, beganMs, endedMs }: FailedAttempt): Retry {
    const isOutage = failure.status === EXIT.unavailable;
    if (this.#streak?.isOutage !== isOutage) {
      const lastingFromMs = this.#isFirstAttempt ? endedMs : endedMs + STARTUP_MS;
      this.#streak = { isOutage, lastingFromMs, failures: 0 };
    }
    this.#isFirstAttempt = false;
    const isAnswer = failure instanceof ApiRefusal;
    const wantedMs = isAnswer ? Math.min(failure.retryAfterMs, LONGEST_RETRY_AFTER_MS) : 0;
    if (isAnswer && !isOutage && endedMs < this.#streak.lastingFromMs) {
      return {
        failure: new Failure(failure.status, MAY_BE_STARTING),
        pauseMs: Math.max(wantedMs, FIRST_PAUSE_MS),
      };
    }
    const longestMs = isOutage ? LONGEST_OUTAGE_PAUSE_MS : LONGEST_REFUSED_PAUSE_MS;
    const grownMs = Math.min(longestMs, FIRST_PAUSE_MS * 2 ** this.#streak.failures);
    this.#streak.failures += 1;
    // An attempt that ran into its timeout has waited already.
    return { failure, pauseMs: Math.max(wantedMs, grownMs - (endedMs - beganMs)) };
  }
}
