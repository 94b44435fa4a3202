// Says what the agent is going to do about a memory.min or memory.low that is below its planned value. It answers between two
// reconciliations, so it also covers a change that drift detection has not seen yet.

import type { PlanEntry } from '../plan/diff.ts';
import { targetKey } from '../tree/limit-port.ts';
import { isBelow } from '../tree/memory-files.ts';
import type { WriteBackoff } from './backoff.ts';
import type { DriftState } from './drift.ts';
import { isExternallyReset, isUnprotected } from './external-resets.ts';
import { isValueBeforeWrite, type JournalRecord } from './journal-record.ts';

/** A file that has less protection than planned. */
export interface UnderprotectedFile extends Pick<PlanEntry, 'file' | 'current'> {
  readonly cgroup: string;
}

/** The state of the agent's writes. Files are identified by `targetKey`. */
export interface RepairState {
  /** Whether the agent is reconciling, and has access to the files. */
  readonly canWrite: boolean;
  readonly records: ReadonlyMap<string, JournalRecord> | undefined;
  readonly drift: DriftState;
  readonly paused: ReadonlySet<string>;
  readonly backoff: WriteBackoff;
  readonly inFlight: ReadonlySet<string>;
  inodeOf(cgroup: string): bigint | undefined;
}

/** Whether the agent leaves the value to another writer. A reset is repaired even during such a pause. */
export function isLeftToOtherWriter(value: UnderprotectedFile, { paused, records }: RepairState): boolean {
  const key = targetKey(value);
  return paused.has(key) && !isExternallyReset(value, records?.get(key));
}

/**
 * Whether another writer has taken away protection that was in force, and the agent is about to restore it. The journal shows what was
 * in force, except for the files in `foundInForce`, which had their planned value without a write.
 */
export function isAboutToBeRepaired(
  value: UnderprotectedFile,
  state: RepairState,
  foundInForce: ReadonlySet<string>,
): boolean {
  const { canWrite, backoff } = state;
  const key = targetKey(value);
  if (!canWrite || backoff.blocker?.part === 'cgroups' || backoff.targets.has(key)) return false;
  // Such a file has no record, so its repair needs a journal that works.
  if (foundInForce.has(key) && isUnprotected(value) && backoff.blocker === undefined) return true;
  return wasLowered(value, state) && !isLeftToOtherWriter(value, state);
}

function wasLowered(value: UnderprotectedFile, state: RepairState): boolean {
  const { records, drift, inFlight } = state;
  const key = targetKey(value);
  const record = records?.get(key);
  if (record === undefined || !isBelow(value.current, record.written)) return false;
  if (state.inodeOf(value.cgroup) !== record.inode) return false;
  // A write is journalled before it happens. Until then the file has its previous value, which is only drift if it was reported.
  const isUnwritten =
    (inFlight.has(key) || drift.unconfirmed.has(key)) && isValueBeforeWrite(record, value.current);
  return !isUnwritten || drift.histories.get(key)?.found !== undefined;
}
