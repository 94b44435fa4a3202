import { podName } from '#agent/decide/pods/pod.ts';
import { isUnderProtection } from '#agent/decide/rereads/cause.ts';
import {
  nextConditions,
  type RecentReclaimConditions,
  type ReclaimConditions,
} from '#agent/decide/rereads/conditions.ts';
import { nextFailures } from '#agent/decide/rereads/failures.ts';
import { enforcedPolicy, type ProtectionFacts, protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { FailureRecord, ProtectionOutcome, StoredContainer } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { KeepFreeStats } from '#agent/model/tick.ts';
import type { Clock, VerdictStore } from '#agent/ports.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { EventReporter } from '../event-reporter.ts';
import { VerdictSaver } from './verdict-saver.ts';

export interface ProtectionDependencies {
  readonly clock: Clock;
  readonly reporter: Pick<EventReporter, 'events' | 'reportFailure'>;
  readonly containers: {
    readonly all: readonly WatchedContainer[];
    resume(stored: readonly StoredContainer[]): void;
    noteEnforced(policy: MemoryQosPolicy | undefined): void;
    noteConditions(conditions: RecentReclaimConditions): void;
  };
  /** Absent with `--once`. */
  readonly store?: VerdictStore;
  facts(): Omit<ProtectionFacts, 'watchingSince' | 'failures'>;
  conditions(keepFree: KeepFreeStats | undefined): Omit<ReclaimConditions, 'atMs' | 'wallMs'>;
}

/**
 * The part of a tick that tracks the verdict on whether protection holds. It reports each failure once, and saves the state that a
 * restarted agent needs.
 */
export class ProtectionStep {
  readonly #deps: ProtectionDependencies;
  readonly #saver: VerdictSaver | undefined;
  /** The policy that the last tick enforced. A tick reads the containers before it writes, so a new policy counts from the next one. */
  #enforced: MemoryQosPolicy | undefined;
  #conditions: RecentReclaimConditions | undefined;
  #watching: { readonly mode: AgentMode; readonly since: string } | undefined;
  #failures: readonly FailureRecord[] = [];
  /**
   * Nothing is judged or saved until the containers have been read. Before that, a restored failure would seem to have ended, and a
   * save would drop the containers' records of rereads.
   */
  #hasReadContainers = false;

  constructor(deps: ProtectionDependencies) {
    this.#deps = deps;
    this.#saver = deps.store && new VerdictSaver(deps.store, deps.clock, deps.reporter);
  }

  /** The verdict at this moment. */
  get outcome(): ProtectionOutcome {
    return this.#outcomeWith(this.#deps.facts());
  }

  /** Continues from what an earlier agent has saved. Call before the first tick. */
  resume(): void {
    const { store, clock, containers } = this.#deps;
    const stored = store?.read(clock.nowMs());
    if (stored === undefined) return;
    this.#failures = stored.failures;
    containers.resume(stored.containers);
    if (!stored.containers.some(isUnderProtection)) return;
    this.#saver?.noteStoredProtection();
    // The earlier agent's values are still in the files, so treat the policy as already enforced, and its containers as still
    // protected.
    this.#enforced = enforcedPolicy(this.#deps.facts());
  }

  /** Records the node's conditions, by which the containers' cache losses are judged. Call before the tick reads the containers. */
  observe(atMs: number, keepFree: KeepFreeStats | undefined): void {
    const { clock, containers } = this.#deps;
    const now = { atMs, wallMs: clock.wallMs(), ...this.#deps.conditions(keepFree) };
    this.#conditions = nextConditions(this.#conditions, now);
    containers.noteEnforced(this.#enforced);
    containers.noteConditions(this.#conditions);
  }

  /** Call after the tick's reconciliation. */
  async run(haveContainersChanged: boolean): Promise<void> {
    const facts = this.#deps.facts();
    this.#enforced = enforcedPolicy(facts);
    this.#hasReadContainers ||= haveContainersChanged;
    if (!this.#hasReadContainers) return;
    this.#noteWatching(facts);
    // Update the failures only if there is a new sample, which can begin one, or an ongoing failure, which can end.
    if (haveContainersChanged || this.#failures.some(({ isOngoing }) => isOngoing))
      await this.#trackFailures(facts);
    this.#saver?.saveIfDue({ containers: this.#deps.containers.all, failures: this.#failures });
  }

  /** Saves the state before the agent exits. */
  async close(): Promise<void> {
    if (this.#hasReadContainers)
      await this.#saver?.close({ containers: this.#deps.containers.all, failures: this.#failures });
  }

  /** Restarts the observation period when the mode changes, since each mode has its own verdict. */
  #noteWatching({ mode, policy }: ProtectionFacts): void {
    if (policy === undefined || !protectsRequests(policy.scheme)) this.#watching = undefined;
    else if (this.#watching?.mode !== mode) this.#watching = { mode, since: this.#now() };
  }

  async #trackFailures(facts: ProtectionFacts): Promise<void> {
    const { clock, reporter } = this.#deps;
    const { state, containers, reason } = this.#outcomeWith(facts);
    if (state === 'unknown') return;
    const failing = state === 'fails' ? containers : [];
    const { records, begun } = nextFailures(this.#failures, failing, clock.nowMs(), this.#now());
    this.#failures = records;
    if (begun.length > 0)
      await reporter.events(
        begun.map((loss) => ({ kind: 'protection-failed', ...loss, uid: this.#uidOf(loss.pod), reason })),
      );
  }

  /** A pod that has ended can have the same name as its replacement. */
  #uidOf(name: string): string | undefined {
    return this.#deps.containers.all.find(
      ({ pod, endedAtMs }) => endedAtMs === undefined && podName(pod) === name,
    )?.pod.uid;
  }

  #outcomeWith(facts: ProtectionFacts): ProtectionOutcome {
    const past = { watchingSince: this.#watching?.since, failures: this.#failures };
    return protectionOutcome(this.#deps.containers.all, { ...facts, ...past }, this.#deps.clock.nowMs());
  }

  #now(): string {
    return new Date(this.#deps.clock.wallMs()).toISOString();
  }
}
