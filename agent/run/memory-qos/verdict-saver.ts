import { finishesWithin } from '#agent/deadline.ts';
import type { FailureRecord } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Clock, VerdictStore } from '#agent/ports.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';

/** Routine changes are saved rarely, because after a kill the next agent can recover them from the kernel's counters. */
const SAVE_EVERY_MS = { important: 5000, routine: 5 * MINUTE_MS } as const;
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
  readonly #startedAtMs: number;
  #saved: (VerdictState & { readonly atMs: number }) | undefined;
  #writing: Promise<void> | undefined;

  constructor(store: VerdictStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
  }

  /** Saves the state if a save is due. A changed failure is saved at once, so that the next agent does not report it again. */
  saveIfDue(state: VerdictState): void {
    if (this.#writing === undefined && this.#isDue(state)) void this.#save(state);
  }

  /** Saves the state before the agent exits. */
  async close(state: VerdictState): Promise<void> {
    const last = async (): Promise<void> => {
      await this.#writing;
      await this.#save(state);
    };
    await finishesWithin(last(), LAST_WRITE_MS, this.#clock);
  }

  #isDue({ containers, failures }: VerdictState): boolean {
    const saved = this.#saved ?? { containers: [], failures: [], atMs: -Infinity };
    if (failures.some((record, index) => record !== saved.failures[index])) return true;
    const nowMs = this.#clock.nowMs();
    if (containers === saved.containers || nowMs - saved.atMs < SAVE_EVERY_MS.important) return false;
    if (nowMs - Math.max(saved.atMs, this.#startedAtMs) >= SAVE_EVERY_MS.routine) return true;
    const known = new Set(saved.containers.filter(isProtected).map(({ cgroup }) => cgroup));
    return containers.some(
      (one) => isProtected(one) && (!known.has(one.cgroup) || hasLostSince(one, saved.atMs)),
    );
  }

  #save(state: VerdictState): Promise<void> {
    const atMs = this.#clock.nowMs();
    const containers = state.containers.filter(({ endedAtMs }) => endedAtMs === undefined);
    this.#saved = { ...state, atMs };
    this.#writing = this.#store.write({ containers, failures: state.failures }, atMs).then(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }
}

function isProtected({ terms }: WatchedContainer): boolean {
  return terms?.isProtected === true;
}

function hasLostSince({ rereads }: WatchedContainer, sinceMs: number): boolean {
  return rereads?.balances?.some(({ cause, atMs }) => cause === 'within-request' && atMs > sinceMs) === true;
}
