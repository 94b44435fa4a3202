import {
  type FinishedWrites,
  LimitWrites,
  type RequestedWrite,
  type WritableLimits,
} from '#agent/act/memory-qos/limit-writes.ts';
import { entryKey, type PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import type { WriteResult } from '#cgroup/write/apply.ts';
import {
  allowance,
  NO_WRITE_BACKOFF,
  targetsInBackoff,
  updateBackoff,
  type WriteBackoff,
} from '#cgroup/write/backoff.ts';
import type { DriftResult } from '#cgroup/write/drift.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { type ReconcileLimits, writesOfTick } from '#cgroup/write/reconcile.ts';
import { recordedRepairs } from '#cgroup/write/recorded-values.ts';
import { isOutdatedThrottle, type PodSizes } from '#cgroup/write/resizes.ts';
import { UrgentLowerings } from './usage-based-min/urgent-lowerings.ts';
import { requestedWrite } from './write-events.ts';

/** What limits the ordinary writes of one reconciliation. */
interface Batch extends Pick<DriftResult, 'paused' | 'routine'> {
  readonly sizes: PodSizes;
  readonly inFlight: ReadonlySet<string>;
  readonly maxWrites: number;
  /** Whether relief writes a higher memory.high in place of this entry. */
  readonly startsRelieved: (entry: PlanEntry) => boolean;
}

export interface TakenWrites extends FinishedWrites {
  /** The results to report, which omit the repeated failures of a file. */
  readonly toReport: readonly WriteResult<RequestedWrite>[];
}

/** The reconciler's two queues, for ordinary writes and for urgent lowerings of memory.min, and the backoff after a failed write. */
export class WriteQueues {
  readonly #tree: FileTree;
  readonly #urgent: UrgentLowerings;
  #limits: WritableLimits | undefined;
  #ordinary: LimitWrites | undefined;
  #backoff: WriteBackoff = NO_WRITE_BACKOFF;

  constructor(tree: FileTree) {
    this.#tree = tree;
    this.#urgent = new UrgentLowerings(tree);
  }

  /** The journal that the queues last wrote to. */
  get journal(): Journal | undefined {
    return this.#limits?.journal.journal;
  }

  get backoff(): WriteBackoff {
    return this.#backoff;
  }

  /** Whether an urgent lowering is waiting for earlier ones to finish. */
  get hasUrgentBacklog(): boolean {
    return this.#urgent.isPending;
  }

  /** Makes the queues write through `limits`, and returns whether they do. `onChange` gets the journal of new limits. */
  open(limits: WritableLimits | undefined, onChange: (journal: Journal) => void): boolean {
    if (limits === this.#limits) return limits !== undefined;
    this.#ordinary?.stop();
    // Replace the queues only once they have drained. Writes may be blocked in the kernel, where they still count against the
    // concurrency limit, and their results still have to be recorded.
    if (limits === undefined || this.inFlight().size > 0) return false;
    this.#limits = limits;
    this.#ordinary = new LimitWrites(limits);
    this.#urgent.use(limits);
    onChange(limits.journal.journal);
    return true;
  }

  /** Starts to lower the memory.min that the node cannot spare, and returns the entries that are left to write. */
  startUrgent(differing: readonly PlanEntry[], sizes: PodSizes, atMs: number): readonly PlanEntry[] {
    return this.#urgent.start(differing, () => targetsInBackoff(this.#backoff, atMs), sizes);
  }

  /**
   * Starts this reconciliation's share of the ordinary writes, and returns whether there were any. Repairs during a failure of the
   * journal do not count, since one that turns out to need a record would fail again at once.
   */
  start(differing: readonly PlanEntry[], batch: Batch, atMs: number): boolean {
    const { sizes, paused, routine, inFlight, maxWrites, startsRelieved } = batch;
    // Check for an outdated memory.high again, since a pod may have been resized since the files were compared.
    const due = differing.filter((entry) => !isOutdatedThrottle(entry, sizes, this.journal, this.#tree));
    const limits: ReconcileLimits = {
      paused,
      inFlight,
      inBackoff: targetsInBackoff(this.#backoff, atMs),
      budget: allowance(this.#backoff, maxWrites, atMs),
      isTakenOver: (entry) =>
        entry.file === 'memory.high' && entry.isAdoption !== true && startsRelieved(entry),
    };
    const repairs = writesOfTick(this.#withoutJournal(due), { ...limits, budget: maxWrites });
    const repaired = new Set(repairs.map(entryKey));
    const others = due.filter((entry) => !repaired.has(entryKey(entry)));
    const chosen = writesOfTick(others, limits);
    const writes = [...repairs, ...chosen]
      .flatMap((entry) => requestedWrite(entry, this.#tree, sizes))
      .map((write) => ({ ...write, isRoutine: routine.has(targetKey(write)) }));
    return this.#ordinary?.start(writes) === true && writes.length > repairs.length;
  }

  /** The entries that no backoff keeps from being written. */
  notInBackoff(entries: readonly PlanEntry[], atMs: number): readonly PlanEntry[] {
    const writable = allowance(this.#backoff, 1, atMs) === 0 ? this.#withoutJournal(entries) : entries;
    const inBackoff = targetsInBackoff(this.#backoff, atMs);
    return writable.filter((entry) => !inBackoff.has(entryKey(entry)));
  }

  /** The files that are being written, by `targetKey`. */
  inFlight(): ReadonlySet<string> {
    return new Set([...(this.#ordinary?.inFlight() ?? []), ...this.#urgent.inFlight()]);
  }

  /** Takes the writes that have finished since the last call, and updates the backoff. Undefined if the queues were never opened. */
  take(atMs: number): TakenWrites | undefined {
    if (this.#ordinary === undefined) return undefined;
    const [ordinary, urgent] = [this.#ordinary.take(), this.#urgent.take()];
    const results = [...ordinary.results, ...urgent.results];
    const { journal } = ordinary;
    const { backoff, toReport } = updateBackoff(this.#backoff, { results, journal }, atMs);
    this.#backoff = backoff;
    return { results, notBegun: [...ordinary.notBegun, ...urgent.notBegun], journal, toReport };
  }

  clearBackoff(): void {
    this.#backoff = NO_WRITE_BACKOFF;
  }

  /** Drops the writes that have not started. */
  stop(): void {
    this.#ordinary?.stop();
    this.#urgent.stop();
  }

  /** Resolves when no write is in flight. */
  async idle(): Promise<void> {
    await Promise.all([this.#ordinary?.idle(), this.#urgent.idle()]);
  }

  /** The repairs that go on while the journal takes no new record; none while it does. */
  #withoutJournal(entries: readonly PlanEntry[]): readonly PlanEntry[] {
    return this.#backoff.blocker?.part === 'journal'
      ? recordedRepairs(entries, this.journal, this.#tree)
      : [];
  }
}
