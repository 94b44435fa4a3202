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

/** Between the beginnings of two turns whose watches ended soon, in ms: at first, and when nothing came for some turns. */
const FIRST_DISTANCE_MS = 1_000;
/** So that what no watch tells is seen about two looks later all the same, with a list and a watch each time. */
const LONGEST_DISTANCE_MS = 2_000;
/** After so many watches in a row that told nothing it is not believed any more that nothing has happened. */
const SILENT_BEFORE_LIST = 3;

/** A watch that the server began and that is over, with the list before it where one was due. */
export interface WatchRound {
  /** From its beginning until now. */
  readonly tookMs: number;
  /** Whether the watch told anything that was not known. */
  readonly toldNews: boolean;
}

/**
 * When a watch is begun again that has come to its end, however it did, and when a list is made before it. Watches end all the time,
 * and where they ended they go on; but a server, or what is between, may also answer every watch and never tell anything.
 */
export class WatchThrottle {
  /** Turns in a row that were over soon. */
  #soon = 0;
  /** Watches in a row that told nothing. */
  #silent = 0;

  /** The pause after a turn, in ms. The first that is over soon is begun again at once: most often the server is restarted. */
  after({ tookMs, toldNews }: WatchRound): number {
    this.#silent = toldNews ? 0 : this.#silent + 1;
    this.#soon = tookMs < LONGEST_DISTANCE_MS ? this.#soon + 1 : 0;
    if (this.#soon < 2) return 0;
    const inVain = Math.min(this.#soon, this.#silent);
    const distanceMs = inVain > SILENT_BEFORE_LIST ? LONGEST_DISTANCE_MS : FIRST_DISTANCE_MS;
    return Math.max(0, distanceMs - tookMs);
  }

  /** Whether the pods have to be listed, since watches may have missed something. */
  get isListDue(): boolean {
    return this.#silent >= SILENT_BEFORE_LIST;
  }

  /** Whether the last watch was neither over soon nor silent. */
  get isGood(): boolean {
    return this.#soon === 0 && this.#silent === 0;
  }

  /** A list showed what is new: there is something to be seen, and no reason to look more rarely. */
  sawChange(): void {
    this.#silent = Math.min(this.#silent, SILENT_BEFORE_LIST - 1);
  }
}
