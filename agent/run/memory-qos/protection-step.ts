import { BALANCE_KEPT_MS } from '#agent/decide/rereads/ledger.ts';
import { enforcedPolicy, type ProtectionFacts, protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import type { ProtectionLoss, ProtectionOutcome } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Clock } from '#agent/ports.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { EventReporter } from '../event-reporter.ts';

export interface ProtectionDependencies {
  readonly clock: Clock;
  readonly reporter: Pick<EventReporter, 'events'>;
  containers(): readonly WatchedContainer[];
  facts(): Omit<ProtectionFacts, 'watchingSince' | 'lastFailure'>;
}

/** The part of a tick that follows the verdict on protection. It reports each failure once, and remembers the last one. */
export class ProtectionStep {
  readonly #deps: ProtectionDependencies;
  #enforced: MemoryQosPolicy | undefined;
  #watchingSince: string | undefined;
  #lastFailure: ProtectionOutcome['lastFailure'];
  #failing: ReadonlySet<string> = new Set();
  readonly #failureEndsMs = new Map<string, number>();

  constructor(deps: ProtectionDependencies) {
    this.#deps = deps;
  }

  /** The policy that the last tick enforced. A tick reads the containers before it writes, so a new policy counts from the next one. */
  get enforced(): MemoryQosPolicy | undefined {
    return this.#enforced;
  }

  /** The verdict at this moment. */
  get outcome(): ProtectionOutcome {
    return this.#outcomeWith(this.#deps.facts());
  }

  /** Call after the tick's reconciliation. */
  async run(haveContainersChanged: boolean): Promise<void> {
    const facts = this.#deps.facts();
    this.#enforced = enforcedPolicy(facts);
    const isWatching = this.#enforced !== undefined && protectsRequests(this.#enforced.scheme);
    this.#watchingSince = isWatching ? (this.#watchingSince ?? this.#now()) : undefined;
    // Only a new sample can begin a failure.
    if (!haveContainersChanged && this.#failing.size === 0) return;
    const { state, containers, reason } = this.#outcomeWith(facts);
    if (state === 'unknown') return;
    const failing = state === 'fails' ? containers : [];
    const begun = failing.filter((one) => !this.#failing.has(nameOf(one)));
    this.#noteFailing(new Set(failing.map(nameOf)));
    const [worst] = begun;
    if (worst === undefined) return;
    this.#lastFailure = { pod: worst.pod, container: worst.container, at: this.#now() };
    await this.#deps.reporter.events(begun.map((loss) => ({ kind: 'protection-failed', ...loss, reason })));
  }

  #noteFailing(failing: ReadonlySet<string>): void {
    const nowMs = this.#deps.clock.nowMs();
    for (const name of this.#failing) if (!failing.has(name)) this.#failureEndsMs.set(name, nowMs);
    for (const [name, atMs] of this.#failureEndsMs)
      if (nowMs - atMs >= BALANCE_KEPT_MS) this.#failureEndsMs.delete(name);
    this.#failing = failing;
  }

  #outcomeWith(facts: ProtectionFacts): ProtectionOutcome {
    const past = {
      watchingSince: this.#watchingSince,
      lastFailure: this.#lastFailure,
      failureEndsMs: this.#failureEndsMs,
    };
    return protectionOutcome(this.#deps.containers(), { ...facts, ...past }, this.#deps.clock.nowMs());
  }

  #now(): string {
    return new Date(this.#deps.clock.wallMs()).toISOString();
  }
}

function nameOf({ pod, container }: ProtectionLoss): string {
  return `${pod}/${container}`;
}
