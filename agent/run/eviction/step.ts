import { finishesWithin } from '../../deadline.ts';
import { decideEviction } from '../../decide/eviction/decide.ts';
import {
  adoptPending,
  evictionEnded,
  evictionStarted,
  syncRunningEvictions,
  withResumeInfo,
} from '../../decide/eviction/pending/lifecycle.ts';
import { evictionCounted, stoppedBy } from '../../decide/eviction/pending/limits.ts';
import { isOverdue, usageWithPending } from '../../decide/eviction/pending/pending.ts';
import { planAttempt, waitingForPeer } from '../../decide/eviction/pending/retry.ts';
import { exclusionOf } from '../../decide/eviction/ranking/eligibility.ts';
import { freshReadings, needsUsage, recheckEviction } from '../../decide/eviction/recheck.ts';
import { diskBudgetMs, type MemoryTrend, withSamples } from '../../decide/eviction/signals/memory-trend.ts';
import type { EvictionPolicy } from '../../decide/eviction/state/policy.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '../../decide/eviction/state/state.ts';
import { reactionMs } from '../../decide/eviction/thresholds/evaluate.ts';
import { podName } from '../../decide/pods/pod.ts';
import type {
  EvictionDecision,
  EvictionOrder,
  PendingEviction,
  PressureOrder,
  RecentEviction,
  ThresholdStatus,
} from '../../model/eviction.ts';
import type { Observation } from '../../model/observation.ts';
import type { NodeReader } from '../../ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import { DeferredTrace } from './deferred-trace.ts';
import { withEvidence } from './evidence.ts';
import { EvictionNotices } from './notices.ts';
import { graceLeft, isOnlyWaiting, whatFollows } from './resume.ts';
import type { EvictionRules, Seen } from './rules.ts';
import { RunningEvictions, type RunningParts } from './running.ts';
import { TaintEvictionStep } from './taint-step.ts';

/** Where evictions that were begun are kept, so that an agent that is killed does not begin others for the same shortage. */
interface PendingStore {
  /** Durable when it resolves; a sentence where it could not be made so. */
  save(pending: readonly PendingEviction[], recent: readonly RecentEviction[]): Promise<string | undefined>;
}

export interface EvictionParts extends RunningParts {
  readonly announcer: EventReporter;
  readonly pending: PendingStore;
  /** The path of the operator's stop file while it exists. */
  stopFile?(): string | undefined;
  /** Keeps an observation; gives a sentence where it could not. */
  trace(observation: Observation): string | undefined;
}

/** How long an eviction waits until it is on disk that it was begun. */
const PATIENCE_MS = 1000;

/** The ranking of an eviction that is taken over went with the run that made it. */
const TAKEN_OVER = 'begun by a run of nodeqos that ended before it was through';

/** The part of a tick that evicts: decides, looks a second time, begins at most one eviction, and never waits for its end. */
export class EvictionStep {
  #state: EvictionState = INITIAL_EVICTION_STATE;
  #trend: MemoryTrend = new Map();
  readonly #trace: DeferredTrace;
  readonly #parts: EvictionParts;
  readonly #notices: EvictionNotices;
  readonly #running: RunningEvictions;
  /** Who has to go for taints. */
  readonly taints: TaintEvictionStep;
  /** What a former run had begun, until there is a list of pods to hold it against: without one nobody is gone. */
  #adopted: readonly PendingEviction[] = [];
  /** What of it this run has not seen through yet. */
  #unfinished: readonly PendingEviction[] = [];

  constructor(parts: EvictionParts) {
    this.#parts = parts;
    this.#trace = new DeferredTrace((observation) => parts.trace(observation));
    this.#notices = new EvictionNotices(parts.announcer);
    this.#running = new RunningEvictions(parts);
    this.taints = new TaintEvictionStep(parts);
  }

  /** Evictions that were begun and have not ended. */
  get pending(): readonly PendingEviction[] {
    return [...this.#adopted, ...this.#state.pending];
  }

  /** Takes over what a former run of the agent had begun. */
  adopt(pending: readonly PendingEviction[], recent: readonly RecentEviction[] = []): void {
    this.#state = { ...this.#state, recent };
    this.#adopted = pending;
    this.#unfinished = pending;
  }

  /** One look: what it leads to is begun when this resolves, and on record before that. */
  async turn(seen: Seen, eyes: NodeReader, rules: EvictionRules): Promise<EvictionDecision> {
    const isUrgent = this.#followMemory(seen, rules);
    const list = { atMs: seen.atMs, ...listOf(seen.pods) };
    if (seen.pods.pods !== undefined) {
      this.#state = adoptPending(this.#state, this.#adopted, list, rules.policy);
      this.#adopted = [];
    }
    const stopFile = this.#parts.stopFile?.();
    if (rules.evictions === 'on') this.#seeThrough(seen, eyes, rules, stopFile);
    await this.#takeOutcomes(rules.policy);
    this.#state = syncRunningEvictions(this.#state, this.#running.begun, list, rules.policy);
    const observation = { ...this.#observe(seen, eyes, rules), stopFile };
    if (rules.isTraced) await this.#parts.announcer.trouble('trace', this.#trace.add(observation, isUrgent));
    const { state, decision, failed } = decideEviction(this.#state, observation, rules.policy);
    this.#state = state;
    // Where an evictor is still at work, its outcome is what gets reported.
    const running = new Set(this.#running.begun.map(({ order }) => podKey(order.pod)));
    await this.#notices.overdue(
      failed.filter((release) => !running.has(podKey(release))),
      state,
    );
    if (failed.length > 0) await this.#save();
    await this.#notices.conditions(decision);
    const done = await this.#act(withEvidence(decision, seen, this.#parts.clock), observation, eyes, rules);
    await this.#notices.decided(done, rules);
    await this.#notices.obstacles(this.#state, stopFile);
    const isTaken =
      rules.evictions === 'on' &&
      (done.evictions.length > 0 || waitingForPeer(state, observation) !== undefined);
    const order = await this.taints.look({ ...seen, eyes, rules, state: this.#state, isTaken, stopFile });
    if (order !== undefined) await this.#begin(order, eyes, rules, []);
    return done;
  }

  /** Resolves when every eviction that was begun has ended and is on record. */
  async idle(policy: EvictionPolicy): Promise<void> {
    this.#parts.announcer.hurry(undefined);
    this.#trace.flush();
    await this.#running.idle();
    await this.#takeOutcomes(policy);
  }

  /** Does what falling memory calls for before anything is waited for; returns whether it is running out. */
  #followMemory({ atMs, signals }: Seen, { maxSampleAgeMs, evictions, policy }: EvictionRules): boolean {
    this.#trend = withSamples(this.#trend, freshReadings(signals.readings, atMs, maxSampleAgeMs), atMs);
    this.#running.reviewGraces(this.#trend);
    const budgetMs = evictions === 'on' ? diskBudgetMs(this.#trend, policy.thresholds) : undefined;
    this.#parts.announcer.hurry(budgetMs);
    return budgetMs !== undefined;
  }

  #observe({ atMs, signals, pods }: Seen, eyes: NodeReader, rules: EvictionRules): Observation {
    const readings = freshReadings(signals.readings, atMs, rules.maxSampleAgeMs);
    const { pods: list } = pods;
    const isWanted = rules.isTraced || needsUsage(this.#state, readings, rules.policy, atMs);
    const unanswered = this.#running.unanswered?.order.pod;
    const unlistedPods = isWanted && list !== undefined ? (eyes.unlistedPods?.(list) ?? 0) : 0;
    return {
      atMs,
      readings,
      ...(unanswered === undefined ? {} : { unanswered: podName(unanswered) }),
      ...(unlistedPods === 0 ? {} : { unlistedPods }),
      ...listOf(pods),
      usage:
        isWanted && list !== undefined ? usageWithPending(eyes.usage(list), this.#state.pending) : undefined,
      layout: signals.layout,
    };
  }

  /** Begins what was decided, if it still stands; gives the decision with what was not begun moved to `withheld`. */
  async #act(
    decision: EvictionDecision,
    observation: Observation,
    eyes: NodeReader,
    rules: EvictionRules,
  ): Promise<EvictionDecision> {
    const begun: PressureOrder[] = [];
    const withheld = [...decision.withheld];
    for (const order of decision.evictions) {
      const atMs = this.#parts.clock.nowMs();
      const fresh = {
        readings: freshReadings(eyes.signals(atMs).readings, atMs, rules.maxSampleAgeMs),
        atMs,
      };
      const look = recheckEviction(order, fresh, this.#state, rules.policy);
      if (!look.stands) {
        if (order.cause.kind === 'threshold')
          withheld.push({ signal: order.cause.threshold.signal, why: look.why });
        continue;
      }
      begun.push(order);
      if (rules.evictions !== 'on') continue;
      this.#state = evictionCounted(this.#state, order.pod, observation, rules.policy);
      await this.#begin(order, eyes, rules, decision.thresholds);
    }
    return { ...decision, evictions: begun, withheld };
  }

  async #begin(
    decided: EvictionOrder,
    eyes: NodeReader,
    { evictor: configured, fallbacks = [] }: EvictionRules,
    thresholds: readonly ThresholdStatus[],
  ): Promise<void> {
    const { clock, announcer } = this.#parts;
    const place = eyes.placeOf(decided.pod);
    const startedAtMs = clock.nowMs();
    const { order, fallback, timeoutMs } = planAttempt(this.#state, decided, {
      atMs: startedAtMs,
      fallbackCount: fallbacks.length,
    });
    const isFallback = fallback !== undefined;
    const evictor = (isFallback ? fallbacks[fallback] : undefined) ?? configured;
    this.#state = withResumeInfo(evictionStarted(this.#state, order, startedAtMs), order, place);
    // On record first: what is on disk as pending is seen through by the next run, which knows no candidates any more.
    await announcer.event({
      kind: 'evicting',
      order,
      evictor: evictor.name,
      ...(isFallback ? { insteadOf: configured.name } : {}),
    });
    // On disk before anything is signalled: killed right after it, the next run knows of it.
    await this.#save();
    const { gracePeriodSeconds } = order;
    this.#running.start(
      {
        ...{ order, evictor, place, gracePeriodSeconds, startedAtMs, isFallback, timeoutMs },
        evictedAtMs: startedAtMs,
        reactionMs: order.retry === undefined ? reactionMs(order, thresholds, clock.nowMs()) : undefined,
      },
      this.#trend,
    );
  }

  /**
   * Sees through what a former run had begun: the pod has been asked to end, and nobody but this agent will end it, unless the
   * API server was told. Only the very pod of then is touched. One whose time is over has failed, and a pod that must not go
   * by now is let be, as by somebody who stopped the agent to protect it.
   */
  #seeThrough(
    { atMs, pods }: Seen,
    eyes: NodeReader,
    { evictor, policy }: EvictionRules,
    stopFile: string | undefined,
  ): void {
    const { pods: list } = pods;
    if (this.#unfinished.length === 0 || list === undefined) return;
    // Evictions may have been dry until now: one that has come to its end meanwhile is not begun again.
    const pending = new Set(this.#state.pending.map(podKey));
    const unfinished = this.#unfinished.filter((release) => pending.has(podKey(release)));
    this.#unfinished = [];
    const stopped = stopFile === undefined ? undefined : stoppedBy(stopFile).why;
    for (const release of unfinished) {
      const pod = list.find((candidate) => podKey(candidate) === podKey(release));
      if (pod === undefined || release.unfinished === undefined || isOverdue(release, atMs)) continue;
      if (release.goneAtMs !== undefined) continue;
      const { usage, gracePeriodSeconds, unfinished } = release;
      const order = {
        ...{ pod, gracePeriodSeconds, usage, candidates: [], message: TAKEN_OVER },
        cause: unfinished.cause,
      };
      const found = { pod, release, place: eyes.placeOf(pod) };
      const left = { gracePeriodSeconds: graceLeft(found, evictor, atMs), evictedAtMs: release.evictedAtMs };
      const begun = { order, evictor, place: found.place, ...left, startedAtMs: atMs, reactionMs: undefined };
      // Whoever owns it may have deleted it meanwhile: that ends nothing that was begun.
      const why = isOnlyWaiting(found, evictor)
        ? undefined
        : (stopped ?? exclusionOf({ ...pod, terminating: false }, true, policy)?.why);
      const next = whatFollows(found, evictor);
      if (why !== undefined) this.#running.end(begun, { kind: 'refused', why });
      else if (next === 'go-on') this.#running.start(begun, this.#trend);
      else if (next === 'gone') this.#running.end(begun, { kind: 'gone' });
    }
  }

  async #takeOutcomes(policy: EvictionPolicy): Promise<void> {
    const ended = this.#running.take();
    for (const {
      order,
      outcome,
      evictor,
      startedAtMs,
      endedAtMs,
      reactionMs,
      graceGrantedMs,
      isFallback = false,
    } of ended) {
      // An agent that ends has not failed to evict: the next run sees it through.
      if (!this.#parts.signal.aborted) {
        this.#state = evictionEnded(
          this.#state,
          order,
          { outcome, atMs: endedAtMs, startedAtMs, isFallback },
          policy,
        );
      }
      const tookMs = endedAtMs - startedAtMs;
      await this.#parts.announcer.event({
        kind: 'eviction',
        order,
        evictor: evictor.name,
        outcome,
        reactionMs,
        tookMs,
        graceGrantedMs,
        ...(this.#parts.signal.aborted && outcome.kind === 'still-there' ? { isHandedOver: true } : {}),
      });
    }
    if (ended.length > 0 && !this.#parts.signal.aborted) await this.#save();
  }

  /** Waits for the disk, but not for ever: a pod that has to go now cannot wait for one that has no memory to write with. */
  async #save(): Promise<void> {
    await this.#parts.announcer.withinBudget(this.#saveOrWarn());
  }

  async #saveOrWarn(): Promise<void> {
    const { pending, announcer, clock } = this.#parts;
    const saving = pending
      .save(this.#state.pending, this.#state.recent)
      .then((lack) => announcer.trouble('pending', lack));
    if (!(await finishesWithin(saving, PATIENCE_MS, clock))) {
      await announcer.trouble('pending', 'evictions that were begun are not on disk yet: it is slow');
    }
  }
}

/** A list that nobody has given yet says of no pod that it is gone. */
function listOf({ pods, ageMs, lack }: Seen['pods']): Pick<Observation, 'pods' | 'podsAgeMs' | 'podsError'> {
  const list =
    pods === undefined ? { pods: [], podsAgeMs: Number.POSITIVE_INFINITY } : { pods, podsAgeMs: ageMs };
  return lack === undefined ? list : { ...list, podsError: lack };
}
