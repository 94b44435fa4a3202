import { overviewEviction, withEviction } from '#agent/decide/explain/eviction-outcome.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { type AgentEvent, isRoutine, type TimedEvent } from '#agent/model/agent-event.ts';
import { isEarly } from '#agent/model/eviction.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { PageDecision, RecordedEnds } from '#agent/model/page.ts';
import { POD_END, type RecordedPodEnd } from '#agent/model/recorded-eviction.ts';
import { conditionOf, type NodeCondition } from '#config/signal.ts';
import { auditRecord } from '../audit/audit-record.ts';
import { eventLine } from '../log/event-line.ts';

/** How many evictions are kept, and separately how many ended pods and how many other decisions. */
export const KEPT_DECISIONS = 50;
/** Events that are not listed. `plan-applied` sums up the writes, and the overview shows current failures as warnings. */
const OMITTED: readonly AgentEvent['kind'][] = ['start', 'write', 'trouble'];

/** An eviction on the page. One that only an earlier run has recorded has neither of these fields. */
export interface KeptEviction extends OverviewEviction {
  /** Its latest audit record. */
  readonly record?: object;
  readonly insteadOf?: string;
}

/**
 * Keeps this run's latest decisions as audit records and log lines, so that the page has them even if the audit log cannot be
 * written. Keeping the events would retain the usage of all pods in memory.
 */
export class DecisionRecorder {
  /** The decisions that are not about the end of a pod, oldest first. */
  readonly others: PageDecision[] = [];
  #evictions: readonly KeptEviction[] = [];
  #podEnds: readonly RecordedPodEnd[] = [];
  /** The pod that dry-run last chose under each node condition that is still true. */
  readonly #chosen = new Map<NodeCondition, string>();

  /** The evictions and ended pods of the earlier runs, continued by those of this run. */
  after(earlier: RecordedEnds): RecordedEnds<KeptEviction> {
    const evictions = this.#evictions.reduceRight<readonly KeptEviction[]>(withEviction, earlier.evictions);
    return {
      evictions: evictions.slice(0, KEPT_DECISIONS),
      podEnds: [...this.#podEnds, ...earlier.podEnds].slice(0, KEPT_DECISIONS),
    };
  }

  add(timed: TimedEvent): void {
    const { event } = timed;
    if (event.kind === 'evicting' || event.kind === 'eviction' || event.kind === 'unresumed-eviction') {
      const record = auditRecord(timed);
      const eviction = overviewEviction(record);
      if (eviction === undefined) return;
      const kept = { ...eviction, record, insteadOf: this.#replaceChoice(event) };
      this.#evictions = withEviction(this.#evictions, kept).slice(0, KEPT_DECISIONS);
    } else if (event.kind === 'pod-ended') {
      this.#podEnds = [POD_END.parse(auditRecord(timed)), ...this.#podEnds].slice(0, KEPT_DECISIONS);
    } else if (!OMITTED.includes(event.kind) && !isRoutine(event)) {
      if (event.kind === 'condition' && !event.status) this.#chosen.delete(event.type);
      this.#addOther(timed);
    }
  }

  /** Dry-run removes no pod, so a second victim in the same shortage replaces the first. Returns the replaced pod, if any. */
  #replaceChoice(event: AgentEvent): string | undefined {
    if (event.kind !== 'eviction' || event.outcome.kind !== 'dry-run') return undefined;
    const { pod, trigger } = event.order;
    if (trigger.kind !== 'threshold' || isEarly(trigger)) return undefined;
    const condition = conditionOf(trigger.threshold.signal);
    const before = this.#chosen.get(condition);
    this.#chosen.set(condition, podName(pod));
    return before === podName(pod) ? undefined : before;
  }

  /**
   * Records an event that is not an eviction. Only the last reload that changed nothing is kept, so that such reloads displace no
   * decision.
   */
  #addOther(timed: TimedEvent): void {
    const { event, wallMs } = timed;
    const { level, line } = eventLine(timed);
    if (level === 'debug') return;
    const isIdleReload = event.kind === 'reload' && event.ok && event.changes.length === 0;
    const earlier = isIdleReload ? this.others.findIndex(({ text }) => text === line) : -1;
    if (earlier !== -1) this.others.splice(earlier, 1);
    this.others.push({ atMs: wallMs, text: line });
    if (this.others.length > KEPT_DECISIONS) this.others.shift();
  }
}
