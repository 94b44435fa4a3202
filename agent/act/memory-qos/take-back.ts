import { applyWrites, type LimitWrite, type WriteResult } from '#cgroup/write/apply.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import type { LimitWritePorts } from './limit-writes.ts';

/** Sets these loans to 0. The journal is written last, so that a full disk pins no page cache and a failed write stays on record. */
export async function takeBack(
  loans: readonly JournalRecord[],
  { files, journal }: LimitWritePorts,
): Promise<readonly WriteResult<LimitWrite>[]> {
  const records: JournalRecord[] = [];
  const record = (made: readonly JournalRecord[]): Promise<undefined> => {
    records.push(...made);
    return Promise.resolve(undefined);
  };
  const writes = loans.map(({ cgroup, file, inode }) => ({ cgroup, file, inode, desired: '0' }));
  const applied = await applyWrites(writes, { files, journal: { record }, interrupted: () => false });
  const results = applied.kind === 'applied' ? applied.results : [];
  const cleared = new Set(
    results.flatMap(({ outcome, write }) => (outcome === 'written' ? write.cgroup : [])),
  );
  if (cleared.size > 0) await journal.record(records.filter(({ cgroup }) => cleared.has(cgroup)));
  return results;
}
