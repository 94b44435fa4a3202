import type { DesiredValue } from '../../../cgroup/memory-qos/model.ts';
import type { PlanEntry } from '../../../cgroup/plan/diff.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import { targetKey } from '../../../cgroup/tree/limit-port.ts';
import type { WriteResult } from '../../../cgroup/write/apply.ts';
import type { JournalRecord } from '../../../cgroup/write/journal.ts';
import { openLoans, recallsIn } from '../../../cgroup/write/loans.ts';
import {
  type FinishedWrites,
  LimitWrites,
  type RequestedWrite,
  type WritableLimits,
} from '../../act/memory-qos/limit-writes.ts';
import { takeBack } from '../../act/memory-qos/take-back.ts';
import { requestedWrite } from './write-events.ts';

/**
 * Lowers and ends loans of memory.min. It has a queue of its own and waits for no disk, since a pod that fills the page cache
 * also stalls the journal. It keeps the files that it has had, even if the lock is lost.
 */
export class Recalls {
  readonly #tree: FileTree;
  #limits: WritableLimits | undefined;
  #writes: LimitWrites | undefined;
  #ending: Promise<unknown> = Promise.resolve();
  #endings = 0;
  #journalled: Promise<unknown> = Promise.resolve();
  #ended: WriteResult<RequestedWrite>[] = [];
  /** Whether the last pass could not start its lowerings. */
  isOwed = false;

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  /** Whether loans are still being ended. */
  get isEnding(): boolean {
    return this.#endings > 0;
  }

  use(limits: WritableLimits): void {
    this.#limits = limits;
    const record = (records: readonly JournalRecord[]): Promise<undefined> => {
      this.#journalled = limits.journal.record(records);
      return Promise.resolve(undefined);
    };
    this.#writes = new LimitWrites({ files: limits.files, journal: { record } });
  }

  /** Starts the lowerings among these entries, except of files in backoff, and returns the other entries. */
  start(differing: readonly PlanEntry[], inBackoff: () => ReadonlySet<string>): readonly PlanEntry[] {
    const recalls = this.#limits && recallsIn(differing, this.#limits.journal.journal, this.#tree);
    this.isOwed = false;
    if (recalls === undefined || recalls.length === 0) return differing;
    const skipped = inBackoff();
    const due = recalls.filter((entry) => !skipped.has(targetKey(entry)));
    this.isOwed = this.#writes?.start(due.flatMap((entry) => requestedWrite(entry, this.#tree))) === false;
    const started = new Set<PlanEntry>(recalls);
    return differing.filter((entry) => !started.has(entry));
  }

  /**
   * Ends the loans of cgroups that have no desired value any more. Puts on record as a loan what an earlier policy wrote, since
   * a value that fits already is not written again.
   */
  review(values: readonly DesiredValue[]): void {
    const file = this.#limits?.journal;
    if (file === undefined) return;
    const { journal } = file;
    const adopted = values.flatMap(({ cgroup, file: name, loan }) => {
      const record = loan === 'lent' ? journal.records.get(`${cgroup ?? ''}/${name}`) : undefined;
      return record === undefined || record.isLent === true || record.written === '0' ? [] : record;
    });
    if (adopted.length > 0) this.#journalled = file.record(adopted.map((one) => ({ ...one, isLent: true })));
    const lent = [...journal.records].filter(([, { isLent }]) => isLent === true);
    if (lent.length === 0 || this.isEnding) return;
    const planned = new Set(values.map(({ cgroup }) => cgroup));
    const records = new Map(lent.filter(([, { cgroup }]) => !planned.has(cgroup)));
    this.#end(() => openLoans({ ...journal, records }, this.#tree), 'its pod is no longer listed');
  }

  /** Ends every loan in the background, once a raise that is being written has landed. */
  endAll(why: string, landed?: Promise<unknown>): void {
    this.#ending = Promise.all([this.#ending, landed]);
    this.isOwed = false;
    this.#writes?.stop();
    this.#end(
      () => (this.#limits === undefined ? [] : openLoans(this.#limits.journal.journal, this.#tree)),
      why,
    );
  }

  #end(loans: () => readonly JournalRecord[], why: string): void {
    const [limits, before] = [this.#limits, this.#ending];
    if (limits === undefined) return;
    this.#endings += 1;
    this.#ending = (async () => {
      await Promise.all([before, this.#writes?.idle()]);
      const { results, journalled } = await takeBack(loans(), limits, why);
      this.#ended.push(...results);
      if (results.length > 0) this.#journalled = journalled;
      this.#endings -= 1;
    })();
  }

  inFlight(): ReadonlySet<string> {
    return this.#writes?.inFlight() ?? new Set();
  }

  /** The writes that have finished since the last call. */
  take(): Pick<FinishedWrites, 'results' | 'notBegun'> {
    const { results = [], notBegun = [] } = this.#writes?.take() ?? {};
    return { results: [...results, ...this.#ended.splice(0)], notBegun };
  }

  /** Resolves when nothing is being written or journalled any more. */
  async idle(): Promise<void> {
    await Promise.all([this.#ending, this.#writes?.idle()]);
    await this.#journalled;
  }
}
