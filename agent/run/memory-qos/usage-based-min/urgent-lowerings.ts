import { type FinishedWrites, LimitWrites, type WritableLimits } from '#agent/act/memory-qos/limit-writes.ts';
import { urgentLoweringsIn } from '#cgroup/memory-qos/usage-based-min/urgent-lowerings.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import type { PodSizes } from '#cgroup/write/resizes.ts';
import { requestedWrite } from '../write-events.ts';

/**
 * Runs the urgent writes that lower a memory.min which pins more page cache than the node can spare. These writes have their own
 * queue and do not wait for the journal to reach the disk, because a pod that fills the page cache also stalls the disk. They
 * continue even if the agent loses its lock.
 */
export class UrgentLowerings {
  readonly #tree: FileTree;
  #limits: WritableLimits | undefined;
  #writes: LimitWrites | undefined;
  #journalled: Promise<unknown> = Promise.resolve();
  /** Whether the last call to `start` has to be repeated, because earlier writes were still in flight. */
  isPending = false;

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  use(limits: WritableLimits): void {
    this.#limits = limits;
    const record = (records: readonly JournalRecord[]): Promise<undefined> => {
      this.#journalled = limits.journal.record(records);
      return Promise.resolve(undefined);
    };
    this.#writes = new LimitWrites({ files: limits.files, journal: { record } });
  }

  /**
   * Starts the urgent writes that lower a memory.min, skipping files that are in backoff after a failed write. Returns the
   * entries of `differing` that are not urgent, for the caller to write.
   */
  start(
    differing: readonly PlanEntry[],
    inBackoff: () => ReadonlySet<string>,
    sizes?: PodSizes,
  ): readonly PlanEntry[] {
    const lowerings = this.#limits && urgentLoweringsIn(differing, this.#limits.journal.journal, this.#tree);
    this.isPending = false;
    if (lowerings === undefined || lowerings.length === 0) return differing;
    const skipped = inBackoff();
    const due = lowerings.filter((entry) => !skipped.has(targetKey(entry)));
    this.isPending =
      this.#writes?.start(due.flatMap((entry) => requestedWrite(entry, this.#tree, sizes))) === false;
    const started = new Set<PlanEntry>(lowerings);
    return differing.filter((entry) => !started.has(entry));
  }

  /** Starts no further write. */
  stop(): void {
    this.isPending = false;
    this.#writes?.stop();
  }

  inFlight(): ReadonlySet<string> {
    return this.#writes?.inFlight() ?? new Set();
  }

  /** The writes that have finished since the last call. */
  take(): Pick<FinishedWrites, 'results' | 'notBegun'> {
    return this.#writes?.take() ?? { results: [], notBegun: [] };
  }

  /** Resolves when nothing is being written or journalled any more. */
  async idle(): Promise<void> {
    await this.#writes?.idle();
    await this.#journalled;
  }
}
