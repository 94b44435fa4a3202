import type { FinishedWrites } from '#agent/act/memory-qos/limit-writes.ts';
import { likelyResetter } from '#agent/decide/memory-qos/likely-writer.ts';
import { entryKey } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import {
  type DriftResult,
  type DriftState,
  driftAtStart,
  observeDrift,
  updateDrift,
} from '#cgroup/write/drift.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import type { PendingWrites } from '#cgroup/write/pipeline.ts';
import { isKubeletsWrite } from '#cgroup/write/resizes.ts';
import type { CachedPlan } from './plan-cache.ts';

interface Reconciliation extends PendingWrites {
  readonly plan: CachedPlan;
  readonly journal: Journal | undefined;
  /** The files that are being written, by `targetKey`. A change in one of them is not drift. */
  readonly inFlight: ReadonlySet<string>;
}

/** Tracks drift, which is a change that another writer has made to one of nodeqos' values. cgroup/write/drift.ts has the rules. */
export class DriftTracker {
  readonly #tree: FileTree;
  #state: DriftState = { unconfirmed: new Set(), histories: new Map() };
  #paused: ReadonlySet<string> = new Set();

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  get state(): DriftState {
    return this.#state;
  }

  /** The files, by `targetKey`, whose repairs are paused because another writer keeps changing them. */
  get paused(): ReadonlySet<string> {
    return this.#paused;
  }

  /** Starts again from a journal that has just been opened. */
  restart(journal: Journal): void {
    this.#state = driftAtStart(journal);
  }

  noteWrites({ results, notBegun }: FinishedWrites): void {
    this.#state = updateDrift(this.#state, results, notBegun);
  }

  observe({ differences, postponed, plan, journal, inFlight }: Reconciliation, atMs: number): DriftResult {
    const waiting = new Set(postponed.map(entryKey));
    const seen = observeDrift(
      this.#state,
      {
        // An entry whose file already has the desired value is not drift. It is written only to update the journal.
        differing: differences.differing.filter(({ current, desired }) => current !== desired),
        records: journal?.records ?? new Map(),
        inFlight,
        // Return undefined for a postponed write, or `observeDrift` would assume that the file already has its desired value.
        desiredAt: (key) => (waiting.has(key) ? undefined : plan.valueAt(key)),
        inodeOf: (cgroup) => this.#tree.inodeOf(cgroup),
        isExpected: (record, found) => isKubeletsWrite(record, found, plan, this.#tree),
        likelyWriter: (cgroup, isDefault) =>
          (isDefault ? likelyResetter(cgroup) : undefined) ?? plan.rules.likelyWriter(cgroup),
      },
      atMs,
    );
    this.#state = seen.state;
    this.#paused = seen.paused;
    return seen;
  }
}
