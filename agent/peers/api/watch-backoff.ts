import { EXIT, Failure } from '#agent/exit.ts';
import { ApiRefusal } from './list-pods.ts';

const INITIAL_BACKOFF_MS = 1_000;
/** The maximum backoff while the server is down or overloaded. It is short, since the server may be back at any moment. */
const MAX_OUTAGE_BACKOFF_MS = 4_000;
/** The maximum backoff while an operator has to fix something: a role, credentials or a certificate. */
const MAX_REFUSAL_BACKOFF_MS = 30_000;
/** The cap on Retry-After. */
const MAX_RETRY_AFTER_MS = 60_000;
/** How long a refusal is put down to a starting API server, which answers 401 or 403 until it has loaded its accounts and roles. */
const STARTUP_MS = 15_000;

const MAY_BE_STARTING =
  'the API server refuses requests for pods, which is normal while it starts; retrying every second';

/** A list or a watch that failed. Monotonic milliseconds. */
interface FailedAttempt {
  readonly failure: Failure;
  readonly beganMs: number;
  readonly endedMs: number;
}

/** The failure to report for an attempt, and how long to wait before the next attempt. */
interface Retry {
  readonly failure: Failure;
  readonly delayMs: number;
}

/** The backoff of lists and watches. Outages and refusals are counted separately, since a restart is an outage followed by refusals. */
export class WatchBackoff {
  #streak: { readonly isOutage: boolean; readonly lastingFromMs: number; failures: number } | undefined;
  /** If the very first request is refused, the remedy is reported at once, because `run --once` makes no second request. */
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
    const wantedMs = isAnswer ? Math.min(failure.retryAfterMs, MAX_RETRY_AFTER_MS) : 0;
    if (isAnswer && !isOutage && endedMs < this.#streak.lastingFromMs) {
      return {
        failure: new Failure(failure.status, MAY_BE_STARTING),
        delayMs: Math.max(wantedMs, INITIAL_BACKOFF_MS),
      };
    }
    const longestMs = isOutage ? MAX_OUTAGE_BACKOFF_MS : MAX_REFUSAL_BACKOFF_MS;
    const grownMs = Math.min(longestMs, INITIAL_BACKOFF_MS * 2 ** this.#streak.failures);
    this.#streak.failures += 1;
    // Subtract the attempt's own duration, since an attempt that timed out has already waited.
    return { failure, delayMs: Math.max(wantedMs, grownMs - (endedMs - beganMs)) };
  }
}

/** The minimum interval between the starts of short rounds. */
const MIN_INTERVAL_MS = 1_000;
/** The interval after several empty rounds: relisting still finds a missed change within about two ticks. */
const MAX_INTERVAL_MS = 2_000;
/** After this many empty watches in a row, silence no longer proves that nothing changed. */
const EMPTY_WATCHES_BEFORE_RELIST = 3;

/** A finished watch that the server had accepted, including the list before it, if any. */
export interface WatchRound {
  /** The time from the start of the round until now. */
  readonly tookMs: number;
  /** Whether the watch delivered a change or a newer version. */
  readonly madeProgress: boolean;
}

/**
 * Decides when to reopen a finished watch, and when to relist first. Watches end all the time and normally just resume, but
 * a server or proxy may also accept every watch and deliver nothing.
 */
export class WatchThrottle {
  /** Consecutive rounds that ended quickly. */
  #shortRounds = 0;
  /** Consecutive watches without progress. */
  #emptyWatches = 0;

  /** The delay after a round, in ms. The first short round is retried at once: usually the server is restarting. */
  after({ tookMs, madeProgress }: WatchRound): number {
    this.#emptyWatches = madeProgress ? 0 : this.#emptyWatches + 1;
    this.#shortRounds = tookMs < MAX_INTERVAL_MS ? this.#shortRounds + 1 : 0;
    if (this.#shortRounds < 2) return 0;
    const wasted = Math.min(this.#shortRounds, this.#emptyWatches);
    const intervalMs = wasted > EMPTY_WATCHES_BEFORE_RELIST ? MAX_INTERVAL_MS : MIN_INTERVAL_MS;
    return Math.max(0, intervalMs - tookMs);
  }

  /** Whether the pods have to be listed, since watches may have missed something. */
  get isRelistDue(): boolean {
    return this.#emptyWatches >= EMPTY_WATCHES_BEFORE_RELIST;
  }

  /** Whether the last watch was neither short nor empty. */
  get isHealthy(): boolean {
    return this.#shortRounds === 0 && this.#emptyWatches === 0;
  }

  /** Records that a relist found changes, which lowers the count of empty watches so that the rounds do not slow down. */
  sawChange(): void {
    this.#emptyWatches = Math.min(this.#emptyWatches, EMPTY_WATCHES_BEFORE_RELIST - 1);
  }
}
