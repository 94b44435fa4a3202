// The steps from desired values to writes, which `plan`, `apply` and the agent all take:
//
//   1. `valuesToCompare` completes the values. It comes first, because those values decide which files are read.
//   2. `compareWithFiles`, in ../plan/diff.ts, gives an entry for each value.
//   3. `correctEntries` corrects the writes among those entries, and holds back the ones that have to wait.
//
// Whatever differs between a command and the agent is a field of `PipelineInputs`.

import type { DesiredValue } from '../memory-qos/model.ts';
import { type Differences, entryKey, isWrite, type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { keepIncompleteSums, type NotLowered, postponeLowering } from './incomplete-sums.ts';
import type { Journal } from './journal.ts';
import { type PodSizes, postponeOutdatedThrottle, refreshRecords } from './resizes.ts';
import { withRestoredValues } from './restored-values.ts';
import { withServiceFloor } from './service-floors.ts';
import { adoptThrottles, endFormerThrottles, keepTemporaryValue } from './temporary.ts';

/** The values that a pod list calls for, and what restricts their writes. */
export interface DesiredValues extends PodSizes {
  readonly values: readonly DesiredValue[];
  /** The values that are left as they are, since they depend on an unknown request. */
  readonly left?: readonly DesiredValue[];
  readonly notLowered?: NotLowered;
}

export interface PipelineInputs {
  readonly desired: DesiredValues;
  readonly journal: Journal | undefined;
  readonly tree: FileTree;
  /** Whether an agent is running that will end the temporary values in the journal, such as a raised memory.high. */
  readonly keepsTemporaryValues: boolean;
  /** Whether to add writes that change no file, but bring a record in the journal up to date. */
  readonly updatesJournal: boolean;
  /** Whether a memory.high that equals the plan counts as nodeqos' own even if the journal does not have it. */
  readonly adoptsThrottles: boolean;
}

/** The desired values, plus the original value of each file that is no longer managed, as after an annotation was removed. */
export function valuesToCompare({ desired, journal, tree }: PipelineInputs): readonly DesiredValue[] {
  const values = keepIncompleteSums(desired.values, desired.notLowered, journal, tree);
  return withRestoredValues(values, journal, tree, desired.left);
}

export interface CorrectedEntries {
  readonly entries: readonly PlanEntry[];
  /** The entries that are kept only because their writes have to wait. */
  readonly postponed: readonly PlanEntry[];
}

/** Corrects the entries that `values` were compared into. Entries that are not writes pass unchanged, and so may be left out. */
export function correctEntries(
  found: readonly PlanEntry[],
  values: readonly DesiredValue[],
  inputs: PipelineInputs,
): CorrectedEntries {
  const { desired, journal, tree } = inputs;
  // A service's floor changes its desired value, which all later steps compare with.
  const floored = found.map((entry) => withServiceFloor(entry, { journal, tree }));
  // This comes before the steps that remove writes, so that a temporary or postponed value is not written for the journal's sake.
  const journalled = withJournalUpdates(floored, values, inputs);
  const due = inputs.keepsTemporaryValues
    ? journalled.map((entry) => keepTemporaryValue(entry, journal, tree))
    : journalled;
  const entries = due
    .map((entry) => postponeOutdatedThrottle(entry, desired, journal, tree))
    .map((entry) => postponeLowering(entry, desired.notLowered));
  return { entries, postponed: entries.filter((entry, index) => entry !== due[index]) };
}

function withJournalUpdates(
  entries: readonly PlanEntry[],
  values: readonly DesiredValue[],
  { desired, journal, tree, updatesJournal, adoptsThrottles }: PipelineInputs,
): readonly PlanEntry[] {
  if (journal === undefined || !updatesJournal) return entries;
  const updates = [
    ...(adoptsThrottles ? adoptThrottles(values, journal, tree) : []),
    ...refreshRecords(values, desired, journal),
    ...endFormerThrottles(values, journal),
  ];
  if (updates.length === 0) return entries;
  // A file that is written anyway gets a new record from that write.
  const written = new Set(entries.filter(isWrite).map(entryKey));
  return [...entries, ...updates.filter((entry) => !written.has(entryKey(entry)))];
}

/** The writes of one reconciliation. */
export interface PendingWrites extends Pick<CorrectedEntries, 'postponed'> {
  /** The writes that are due now. Those that a correction has removed count as kept. */
  readonly differences: Differences;
}

/** `correctEntries` for the agent, which only counts the entries that are not writes. */
export function pendingWrites(
  found: Differences,
  values: readonly DesiredValue[],
  inputs: PipelineInputs,
): PendingWrites {
  const { entries, postponed } = correctEntries(found.differing, values, inputs);
  if (entries.every((entry, index) => entry === found.differing[index]))
    return { differences: found, postponed };
  const differing = entries.filter(isWrite);
  const kept = entries.length - differing.length;
  const { write, keep, missing } = found.summary;
  const summary = { write: write - kept, keep: keep + kept, missing };
  return { differences: { ...found, differing, summary }, postponed };
}
