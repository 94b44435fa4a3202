import type { AgentEvent } from '#agent/model/agent-event.ts';
import type {
  EvictionOrder,
  EvictionOutcome,
  PendingEviction,
  WithheldEviction,
} from '#agent/model/eviction.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { EvictionTarget, Evictor } from '#agent/ports.ts';
import type { EvictionRules } from '#agent/run/eviction/rules.ts';
import type { Signal } from '#config/signal.ts';
import type { SimCgroup } from '../fakes/simulation/sim-node.ts';
import { nothingSeen, type Seen } from '../fakes/simulation/sim-reader.ts';
import type { BenefitCheck } from './benefit-check.ts';
import type { EvictionLedger } from './eviction-ledger.ts';
import { type Call, evictionStartViolations, faultsOfSeeingThrough } from './eviction-start-checks.ts';
import { amountOf, fresh, nameOf } from './pod-rules.ts';
import type { SimSettings } from './settings.ts';
import { withinRequestViolation } from './within-request-check.ts';

/** The rules that one process of the agent must follow; fetched on each use, since a reload changes them. */
interface Duties {
  readonly rules: EvictionRules;
  readonly settings: SimSettings;
}

interface Parts {
  readonly duties: () => Duties;
  readonly benefit: BenefitCheck;
  readonly nowMs: () => number;
  /** A promise was broken. */
  readonly broken: (sentence: string) => void;
}

interface Ended {
  readonly outcome: EvictionOutcome;
  readonly atMs: number;
}

/** Holds one process of the agent to its guarantees, at each thing that it does and after each tick. */
export class EvictionGuarantees {
  readonly #parts: Parts;
  readonly #ledger: EvictionLedger;
  readonly #adopted: ReadonlyMap<string, PendingEviction>;
  /** The pods whose eviction this process has put on record: it does not resume them. */
  readonly #recordedHere = new Set<string>();
  #hasLooked = false;
  #begunInTick = 0;
  /** Those whose evictor was called in this tick. */
  readonly #begunNow = new Set<string>();
  /** Those whose grace this tick cut short: they may end in it, and are recorded by the next. */
  readonly #cutNow = new Set<string>();
  readonly #shortenedNow = new Set<string>();
  readonly #ended = new Map<string, Ended>();
  readonly #running = new Map<string, EvictionTarget>();
  /** Those that only wait for the kubelet, since the freezer has killed their containers. */
  readonly #killed = new WeakSet<EvictionTarget>();
  readonly #noEviction = new Map<string, string>();
  readonly #conditions = new Set<string>();
  #blindTicks = 0;
  /** A dry run has chosen a pod, and that answer stands until the next sample is judged. */
  #isChoiceStanding = false;
  /** The time of each signal's latest sample, as of the last tick. */
  readonly #sampledAtMs = new Map<string, number>();
  seen: () => Seen = nothingSeen;
  isEnding = false;

  constructor(parts: Parts, ledger: EvictionLedger) {
    this.#parts = parts;
    this.#ledger = ledger;
    ledger.beginAnew();
    this.#adopted = new Map(
      ledger.stored
        .filter(({ goneAtMs }) => goneAtMs === undefined)
        .map((release) => [nameOf(release), release]),
    );
  }

  /** How much evicted pods still hold, for choosing boundary values. */
  comingBack(signal: Signal): bigint {
    return [...this.#ledger.told.values()].reduce(
      (sum, { usage }) => sum + (amountOf(signal, usage) ?? 0n),
      0n,
    );
  }

  /** Something is on record. */
  event(event: AgentEvent): void {
    switch (event.kind) {
      case 'evicting':
        this.#orderOnRecord(event.order);
        break;
      case 'eviction':
        this.#outcomeOnRecord(event.order, event.outcome);
        break;
      case 'no-eviction':
        if (!('taint' in event)) this.#noEviction.set(topicOf(event), event.why);
        break;
      case 'condition':
        if (event.status) this.#conditions.add(event.type);
        else this.#conditions.delete(event.type);
        break;
      default:
    }
  }

  /** The evictor is called. */
  evict(target: EvictionTarget, evictor: Evictor['name']): void {
    const name = nameOf(target.pod);
    const { rules, settings } = this.#parts.duties();
    const call = { target, seen: this.seen(), rules, nowMs: this.#parts.nowMs() };
    if (rules.evictions !== 'on' || settings.mode !== 'enforce')
      this.#break(`${name} is told to go in mode ${settings.mode}`);
    // Shortening a grace period evicts no further pod, so it may come before the pods that exceed their requests.
    const running = this.#running.get(name);
    const isShortened = running !== undefined && target.gracePeriodSeconds < running.gracePeriodSeconds;
    const kind = isShortened ? 'shortened' : 'new';
    if (isShortened) this.#shortenedNow.add(name);
    const recorded = this.#ledger.recorded.get(name);
    const adopted = this.#recordedHere.has(name) ? undefined : this.#adopted.get(name);
    if (adopted === undefined) this.#begin(call);
    else this.#breakAll(faultsOfSeeingThrough(call, adopted, recorded));
    if (recorded !== undefined)
      this.#parts.benefit.begins(
        recorded.order,
        evictor,
        { seen: call.seen, settings },
        adopted === undefined ? kind : 'resumed',
      );
    this.#begunNow.add(name);
    target.graceCut?.addEventListener('abort', () => this.#cutNow.add(name));
    this.#running.set(name, target);
  }

  #begin(call: Call): void {
    const name = nameOf(call.target.pod);
    this.#look();
    this.#begunInTick += 1;
    if (this.#begunInTick > 1) this.#break('two evictions are begun in one tick');
    const before = this.#running.get(name);
    if (
      before !== undefined &&
      !this.#killed.has(before) &&
      before.gracePeriodSeconds <= call.target.gracePeriodSeconds
    )
      this.#break(`${name} is told to go while that goes on already`);
    this.#breakAll(evictionStartViolations(call, this.#ledger));
    const release = this.#ledger.asked.find((one) => nameOf(one) === name);
    if (release !== undefined) this.#ledger.told.set(name, release);
  }

  /** The evictor has said what became of it. */
  ended(target: EvictionTarget, outcome: EvictionOutcome): void {
    const name = nameOf(target.pod);
    // An eviction with a shorter grace period has taken over.
    if (this.#running.get(name) !== target) return;
    this.#running.delete(name);
    this.#ended.set(name, { outcome, atMs: this.#parts.nowMs() });
    if (outcome.kind === 'refused' || outcome.kind === 'unreachable') this.#parts.benefit.refused();
  }

  /** Something was done to a cgroup or to a process in it. */
  touched(cgroup: SimCgroup, what: string): void {
    if (what.includes('kill')) this.#parts.benefit.progresses();
    const target = [...this.#running.values()].find(({ place }) => place?.cgroup === cgroup.cgroup);
    if (target?.place?.inode !== cgroup.inode) {
      this.#break(`${what} reached ${cgroup.cgroup} with inode ${cgroup.inode}, which nobody decided on`);
    }
  }

  /** The freezer kills a pod's containers. Whatever runs there later can be evicted anew. */
  killed({ pod }: SimCgroup): void {
    const target = this.#running.get(nameOf(pod));
    if (target !== undefined) this.#killed.add(target);
    this.#ledger.told.delete(nameOf(pod));
    this.#parts.benefit.progresses();
  }

  /** The tick is over. */
  tick(record: TickRecord): void {
    const { decision, agent } = record;
    const { rules, settings } = this.#parts.duties();
    const seen = this.seen();
    this.#look();
    if (decision.evictions.length > 1) this.#break('more than one pod is to go in one tick');
    for (const order of decision.evictions) {
      const isSpared = rules.policy.withinRequests === 'never' || !this.#shortenedNow.has(nameOf(order.pod));
      const breach = isSpared ? withinRequestViolation(order, seen, rules.policy) : undefined;
      if (breach !== undefined) this.#break(breach);
      if (rules.evictions === 'on' && this.#begunInTick !== 1)
        this.#break(`${nameOf(order.pod)} was to go and nobody told it`);
    }
    this.#parts.benefit.tick(record, { seen, settings });
    this.#same('conditions on record', [...this.#conditions].sort(), decision.conditions);
    this.#refusalsOnRecord(record);
    this.#blindTicks = this.#isBlind() ? this.#blindTicks + 1 : 0;
    this.#same('blind ticks', agent.blindTicks, this.#blindTicks);
    for (const name of this.#ended.keys()) {
      if (!this.#begunNow.has(name) && !this.#cutNow.has(name))
        this.#break(`what became of ${name} is not on record after the tick`);
    }
    this.#hasLooked = false;
    this.#begunInTick = 0;
    this.#begunNow.clear();
    this.#cutNow.clear();
    this.#shortenedNow.clear();
  }

  /** Once a tick, with what the agent has seen until now. */
  #look(): void {
    if (this.#hasLooked) return;
    this.#hasLooked = true;
    this.#ledger.look(this.seen());
  }

  #isBlind(): boolean {
    const { rules } = this.#parts.duties();
    const seen = this.seen();
    const readings = fresh(seen.signals[0]?.look.readings ?? new Map(), seen.atMs ?? 0, rules.maxSampleAgeMs);
    const { whyUnavailable, pods, ageMs = 0 } = seen.pods ?? { pods: undefined };
    const isOld = pods === undefined || ageMs > rules.policy.maxPodListAgeMs;
    return !readings.has('memory.available') || (whyUnavailable !== undefined && isOld);
  }

  #refusalsOnRecord({ decision }: TickRecord): void {
    const said = new Set<string>(decision.withheld.map(({ signal }) => signal));
    const repeated = this.#repeatedSamples();
    for (const one of decision.withheld) {
      // Routine waiting is recorded once, even if the awaited pod changes. So is the pods' share of a disk, whose amount changes.
      const recorded = this.#noEviction.get(topicOf(one));
      const isSame =
        one.reason === 'pods-hold-little'
          ? recorded?.startsWith('the evictable pods hold')
          : recorded === one.why;
      const isOnRecord = one.waitsFor === undefined ? isSame : recorded !== undefined;
      if (!isOnRecord) this.#break(`no record says of ${one.signal}: ${one.why}`);
    }
    if (decision.evictions.length > 0) this.#isChoiceStanding = this.#parts.duties().rules.evictions !== 'on';
    else if (decision.thresholdsMet.every(({ signal }) => said.has(signal))) this.#isChoiceStanding = false;
    // If a recheck cancelled one eviction, the others follow with the next tick.
    if (decision.evictions.length > 0 || this.#isChoiceStanding || this.seen().signals.length > 1) return;
    for (const { id, signal } of decision.thresholdsMet) {
      // An agent that does not evict is silent about waiting for the next sample.
      const isSilent = this.#parts.duties().rules.evictions !== 'on' && repeated.has(signal);
      if (!said.has(signal) && !isSilent)
        this.#break(`${id} is past its grace, nobody goes, and nothing says why`);
    }
  }

  /** The signals whose sample an earlier tick has seen. */
  #repeatedSamples(): ReadonlySet<string> {
    const repeated = new Set<string>();
    for (const [signal, { atMs }] of this.seen().signals[0]?.look.readings ?? []) {
      if (atMs === undefined) continue;
      if (atMs <= (this.#sampledAtMs.get(signal) ?? -Infinity)) repeated.add(signal);
      this.#sampledAtMs.set(signal, atMs);
    }
    return repeated;
  }

  #orderOnRecord(order: EvictionOrder): void {
    const { pod, trigger, candidates, message } = order;
    const name = nameOf(pod);
    this.#ledger.recorded.set(name, { order, atMs: this.#parts.nowMs() });
    this.#recordedHere.add(name);
    if (message === '') this.#break(`the record of ${name} has no message`);
    if (trigger.kind !== 'threshold') return;
    if (candidates.length === 0) this.#break(`the record of ${name} names no candidates`);
    const own = candidates.find((one) => one.uid === (pod.uid ?? null) && one.name === pod.name);
    if (own?.evictable !== true) this.#break(`the record does not say why ${name} is evicted`);
  }

  #outcomeOnRecord(order: EvictionOrder, outcome: EvictionOutcome): void {
    const { pod } = order;
    const name = nameOf(pod);
    const { rules } = this.#parts.duties();
    if (outcome.kind === 'dry-run') {
      if (rules.evictions === 'on') this.#break('an eviction is dry although it is not to be');
      return;
    }
    const ended = this.#ended.get(name);
    this.#ended.delete(name);
    if (ended === undefined && !(this.#adopted.has(name) && outcome.kind !== 'still-there')) {
      this.#break(`the record says that the eviction of ${name} has ended, and it has not`);
    }
    this.#same(`what became of ${name}`, outcome, ended?.outcome ?? outcome);
    if (this.isEnding) return;
    this.#ledger.told.delete(name);
  }

  #same(what: string, is: unknown, should: unknown): void {
    const [a, b] = [print(is), print(should)];
    if (a !== b) this.#break(`${what}: ${a} where ${b} is right`);
  }

  #breakAll(sentences: readonly string[]): void {
    for (const sentence of sentences) this.#break(sentence);
  }

  #break(sentence: string): void {
    this.#parts.broken(sentence);
  }
}

function topicOf({ signal, waitsFor, pod }: WithheldEviction): string {
  return `${signal} ${waitsFor ?? pod ?? ''}`;
}

function print(value: unknown): string {
  return value === undefined ? 'none' : JSON.stringify(value);
}
