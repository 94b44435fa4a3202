import { childController } from '#agent/deadline.ts';
import { apiGraceMs, mustCutGrace } from '#agent/decide/eviction/grace.ts';
import { podKey } from '#agent/decide/eviction/state/state.ts';
import type { MemoryTrend } from '#agent/decide/signals/memory-trend.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Enforced, EvictionOrder, EvictionOutcome, EvictionTrigger } from '#agent/model/eviction.ts';
import type { CgroupIdentity, Clock, EvictionTarget, Evictor } from '#agent/ports.ts';
import type { Enforcement } from './enforcement.ts';
import type { RoomView } from './room-keeper.ts';

/** An eviction that is handed to an evictor. */
export interface StartedEviction {
  readonly order: EvictionOrder;
  readonly evictor: Evictor;
  readonly place: CgroupIdentity | undefined;
  /** The remaining grace period. */
  readonly gracePeriodSeconds: number;
  readonly startedAtMs: number;
  /** When the eviction first began. It is before `startedAtMs` if an earlier run of the agent began it. */
  readonly evictedAtMs: number;
  readonly isFallback?: boolean;
  /** An earlier run of the agent began the eviction, but the API server never accepted it, so it is cancelled. */
  readonly isWithdrawn?: true;
  readonly timeoutMs?: number;
  /** Set if the pod makes room for a cause. */
  readonly room?: RoomView;
  /**
   * The time from when the threshold was met (and its grace period over) until the evictor was called. Undefined if no threshold
   * was met, and for a retried or resumed eviction.
   */
  readonly reactionMs: number | undefined;
}

export interface EndedEviction extends StartedEviction {
  readonly outcome: EvictionOutcome;
  readonly endedAtMs: number;
  /** The time that the pod was actually given to shut down; undefined if the request failed or the time is unknown. */
  readonly graceGrantedMs: number | undefined;
  readonly enforced?: Enforced;
  readonly isOomKilled?: boolean;
  /** Whether `takeEmptied` has already reported that the pod's containers exited. */
  readonly isEmptied?: boolean;
  readonly warnings?: readonly string[];
}

export interface RunningDependencies {
  readonly clock: Clock;
  /** Called when an eviction ends, since a decision may be waiting for that. */
  wake(): void;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
}

/** An eviction whose evictor has not returned yet. */
interface Run {
  readonly started: StartedEviction;
  /** Aborted when the evictor returns, when a more urgent eviction of the same pod takes over, or on shutdown. */
  readonly over: AbortController;
  readonly grace: GraceTimer | undefined;
  readonly enforcement: Enforcement | undefined;
  readonly warnings: string[];
  isAnswered: boolean;
  isOomKilled: boolean;
  isEmptied: boolean;
}

/** Evictions that run in the background, since a pod may take its whole grace period to terminate. */
export class RunningEvictions {
  readonly #deps: RunningDependencies;
  /** Keyed by `podKey`. */
  readonly #runs = new Map<string, Run>();
  readonly #work = new Set<Promise<void>>();
  #ended: EndedEviction[] = [];
  /** The pods in which this tick has found an OOM kill. */
  #oomKilled: ReadonlySet<string> = new Set();
  #mayEvict = true;

  constructor(deps: RunningDependencies) {
    this.#deps = deps;
  }

  /** Calls the evictor without waiting for it. An earlier eviction of the same pod ends without an outcome of its own. */
  start(started: StartedEviction, trend: MemoryTrend, enforcement?: Enforcement): void {
    const { evictor, order, gracePeriodSeconds } = started;
    const key = podKey(order.pod);
    this.#runs.get(key)?.over.abort();
    const run: Run = {
      started,
      enforcement,
      over: childController(this.#deps.signal),
      // The API evictor cannot cut a grace period short, because it is the kubelet that terminates the pod.
      grace:
        evictor.name === 'api'
          ? undefined
          : new GraceTimer(order.cause, gracePeriodSeconds * 1000, trend, this.#deps.clock),
      warnings: [],
      isAnswered: evictor.name !== 'api' && evictor.name !== 'cri',
      isOomKilled: this.#oomKilled.has(key),
      isEmptied: false,
    };
    this.#runs.set(key, run);
    const work = this.#evict(run).then(() => {
      this.#work.delete(work);
    });
    this.#work.add(work);
  }

  async #evict(run: Run): Promise<void> {
    const { started, grace, enforcement, over, warnings } = run;
    const { evictor, order, place, gracePeriodSeconds, timeoutMs, room } = started;
    const target: EvictionTarget = {
      ...{ pod: order.pod, place, gracePeriodSeconds, timeoutMs },
      graceCut: grace && grace.cut,
      onAnswer: () => {
        run.isAnswered = true;
      },
      onDeleted: () => enforcement?.accepted(),
      isCancelled: () => !this.#mayEvict || room?.step() === 'end',
      mayRetry: () => (room === undefined ? enforcement?.holdsGrowth === true : room.step() === 'ask'),
      onWarning: (message) => warnings.push(message),
    };
    const outcome = await evictor
      .evict(target, over.signal)
      .catch((error: unknown) => failed(evictor, error));
    over.abort();
    const enforced = enforcement === undefined ? undefined : await enforcement.end();
    if (this.#runs.get(podKey(order.pod)) !== run) return;
    this.#runs.delete(podKey(order.pod));
    const wasAsked = outcome.kind === 'gone' || outcome.kind === 'still-there';
    const grantedMs = grace?.grantedMs ?? apiGraceMs(order.pod, gracePeriodSeconds, enforced?.killed);
    this.#ended.push({
      ...{ ...started, outcome, enforced, isOomKilled: run.isOomKilled, isEmptied: run.isEmptied },
      warnings: [...warnings, ...(enforced?.failures ?? [])],
      graceGrantedMs: wasAsked ? grantedMs : undefined,
      endedAtMs: this.#deps.clock.nowMs(),
    });
    this.#deps.wake();
  }

  /**
   * Cuts grace periods short where available memory is falling, or would run out before they end. This applies only to evictions
   * for a hard memory threshold that do not go through the API server.
   */
  reviewGraces(trend: MemoryTrend): void {
    for (const { grace } of this.#runs.values()) grace?.update(trend);
  }

  /** Unless `mayEvict`, no eviction sends a further request. */
  reviewRequests(mayEvict: boolean): void {
    this.#mayEvict = mayEvict;
  }

  /** Marks the evictions whose pods had an OOM kill since the previous tick, including any that this tick is about to start. */
  noteOomKills(kills: readonly OomKill[]): void {
    const struck = new Set(kills.flatMap(({ pod }) => (pod === undefined ? [] : podKey(pod))));
    this.#oomKilled = struck;
    for (const [key, run] of this.#runs) run.isOomKilled ||= struck.has(key);
    this.#ended = this.#ended.map((one) =>
      struck.has(podKey(one.order.pod)) ? { ...one, isOomKilled: true } : one,
    );
  }

  /** The evictions in progress, except those whose containers `takeEmptied` has reported as exited. */
  get started(): readonly StartedEviction[] {
    return [...this.#runs.values()].flatMap(({ started, isEmptied }) => (isEmptied ? [] : started));
  }

  /** The evictions whose killed containers have exited since the previous call. They only await the kubelet's confirmation. */
  takeEmptied(): readonly (StartedEviction & { readonly emptiedAtMs: number })[] {
    return [...this.#runs.values()].flatMap((run) => {
      const emptiedAtMs = run.enforcement?.emptiedAtMs;
      if (run.isEmptied || emptiedAtMs === undefined) return [];
      run.isEmptied = true;
      return { ...run.started, emptiedAtMs };
    });
  }

  /** An eviction whose request is still in flight, or that has failed since the last call to `take`. */
  get unanswered(): StartedEviction | undefined {
    const asking = [...this.#runs.values()].find(({ isAnswered }) => !isAnswered);
    return asking?.started ?? this.#ended.find(({ outcome }) => outcome.kind !== 'gone');
  }

  /** Queues the outcome of an eviction that needed no evictor. */
  end(started: StartedEviction, outcome: EvictionOutcome): void {
    this.#ended.push({ ...started, outcome, graceGrantedMs: undefined, endedAtMs: this.#deps.clock.nowMs() });
  }

  /** The evictions that have ended since the previous call. */
  take(): readonly EndedEviction[] {
    const ended = this.#ended;
    this.#ended = [];
    return ended;
  }

  /** Resolves when no eviction is in progress. */
  async idle(): Promise<void> {
    await Promise.all(this.#work);
  }
}

function failed(evictor: Evictor, error: unknown): EvictionOutcome {
  const why = error instanceof Error ? error.message : String(error);
  return { kind: 'still-there', why: `the ${evictor.name} evictor failed: ${why}` };
}

/** The grace period of one running eviction. Signals the evictor when it is cut short. */
class GraceTimer {
  readonly #cut = new AbortController();
  readonly #cause: EvictionTrigger;
  readonly #atStart: MemoryTrend;
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  #grantedMs: number;

  constructor(cause: EvictionTrigger, graceMs: number, trend: MemoryTrend, clock: Clock) {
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

  /** Cuts the grace period short if the latest memory trend requires it. */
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
