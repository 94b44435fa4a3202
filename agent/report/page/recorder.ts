import { podKey } from '#agent/decide/eviction/state/state.ts';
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

/** Of evictions, and of other decisions. */
const KEPT = 50;
/** How long after a threshold was met a pod can leave the list because of that. The kubelet gives its victim time to terminate. */
const AFTERMATH_MS = { ofVictim: 60_000, ofOthers: 2000 } as const;
/** Writes are summed up by `plan-applied`, and current failures are the overview's warnings. */
const OMITTED: readonly AgentEvent['kind'][] = ['start', 'write', 'trouble'];

interface KeptEviction extends OverviewEviction {
  readonly podKey: string;
  readonly record: object;
  readonly insteadOf: string | undefined;
}

/** The agent's latest decisions. It keeps records and lines, since an event holds on to the usage of all pods. */
export class DecisionRecorder {
  /** By the key of their report, oldest first. That is the `podKey`, with a time if the pod was evicted before. */
  readonly evictions = new Map<string, KeptEviction>();
  /** Oldest first. */
  readonly others: PageDecision[] = [];
  /** The pod that dry-run last chose under each node condition that still holds. */
  readonly #chosen = new Map<NodeCondition, string>();
  #pods: readonly Pod[] = [];
  #shortAtMs = -Infinity;

  /** Call after every tick. It notes the pods that others have ended, as the kubelet does where nodeqos only logs evictions. `isShort` means that a threshold is met. */
  followPods({ pods, podsAgeMs, node }: Observation, wallMs: number, isShort: boolean): void {
    if (isShort) this.#shortAtMs = wallMs;
    if (pods === this.#pods || podsAgeMs === Infinity) return;
    for (const pod of endedPods(this.#pods, pods)) {
      const own = [...this.evictions.values()].findLast((one) => one.podKey === podKey(pod));
      const isChosen = own?.outcome === 'dry-run';
      const wasShort = wallMs - this.#shortAtMs <= AFTERMATH_MS[isChosen ? 'ofVictim' : 'ofOthers'];
      const isSuspect =
        wasShort && pod.phase !== 'Succeeded' && (isChosen || (own === undefined && !pod.terminating));
      const entry =
        kubeletEvictionEntry(pod, wallMs) ??
        (isSuspect ? endedInShortageEntry(pod, wallMs, node?.hasKubelet === true) : undefined);
      if (entry !== undefined) this.#keep(entry);
    }
    this.#pods = pods;
  }

  add(timed: TimedEvent): void {
    const { event, wallMs } = timed;
    if (event.kind === 'evicting' || event.kind === 'eviction') {
      const record = auditRecord(timed);
      const eviction = overviewEviction(record);
      if (eviction === undefined) return;
      const { pod } = event.order;
      const atMs = event.kind === 'eviction' ? wallMs - event.tookMs : wallMs;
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

  /** Dry-run removes no pod, so a second victim is a change of the first choice. Returns the pod that it replaces. */
  #replaceChoice(event: AgentEvent): string | undefined {
    if (event.kind !== 'eviction' || event.outcome.kind !== 'dry-run') return undefined;
    const { pod, trigger } = event.order;
    if (trigger.kind !== 'threshold' || isEarly(trigger)) return undefined;
    const condition = conditionOf(trigger.threshold.signal);
    const before = this.#chosen.get(condition);
    this.#chosen.set(condition, podName(pod));
    return before === podName(pod) ? undefined : before;
  }

  /** Of reloads that changed nothing only the last is kept, so that they push out no decision. */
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
