import { applyWrites, type WriteResult } from '../../../cgroup/write/apply.ts';
import type { JournalRecord } from '../../../cgroup/write/journal.ts';
import type { LimitWritePorts, RequestedWrite } from './limit-writes.ts';

/** Loans that were written back to 0, and when the journal knows of it. */
export interface TakenBack {
  readonly results: readonly WriteResult<RequestedWrite>[];
  readonly journalled: Promise<unknown>;
}

/**
 * Ends these loans. The files come first, so that a slow or full disk pins no page cache. A loan stays on record until it is
 * over.
 */
export async function takeBack(
  loans: readonly JournalRecord[],
  { files, journal }: LimitWritePorts,
  why: string,
): Promise<TakenBack> {
  const results: WriteResult<RequestedWrite>[] = [];
  const ended: JournalRecord[] = [];
  for (const { cgroup, file, inode, owner, written } of loans) {
    const pod = owner === undefined ? null : `${owner.namespace}/${owner.pod}`;
    const names = { owner, pod, container: owner?.container ?? null, isAdjustment: true } as const;
    const write = {
      ...names,
      cgroup,
      file,
      inode,
      from: written,
      desired: '0',
      reason: `taken back: ${why}`,
    };
    let records: readonly JournalRecord[] = [];
    const record = (made: readonly JournalRecord[]): Promise<undefined> => {
      records = made;
      return Promise.resolve(undefined);
    };
    const applied = await applyWrites([write], { files, journal: { record }, interrupted: () => false });
    const done = applied.kind === 'applied' ? applied.results : [];
    results.push(...done);
    if (done[0]?.outcome === 'written') ended.push(...records);
  }
  return { results, journalled: ended.length === 0 ? Promise.resolve() : journal.record(ended) };
}
