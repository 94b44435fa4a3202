import { type EvictionState, podKey } from '#agent/decide/eviction/state/state.ts';
import { isContinuedBy, overviewEviction } from '#agent/decide/explain/eviction-outcome.ts';
import { endedInShortageEntry, endedPods, kubeletEvictionEntry } from '#agent/decide/pods/ended-pods.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { type AgentEvent, isRoutine, type TimedEvent } from '#agent/model/agent-event.ts';
import { isEarly } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { PageDecision } from '#agent/model/page.ts';
import type { Pod } from '#agent/model/pod.ts';
import { conditionOf, type NodeCondition } from '#config/signal.ts';
import { auditRecord } from '../audit/audit-record.ts';
import { eventLine } from '../log/event-line.ts';

/** How many evictions are kept, and separately how many other decisions. */
const KEPT = 50;
/**
 * A pod that ends within this time after a threshold was met may have ended because of the shortage. The dry-run victim gets
 * longer, since the kubelet gives its victim time to terminate.
 */
const AFTERMATH_MS = { ofVictim: 60_000, ofOthers: 2000 } as const;
/** Events that are not listed. `plan-applied` sums up the writes, and the overview shows current failures as warnings. */
const OMITTED: readonly AgentEvent['kind'][] = ['start', 'write', 'trouble'];

interface KeptEviction extends OverviewEviction {
  readonly podKey: string;
  readonly record: object;
  readonly insteadOf: string | undefined;
}

/**
 * Keeps the agent's latest decisions as audit records and log lines. Keeping the events would retain the usage of all pods in
 * memory.
 */
export class DecisionRecorder {
  /** The evictions by their report's key, oldest first. The key is the `podKey`, plus a time if the pod was evicted before. */
  readonly evictions = new Map<string, KeptEviction>();
  /** All other decisions, oldest first. */
  readonly others: PageDecision[] = [];
  /** The pod that dry-run last chose under each node condition that is still true. */
  readonly #chosen = new Map<NodeCondition, string>();
  #pods: readonly Pod[] = [];
  #shortAtMs = -Infinity;

  /**
   * Call after every tick. It records pods that something else has ended, such as the kubelet while nodeqos only logs evictions.
   * `isShort` means that a threshold is met. The eviction state is passed because it includes the evictions of earlier runs.
   */
  trackEndedPods(
    { pods, podsAgeMs, node }: Observation,
    wallMs: number,
    isShort: boolean,
    { evictions, recent }: Pick<EvictionState, 'evictions' | 'recent'>,
  ): void {
    if (isShort) this.#shortAtMs = wallMs;
    if (pods === this.#pods || podsAgeMs === Infinity) return;
    for (const pod of endedPods(this.#pods, pods)) {
      const key = podKey(pod);
      const own = [...this.evictions.values()].findLast((one) => one.podKey === key);
      const isChosen = own?.outcome === 'dry-run';
      const wasEvicted = evictions.has(key) || recent.some((one) => one.key === key);
      const wasShort = wallMs - this.#shortAtMs <= AFTERMATH_MS[isChosen ? 'ofVictim' : 'ofOthers'];
      const isSuspect =
        wasShort &&
        !wasEvicted &&
        pod.phase !== 'Succeeded' &&
        (isChosen || (own === undefined && !pod.terminating));
      const entry =
        kubeletEvictionEntry(pod, wallMs) ??
        (isSuspect ? endedInShortageEntry(pod, wallMs, node?.hasKubelet === true) : undefined);
      if (entry !== undefined) this.#keep(entry);
    }
    this.#pods = pods;
  }

  add(timed: TimedEvent): void {
    const { event, wallMs } = timed;
    if (event.kind === 'evicting' || event.kind === 'eviction' || event.kind === 'unresumed-eviction') {
      const record = auditRecord(timed);
      const eviction = overviewEviction(record);
      if (eviction === undefined) return;
      const { pod } = 'order' in event ? event.order : event;
      const atMs = wallMs - ageMsOf(event);
      const [continued] = [...this.evictions].find(([, earlier]) => isContinuedBy(earlier, eviction)) ?? [];
      const own = continued ?? (this.evictions.has(podKey(pod)) ? `${podKey(pod)}@${wallMs}` : podKey(pod));
      const insteadOf = this.#replaceChoice(event);
      this.evictions.delete(own);
      this.evictions.set(own, { ...eviction, podKey: podKey(pod), atMs, record, insteadOf });
      for (const key of [...this.evictions.keys()].slice(0, -KEPT)) this.evictions.delete(key);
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
    this.#keep({ atMs: wallMs, text: line });
  }

  #keep(decision: PageDecision): void {
    this.others.push(decision);
    if (this.others.length > KEPT) this.others.shift();
  }
}

/** How long before this event its eviction began, as far as that is known. */
function ageMsOf(event: AgentEvent): number {
  if (event.kind === 'eviction') return event.tookMs + (event.resumedAfterMs ?? 0);
  return event.kind === 'unresumed-eviction' ? (event.ageMs ?? 0) : 0;
}
