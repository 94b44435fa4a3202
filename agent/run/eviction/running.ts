import { mustCutGrace } from '../../decide/eviction/grace.ts';
import type { MemoryTrend } from '../../decide/eviction/signals/memory-trend.ts';
import type { EvictionCause, EvictionOrder, EvictionOutcome } from '../../model/eviction.ts';
import type { CgroupIdentity, Clock, Evictor } from '../../ports.ts';

/** An eviction that is handed to an evictor. */
export interface StartedEviction {
  readonly order: EvictionOrder;
  readonly evictor: Evictor;
  readonly place: CgroupIdentity | undefined;
  /** The remaining grace period. */
  readonly gracePeriodSeconds: number;
  readonly startedAtMs: number;
  /** Earlier than `startedAtMs` for a resumed eviction. */
  readonly evictedAtMs: number;
  readonly isFallback?: boolean;
  readonly timeoutMs?: number | undefined;
  /** From when the threshold called for it to the call of the evictor; undefined where no threshold did. */
  readonly reactionMs: number | undefined;
}

/** An eviction with its outcome. */
export interface EndedEviction extends StartedEviction {
  readonly outcome: EvictionOutcome;
  readonly endedAtMs: number;
  /** undefined: the pod was not asked to terminate. */
  readonly graceGrantedMs: number | undefined;
}

export interface RunningDependencies {
  readonly clock: Clock;
  /** Called when an eviction ends, since a decision may be waiting for that. */
  wake(): void;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
}

/** Evictions that run in the background, since a pod may take its whole grace period to terminate. */
export class RunningEvictions {
  readonly #deps: RunningDependencies;
  readonly #running = new Map<Promise<void>, StartedEviction>();
  readonly #unanswered = new Set<StartedEviction>();
  readonly #graces = new Map<StartedEviction, GraceTimer>();
  #ended: EndedEviction[] = [];

  constructor(deps: RunningDependencies) {
    this.#deps = deps;
  }

  /** Calls the evictor without waiting for it. */
  start(started: StartedEviction, trend: MemoryTrend): void {
    const { evictor, order, place, gracePeriodSeconds, timeoutMs } = started;
    if (evictor.name === 'api' || evictor.name === 'cri') this.#unanswered.add(started);
    const onAnswer = (): void => {
      this.#unanswered.delete(started);
    };
    // Through the API the kubelet terminates the pod, and it accepts no grace period below one second.
    const grace =
      evictor.name === 'api'
        ? undefined
        : new GraceTimer(order.cause, gracePeriodSeconds * 1000, trend, this.#deps.clock);
    if (grace !== undefined) this.#graces.set(started, grace);
    const graceCut = grace === undefined ? {} : { graceCut: grace.cut };
    const running = evictor
      .evict(
        { pod: order.pod, place, gracePeriodSeconds, timeoutMs, onAnswer, ...graceCut },
        this.#deps.signal,
      )
      .catch((error: unknown) => failed(evictor, error))
      .then((outcome) => {
        onAnswer();
        const grantedMs = grace?.grantedMs ?? gracePeriodSeconds * 1000;
        const wasAsked = outcome.kind === 'gone' || outcome.kind === 'still-there';
        this.end(started, outcome, wasAsked ? grantedMs : undefined);
        this.#graces.delete(started);
        this.#running.delete(running);
        this.#deps.wake();
      });
    this.#running.set(running, started);
  }

  /** Cuts short each grace period that memory no longer allows. */
  reviewGraces(trend: MemoryTrend): void {
    for (const grace of this.#graces.values()) grace.update(trend);
  }

  /** The evictions in progress. */
  get started(): readonly StartedEviction[] {
    return [...this.#running.values()];
  }

  /** One whose peer has not answered yet, or whose failure has not been taken yet. */
  get unanswered(): StartedEviction | undefined {
    return [...this.#unanswered][0] ?? this.#ended.find(({ outcome }) => outcome.kind !== 'gone');
  }

  /** Queues an outcome for `take`. */
  end(started: StartedEviction, outcome: EvictionOutcome, graceGrantedMs?: number): void {
    this.#ended.push({ ...started, outcome, graceGrantedMs, endedAtMs: this.#deps.clock.nowMs() });
  }

  /** The evictions that have ended since the previous call. */
  take(): readonly EndedEviction[] {
    const ended = this.#ended;
    this.#ended = [];
    return ended;
  }

  /** Resolves when no eviction is in progress. */
  async idle(): Promise<void> {
    await Promise.all(this.#running.keys());
  }
}

function failed(evictor: Evictor, error: unknown): EvictionOutcome {
  const why = error instanceof Error ? error.message : String(error);
  return { kind: 'still-there', why: `the ${evictor.name} evictor failed: ${why}` };
}

/** The grace period of one running eviction. Signals the evictor when it is cut short. */
class GraceTimer {
  readonly #cut = new AbortController();
  readonly #cause: EvictionCause;
  readonly #atStart: MemoryTrend;
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  #grantedMs: number;

  constructor(cause: EvictionCause, graceMs: number, trend: MemoryTrend, clock: Clock) {
    this.#cause = cause;
    this.#atStart = trend;
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
    this.#grantedMs = graceMs;
    this.#review(trend, 0);
  }

  /** Aborted when the grace is cut short. */
  get cut(): AbortSignal {
    return this.#cut.signal;
  }

  /** The time that the pod was allowed, whether or not it needed all of it. */
  get grantedMs(): number {
    return this.#grantedMs;
  }

  /** Checks the grace against the memory of a new tick. */
  update(trend: MemoryTrend): void {
    this.#review(trend, this.#clock.nowMs() - this.#startedAtMs);
  }

  #review(trend: MemoryTrend, elapsedMs: number): void {
    const remainingMs = this.#grantedMs - elapsedMs;
    if (remainingMs > 0 && mustCutGrace({ cause: this.#cause, remainingMs, atStart: this.#atStart }, trend)) {
      this.#grantedMs = elapsedMs;
      this.#cut.abort();
    }
  }
}
