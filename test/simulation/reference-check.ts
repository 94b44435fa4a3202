import type { EvictionOrder, EvictionOutcome, PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { Evictor } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';
import type { EvictionLedger } from './eviction-ledger.ts';
import type { Call } from './eviction-start-checks.ts';
import { nameOf } from './pod-rules.ts';
import { type Expected, Reference } from './reference.ts';
import { amountOf } from './reference-order.ts';
import type { Attempt } from './reference-restraints.ts';
import { fresh, isShort } from './reference-rules.ts';

type Tick = Pick<Call, 'seen' | 'rules'>;
type Victim = NonNullable<Expected['victim']>;

/** Tells the reference what one process of the agent sees and does, and compares their decisions. */
export class ReferenceCheck {
  readonly #ledger: EvictionLedger;
  readonly #same: (what: string, is: unknown, should: unknown) => void;
  readonly #reference: Reference;
  /** What each running eviction was when it was begun. */
  readonly #begun = new Map<string, PendingEviction>();
  readonly #attempts = new Map<string, Attempt>();
  #expected: Expected | undefined;
  /** Before this tick's eviction. */
  #pendingBefore: readonly PendingEviction[] = [];

  constructor(ledger: EvictionLedger, same: (what: string, is: unknown, should: unknown) => void) {
    this.#ledger = ledger;
    this.#same = same;
    this.#reference = new Reference(ledger.stored, ledger.storedRecent);
  }

  comingBack(signal: Signal): bigint {
    const releases = [...this.#reference.pending.values()];
    return releases.reduce((sum, { usage }) => sum + (amountOf(signal, usage) ?? 0n), 0n);
  }

  look({ seen, rules }: Tick): void {
    this.#reference.goOn(this.#begun, seen, rules.policy);
    this.#expected = this.#reference.look(seen, rules);
    this.#pendingBefore = [...this.#reference.pending.values()];
  }

  begun({ target: { pod }, seen, rules }: Call, evictor: Evictor['name']): void {
    const name = nameOf(pod);
    const { restraints, pending } = this.#reference;
    const release = this.#ledger.asked.find((one) => nameOf(one) === name);
    if (release !== undefined) {
      pending.set(name, release);
      this.#begun.set(name, release);
    }
    const { pods, atMs = 0, placedAtMs } = seen;
    const startedAtMs = placedAtMs.get(pod) ?? atMs;
    const order = this.#ledger.recorded.get(name)?.order;
    const isFallback = evictor !== rules.evictor.name;
    const isDue =
      (rules.fallbacks ?? []).length > 0 &&
      order !== undefined &&
      restraints.isFallbackDue(order, startedAtMs);
    this.#same(`a fallback evicts ${name}`, isFallback, isDue);
    this.#attempts.set(name, { startedAtMs, isFallback });
    restraints.begun(pod, pods?.pods ?? [], atMs, rules.policy);
  }

  resumed(adopted: PendingEviction, { atMs = 0 }: Tick['seen']): void {
    this.#begun.set(nameOf(adopted), adopted);
    this.#attempts.set(nameOf(adopted), { startedAtMs: atMs, isFallback: false });
  }

  asked(pod: Pod): void {
    this.#reference.restraints.unanswered.add(nameOf(pod));
  }

  answered(pod: Pod): void {
    this.#reference.restraints.unanswered.delete(nameOf(pod));
  }

  /** Its evictor has returned. */
  ended(pod: Pod): void {
    this.answered(pod);
    this.#begun.delete(nameOf(pod));
  }

  /** An earlier process's request never reached the API server. */
  withdrawn(pod: Pod): void {
    this.#reference.pending.delete(nameOf(pod));
    this.#reference.restraints.uncount(nameOf(pod));
  }

  /** What the evictor said is on record. */
  recorded(order: EvictionOrder, outcome: EvictionOutcome, atMs: number, { seen, rules }: Tick): void {
    const attempt = this.#attempts.get(nameOf(order.pod)) ?? {
      startedAtMs: seen.atMs ?? 0,
      isFallback: false,
    };
    this.#reference.ended(order, outcome, { atMs, ...attempt }, rules.policy);
  }

  tick({ decision, pending }: TickRecord, tick: Tick): void {
    if (this.#expected === undefined) return;
    const { past, conditions, sinceMs, victim, isOpen, needsUsage } = this.#expected;
    const { seen } = tick;
    this.#same('past their grace', decision.thresholdsMet.map(({ id }) => id).sort(), past);
    this.#same('conditions', decision.conditions, conditions);
    for (const { threshold, metSinceMs } of decision.thresholds) {
      this.#same(`since when ${threshold.id} is met`, metSinceMs, sinceMs.get(threshold.id));
    }
    if (needsUsage && seen.pods?.pods !== undefined)
      this.#same('usage is read', seen.usage !== undefined, true);
    const [order] = decision.evictions;
    const stands = victim !== undefined && this.#standsAgain(victim, tick);
    const wanted = stands === true ? whoGoes(victim.pod, victim.cause) : 'nobody';
    if (!isOpen && stands !== undefined)
      this.#same('who goes', order === undefined ? 'nobody' : whoGoes(order.pod, causeOf(order)), wanted);
    this.#same('pending releases', pending.map(nameOf).sort(), [...this.#reference.pending.keys()].sort());
  }

  /** The same with the readings of the recheck. */
  #standsAgain({ cause }: Victim, { seen, rules }: Tick): boolean | undefined {
    if (cause === 'storage') return true;
    const [one, second] = seen.signals;
    const first = one?.look.readings.get(cause.signal);
    if (first === undefined || second === undefined) return false;
    const reading = fresh(second.look.readings, second.atMs, rules.maxSampleAgeMs).get(cause.signal);
    if (reading === undefined || !isShort(cause, reading, !isShort(cause, first, false))) return false;
    const isCovered = this.#reference.covers(cause, reading, second.atMs, this.#pendingBefore);
    return isCovered === undefined ? undefined : !isCovered;
  }
}

function causeOf({ cause }: EvictionOrder): Victim['cause'] {
  return cause.kind === 'threshold' ? cause.threshold : 'storage';
}

function whoGoes(pod: Pod, cause: Victim['cause']): string {
  return `${nameOf(pod)} for ${cause === 'storage' ? cause : cause.id}`;
}
