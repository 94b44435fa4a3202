import { finishesWithin } from '#agent/deadline.ts';
import { isUnderProtection } from '#agent/decide/rereads/cause.ts';
import type { FailureRecord } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Clock, VerdictStore } from '#agent/ports.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import type { EventReporter } from '../event-reporter.ts';

/** Routine changes are saved rarely, because after a kill the next agent can recover them from the kernel's counters. */
const SAVE_EVERY_MS = { loss: 5000, newContainer: MINUTE_MS, routine: 5 * MINUTE_MS } as const;
const RETRY_MS = 10_000;
const LAST_WRITE_MS = 500;

/** The state that is saved. */
interface VerdictState {
  readonly containers: readonly WatchedContainer[];
  readonly failures: readonly FailureRecord[];
}

/** Saves the verdict's state in the background: soon after an important change, and rarely otherwise. */
export class VerdictSaver {
  readonly #store: VerdictStore;
  readonly #clock: Clock;
  readonly #reporter: Pick<EventReporter, 'reportFailure'>;
  readonly #startedAtMs: number;
  #saved: (VerdictState & { readonly atMs: number }) | undefined;
  #writing: Promise<void> | undefined;
  #hasFailed = false;
  /** Whether the file has a protected container. It may still be the file of an earlier agent. */
  #hasStoredProtection = false;

  constructor(store: VerdictStore, clock: Clock, reporter: Pick<EventReporter, 'reportFailure'>) {
    this.#store = store;
    this.#clock = clock;
    this.#reporter = reporter;
    this.#startedAtMs = clock.nowMs();
  }

  /** Notes that the earlier agent has stored protected containers. */
  noteStoredProtection(): void {
    this.#hasStoredProtection = true;
  }

  /** Saves the state if a save is due. A changed failure is saved at once, so that the next agent does not report it again. */
  saveIfDue(state: VerdictState): void {
    if (this.#writing !== undefined || !this.#isDue(state)) return;
    // After a kill, these samples can be minutes old, and their rates would say nothing about the time since.
    const containers = state.containers.map((one) => ({ ...one, readBytesPerSecond: undefined }));
    void this.#save(state, containers);
  }

  /** Saves the state before the agent exits. */
  async close(state: VerdictState): Promise<void> {
    const last = async (): Promise<void> => {
      await this.#writing;
      await this.#save(state, state.containers);
    };
    await finishesWithin(last(), LAST_WRITE_MS, this.#clock);
  }

  #isDue({ containers, failures }: VerdictState): boolean {
    const saved = this.#saved ?? { containers: [], failures: [], atMs: -Infinity };
    if (failures.some((record, index) => record !== saved.failures[index])) return true;
    const nowMs = this.#clock.nowMs();
    const ageMs = nowMs - saved.atMs;
    if (this.#hasFailed && ageMs >= RETRY_MS) return true;
    if (containers === saved.containers || ageMs < SAVE_EVERY_MS.loss) return false;
    if (nowMs - Math.max(saved.atMs, this.#startedAtMs) >= SAVE_EVERY_MS.routine) return true;
    // Save a change of mode, or the agent after a kill would count the losses since then under the earlier mode.
    if (containers.some(isUnderProtection) !== this.#hasStoredProtection) return true;
    if (containers.some((one) => isUnderProtection(one) && hasLostSince(one, saved.atMs))) return true;
    if (ageMs < SAVE_EVERY_MS.newContainer) return false;
    const known = new Set(saved.containers.filter(isUnderProtection).map(({ cgroup }) => cgroup));
    return containers.some((one) => isUnderProtection(one) && !known.has(one.cgroup));
  }

  #save(state: VerdictState, toStore: readonly WatchedContainer[]): Promise<void> {
    const atMs = this.#clock.nowMs();
    const containers = toStore.filter(({ endedAtMs }) => endedAtMs === undefined);
    this.#saved = { ...state, atMs };
    this.#hasStoredProtection = state.containers.some(isUnderProtection);
    this.#writing = this.#store.write({ containers, failures: state.failures }, atMs).then((failure) => {
      this.#writing = undefined;
      this.#hasFailed = failure !== undefined;
      const message = failure && `${failure}; a restart would forget the losses and failures of protection`;
      void this.#reporter.reportFailure('verdict', message);
    });
    return this.#writing;
  }
}

function hasLostSince({ rereads }: WatchedContainer, sinceMs: number): boolean {
  return rereads?.balances?.some(({ cause, atMs }) => cause === 'within-request' && atMs > sinceMs) === true;
}
