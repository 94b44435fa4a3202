import { signalOf } from '#agent/decide/eviction/choose.ts';
import { apiGraceMs } from '#agent/decide/eviction/grace.ts';
import { unconfirmedOf } from '#agent/decide/eviction/pending/attribution.ts';
import { isRefused } from '#agent/decide/eviction/protect/make-room.ts';
import { failuresIn, isInBackoff, pendingOf } from '#agent/decide/eviction/state/record.ts';
import { type EvictionState, podKey } from '#agent/decide/eviction/state/state.ts';
import { lastingReasons } from '#agent/decide/eviction/verdict/lasting-reasons.ts';
import { withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type {
  EvictionDecision,
  EvictionOrder,
  FreezeReport,
  PendingEviction,
  PressureOrder,
  WithheldEviction,
} from '#agent/model/eviction.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { conditionOf, type NodeCondition } from '#config/signal.ts';
import type { EventReporter } from '../event-reporter.ts';
import type { EvictionRules } from './rules.ts';
import type { EndedEviction } from './running.ts';

/** Reports the results of decisions once per change, instead of repeating the same line on every tick. */
export class EvictionNotices {
  readonly #reporter: EventReporter;
  #conditions: readonly NodeCondition[] = [];
  #dryRun: string | undefined;
  #lastReasons: readonly WithheldEviction[] = [];
  /** The reasons for not evicting that have already been logged in this shortage, kept to avoid repeats. */
  readonly #withheld = new Map<string, WithheldEviction>();
  /** The pod that was last chosen for eviction for each signal, by `podKey`. */
  readonly #victims = new Map<WithheldEviction['signal'], string>();
  /** The `podKey` of the pod that is currently reported as running past its eviction deadline. */
  #overdue: string | undefined;
  #refused: string | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  /** Reports what dry-run would have evicted, and why evictions were withheld. Returns the decision with those reasons. */
  async decided(
    decision: EvictionDecision,
    state: EvictionState,
    { evictions, because }: Pick<EvictionRules, 'evictions' | 'because'>,
    isLookingAhead = false,
  ): Promise<EvictionDecision> {
    // Near a threshold, a tick may choose no pod only because it has no new usage sample. Keep the last dry-run report in that
    // case, or the same eviction would be reported again with the next sample.
    const isBetweenSamples =
      decision.evictions.length === 0 &&
      (isLookingAhead ||
        decision.thresholds.some(({ isDeferred }) => isDeferred) ||
        decision.withheld.some(({ waitsFor }) => waitsFor === 'sample'));
    if (evictions === 'dry' && !isBetweenSamples) await this.#wouldEvict(decision.evictions[0], because);
    this.#lastReasons = lastingReasons(decision.withheld, this.#lastReasons, evictions === 'on');
    const reported = { ...decision, withheld: this.#lastReasons };
    await this.#reportWithheld(reported, state);
    return reported;
  }

  /** Reports evicted pods that have not terminated in time and that no evictor is waiting for, as after a restart. */
  async overdue(failed: readonly PendingEviction[], state: EvictionState): Promise<void> {
    for (const eviction of failed) {
      this.#overdue = podKey(eviction);
      const message = `${podName(eviction)} is still running after its eviction's deadline; it is skipped during a backoff`;
      await this.#reporter.reportFailure('eviction', message);
    }
    if (this.#overdue !== undefined && !isInBackoff(this.#overdue, state)) {
      this.#overdue = undefined;
      await this.#reporter.reportFailure('eviction', undefined);
    }
  }

  /** Reports what blocks evictions, once when it starts and once when it ends, however often a request is retried. */
  async obstacles(state: EvictionState, stopFile: string | undefined): Promise<void> {
    const { outage, pastGrace } = state;
    await this.#reporter.reportFailure(
      'stop-file',
      stopFile === undefined ? undefined : withheldFor({ kind: 'stop-file', path: stopFile }).why,
    );
    await this.#reporter.reportFailure(
      'evictor',
      outage &&
        `the request to evict ${outage.pod} failed: ${withoutFullStop(outage.why)}; it is repeated while the pod still has to be evicted`,
    );
    // Keep reporting a refusal after its backoff has expired, for as long as the shortage lasts.
    const isStillInEffect = (key: string): boolean =>
      isInBackoff(key, state) || (key === this.#refused && pastGrace.size > 0);
    const refused = failuresIn(state).filter(([key, { kind }]) => kind === 'refused' && isStillInEffect(key));
    const isStillRefused = refused.some(([key]) => key === this.#refused);
    const retry = this.#refused === undefined ? undefined : pendingOf(this.#refused, state);
    const isRetried = retry !== undefined && retry.goneAtMs === undefined;
    if (isStillRefused || isRetried) return;
    const [key, failure] = refused[0] ?? [];
    this.#refused = key;
    await this.#reporter.reportFailure(
      'refusals',
      failure && `${failure.pod} was not evicted: ${failure.why}`,
    );
  }

  /** Reports node conditions that changed. */
  async conditions({ conditions, thresholds }: EvictionDecision): Promise<void> {
    const before = this.#conditions;
    this.#conditions = conditions;
    for (const type of conditions.filter((condition) => !before.includes(condition))) {
      const met = thresholds.filter(
        ({ threshold, met }) => met === true && conditionOf(threshold.signal) === type,
      );
      const signals = [...new Set(met.map(({ threshold }) => threshold.signal))].sort();
      await this.#reporter.event({ kind: 'condition', type, status: true, signals });
    }
    for (const type of before.filter((condition) => !conditions.includes(condition))) {
      await this.#reporter.event({ kind: 'condition', type, status: false, signals: [] });
    }
  }

  async #wouldEvict(order: PressureOrder | undefined, because: string | undefined): Promise<void> {
    const key = order === undefined ? undefined : `${podKey(order.pod)} ${triggerKey(order)}`;
    const isNew = key !== this.#dryRun;
    this.#dryRun = key;
    if (order !== undefined && isNew) await this.#reporter.event(dryRunEvent(order, because));
  }

  /**
   * Logs why no pod is evicted, whenever the reason changes. Routine waits, such as for the next sample, start and end all the
   * time, so each is logged only once per shortage.
   */
  async #reportWithheld(
    { withheld, thresholds, thresholdsMet, evictions }: EvictionDecision,
    state: EvictionState,
  ): Promise<void> {
    const deferred = thresholds.flatMap(({ threshold, isDeferred }) =>
      isDeferred === true ? threshold : [],
    );
    const short = new Set([...thresholdsMet, ...deferred, ...withheld].map(({ signal }) => signal));
    // Do not log a repeated request, even if several refused pods alternate.
    const movedOn = evictions
      .filter((order) => !isRefused(podKey(order.pod), state))
      .filter((order) => this.#victims.get(signalOf(order)) !== podKey(order.pod))
      .map(signalOf);
    for (const order of evictions) this.#victims.set(signalOf(order), podKey(order.pod));
    for (const [topic, { signal, waitsFor, pod }] of this.#withheld) {
      const isOutdated =
        pod === undefined
          ? waitsFor === undefined && movedOn.includes(signal)
          : withheld.some((one) => one.signal === signal && one.pod !== undefined) &&
            !withheld.some((one) => one.pod === pod);
      if (!short.has(signal) || isOutdated) this.#withheld.delete(topic);
    }
    for (const one of withheld) {
      const topic = `${one.signal} ${one.waitsFor ?? one.pod ?? ''}`;
      const before = this.#withheld.get(topic);
      this.#withheld.set(topic, one);
      if (before === undefined || (one.waitsFor === undefined && !isSameReason(before, one))) {
        await this.#reporter.event({ kind: 'no-eviction', ...one });
      }
    }
  }
}

/** The record of an eviction that has ended, or that a stopping agent hands over to the next one. */
export function outcomeEvent(
  ended: EndedEviction,
  freezeReport: FreezeReport | undefined,
  { isConfirmed, isStopping }: { readonly isConfirmed: boolean; readonly isStopping: boolean },
): AgentEvent {
  const { order, outcome, evictor, reactionMs } = ended;
  const warnings = [...(ended.warnings ?? []), ...(freezeReport?.failures ?? [])];
  const wasAsked = isConfirmed && (outcome.kind === 'gone' || outcome.kind === 'still-there');
  return {
    kind: 'eviction',
    order,
    evictor: evictor.name,
    outcome,
    unconfirmed: unconfirmedOf(outcome, isConfirmed),
    reactionMs,
    freezeReport,
    tookMs: ended.endedAtMs - ended.startedAtMs,
    graceGrantedMs: wasAsked ? graceGrantedMs(ended, freezeReport) : undefined,
    isOomKilled: ended.isOomKilled || undefined,
    isBudgetOverridden: ended.isBudgetOverridden || undefined,
    warnings: warnings.length === 0 ? undefined : warnings,
    isFallback: ended.isFallback || undefined,
    isHandedOver: (isStopping && outcome.kind === 'still-there') || undefined,
  };
}

/** The grace period that the pod really had, including the part before a restart of the agent. */
function graceGrantedMs(ended: EndedEviction, freezeReport: FreezeReport | undefined): number | undefined {
  const { order, evictor, gracePeriodSeconds, graceGrantedMs: byEvictorMs, resumedAfterMs = 0 } = ended;
  if (evictor.name !== 'api')
    return byEvictorMs === undefined
      ? undefined
      : Math.min(byEvictorMs + resumedAfterMs, order.gracePeriodSeconds * 1000);
  const byKubeletMs = apiGraceMs(order.pod, gracePeriodSeconds, freezeReport?.killed);
  return byKubeletMs === undefined ? undefined : byKubeletMs + resumedAfterMs;
}

export function dryRunEvent(order: EvictionOrder, because: string | undefined): AgentEvent {
  const outcome = { kind: 'dry-run', because } as const;
  return { kind: 'eviction', order, evictor: 'dry', outcome, reactionMs: undefined, tookMs: 0 };
}

/** Ignores the text of `pods-hold-little`, because the pods' disk usage in it changes with every sample. */
function isSameReason(before: WithheldEviction, now: WithheldEviction): boolean {
  return now.reason === 'pods-hold-little' ? before.reason === now.reason : before.why === now.why;
}

function triggerKey({ trigger }: PressureOrder): string {
  return trigger.kind === 'threshold' ? trigger.threshold.id : `${trigger.limit} ${trigger.message}`;
}
