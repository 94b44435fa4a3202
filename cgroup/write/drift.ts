import { entryKey, type PlanEntry } from '../plan/diff.ts';
import { type LimitTarget, targetKey } from '../tree/limit-port.ts';
import { formatLimit, kernelDefault, type MemoryFile } from '../tree/memory-files.ts';
import type { WriteResult } from './apply.ts';
import {
  activeTally,
  type ExternalResetTally,
  isExternallyReset,
  tallyExternalReset,
} from './external-resets.ts';
import { type Journal } from './journal.ts';
import { isValueBeforeWrite, type JournalRecord } from './journal-record.ts';

/** Drift after this many repairs within the window is a conflict with another writer. */
const MAX_REPAIRS = 3;
const REPAIR_WINDOW_MS = 5 * 60_000;
/** How long repairs pause after a conflict; doubled for each further one. */
const INITIAL_PAUSE_MS = 10 * 60_000;
const MAX_PAUSE_MS = 60 * 60_000;

/** Drift history carried between ticks, by `targetKey`. */
export interface DriftState {
  /** Journalled writes that may not have happened: failed ones, and those of a previous process. */
  readonly unconfirmed: ReadonlySet<string>;
  readonly histories: ReadonlyMap<string, DriftHistory>;
}

/** The history of one value that another writer changed. */
interface DriftHistory {
  readonly inode: bigint;
  /** The value found and reported; undefined once it is repaired. */
  readonly found: string | undefined;
  /** When repairs were requested, oldest first. */
  readonly repairsAtMs: readonly number[];
  /** The latest pause of repairs, if there was one. */
  readonly pause: { readonly untilMs: number; readonly forMs: number } | undefined;
  readonly externalResets: ExternalResetTally | undefined;
}

/** Another writer changed a value that nodeqos wrote. */
export interface Drift {
  readonly cgroup: string;
  readonly file: MemoryFile;
  readonly wrote: string;
  readonly found: string;
  /** Set if repairs are paused because the value keeps being changed. */
  readonly leftAlone?: { readonly likelyWriter: string; readonly forMs: number };
  /** Set if protection was reset to 0 or to its original value. `count` is absent while a report is not due. */
  readonly reset?: { readonly likelyWriter: string; readonly count?: number };
}

/** The inputs of drift detection at one tick. */
export interface DriftObservation {
  /** Plan entries whose current value differs from the desired one. */
  readonly differing: readonly PlanEntry[];
  readonly records: ReadonlyMap<string, JournalRecord>;
  /** Targets with a write in flight, sampled before the files were read. */
  readonly inFlight: ReadonlySet<string>;
  /** The desired value by `targetKey`; undefined if the plan has none. */
  desiredAt(key: string): string | undefined;
  inodeOf(cgroup: string): bigint | undefined;
  /** Whether another writer was expected to write this value, so that it is not drift. */
  isExpected?(record: JournalRecord, found: string): boolean;
  /** Describes the likely other writer, for messages; `isDefault` if it left the kernel's default or the unit's own value. */
  likelyWriter(cgroup: string, isDefault: boolean): string;
}

export interface DriftResult {
  readonly state: DriftState;
  /** Each drift is reported once, until it is repaired or changes. */
  readonly drifts: readonly Drift[];
  /** Targets whose repairs are paused. */
  readonly paused: ReadonlySet<string>;
  /** Targets whose next write only undoes an external reset for which no report is due. */
  readonly routine: ReadonlySet<string>;
}

/** At startup no journalled write is known to have happened. */
export function driftAtStart(journal: Journal): DriftState {
  return { unconfirmed: new Set(journal.records.keys()), histories: new Map() };
}

/**
 * Detects drift: a file in the same cgroup differs from what nodeqos wrote and still wants, with no write in flight. An unconfirmed
 * write is not drift while the file has its previous value. A value changed again after three repairs in five minutes is left alone
 * for ten minutes, doubling up to an hour, since the other writer would never stop. An external reset of protection does not count
 * towards that limit, and is always repaired, even during such a pause.
 */
export function observeDrift(state: DriftState, observation: DriftObservation, nowMs: number): DriftResult {
  const differing = new Map(observation.differing.map((entry) => [entryKey(entry), entry]));
  const histories = activeHistories(state.histories, differing, observation, nowMs);
  const drifts: Drift[] = [];
  const paused = new Set<string>();
  const routine = new Set<string>();
  for (const [key, entry] of differing) {
    const before = histories.get(key);
    const isUnconfirmed = state.unconfirmed.has(key);
    const isExternalReset = isExternallyReset(entry, observation.records.get(key));
    const change =
      !isExternalReset && isPaused(before, nowMs)
        ? undefined
        : changedByOther(entry, { isUnconfirmed, isExternalReset: isExternalReset }, observation);
    const recorded = change && recordChange(before, change, nowMs);
    if (recorded !== undefined) {
      histories.set(key, recorded.next);
      drifts.push(recorded.drift);
    }
    const history = histories.get(key);
    if (!isExternalReset && isPaused(history, nowMs)) paused.add(key);
    if (isExternalReset && !isUnconfirmed && change?.wrote === entry.desired && isUnreported(history))
      routine.add(key);
  }
  return {
    state: { unconfirmed: stillUnconfirmed(state.unconfirmed, differing, observation), histories },
    drifts,
    paused,
    routine,
  };
}

function isPaused(history: DriftHistory | undefined, nowMs: number): boolean {
  return history?.pause !== undefined && history.pause.untilMs > nowMs;
}

function isUnreported(history: DriftHistory | undefined): boolean {
  return (history?.externalResets?.unreported ?? 0) > 0;
}

/** A change that another writer has made to a file. */
interface Change extends Pick<Drift, 'cgroup' | 'file' | 'wrote' | 'found'> {
  readonly inode: bigint;
  readonly isOfPod: boolean;
  readonly isExternalReset: boolean;
  readonly likelyWriter: () => string;
}

/**
 * The change by another writer; undefined if there is no evidence of one. An external reset counts even if the desired value has
 * changed since nodeqos' last write.
 */
function changedByOther(
  entry: PlanEntry,
  {
    isUnconfirmed,
    isExternalReset: isExternalReset,
  }: Readonly<Record<'isUnconfirmed' | 'isExternalReset', boolean>>,
  observation: DriftObservation,
): Change | undefined {
  const { current: found, desired } = entry;
  const key = entryKey(entry);
  const record = observation.records.get(key);
  if (record === undefined || found === null || observation.inFlight.has(key)) return undefined;
  const { cgroup, file, inode, written: wrote } = record;
  const isChanged = isExternalReset ? wrote !== found : wrote === desired;
  const isUnwritten = isUnconfirmed && isValueBeforeWrite(record, found);
  if (!isChanged || isUnwritten || observation.inodeOf(cgroup) !== inode) return undefined;
  if (observation.isExpected?.(record, found) === true) return undefined;
  const likelyWriter = (): string =>
    observation.likelyWriter(cgroup, isExternalReset || found === formatLimit(kernelDefault(file)));
  return { cgroup, file, wrote, found, inode, isOfPod: entry.pod !== null, isExternalReset, likelyWriter };
}

/** Carries histories forward: marks files with the desired value as repaired and drops expired entries. */
function activeHistories(
  histories: ReadonlyMap<string, DriftHistory>,
  differing: ReadonlyMap<string, PlanEntry>,
  observation: DriftObservation,
  nowMs: number,
): Map<string, DriftHistory> {
  const open = new Map<string, DriftHistory>();
  for (const [key, history] of histories) {
    const repairsAtMs = history.repairsAtMs.filter((atMs) => nowMs - atMs < REPAIR_WINDOW_MS);
    const pause = isPauseExpired(history, nowMs) ? undefined : history.pause;
    const entry = differing.get(key);
    const isSame = entry === undefined || observation.inodeOf(entry.cgroup ?? '') === history.inode;
    const found = entry === undefined && !observation.inFlight.has(key) ? undefined : history.found;
    const externalResets = activeTally(history.externalResets, nowMs);
    if (isSame && ((found ?? pause ?? externalResets) !== undefined || repairsAtMs.length > 0)) {
      open.set(key, { inode: history.inode, found, repairsAtMs, pause, externalResets });
    }
  }
  return open;
}

/** Whether the last pause ended long enough ago to reset the backoff. */
function isPauseExpired({ pause }: DriftHistory, nowMs: number): boolean {
  return pause !== undefined && nowMs - pause.untilMs >= MAX_PAUSE_MS;
}

interface RecordedDrift {
  readonly next: DriftHistory;
  readonly drift: Drift;
}

/** Adds a change to the file's history; undefined if this change is known already. */
function recordChange(
  history: DriftHistory | undefined,
  change: Change,
  nowMs: number,
): RecordedDrift | undefined {
  const { inode, found, isExternalReset } = change;
  if (history?.found === found) return undefined;
  const before = history ?? { inode, found, repairsAtMs: [], pause: undefined, externalResets: undefined };
  return (isExternalReset ? recordExternalReset : recordDrift)(before, change, nowMs);
}

function recordDrift(before: DriftHistory, change: Change, nowMs: number): RecordedDrift {
  const { cgroup, file, wrote, found, likelyWriter } = change;
  const { repairsAtMs, pause: last } = before;
  if (repairsAtMs.length < MAX_REPAIRS) {
    const next = { ...before, found, repairsAtMs: [...repairsAtMs, nowMs] };
    return { next, drift: { cgroup, file, wrote, found } };
  }
  const forMs = last === undefined ? INITIAL_PAUSE_MS : Math.min(2 * last.forMs, MAX_PAUSE_MS);
  return {
    next: { ...before, found, repairsAtMs: [], pause: { untilMs: nowMs + forMs, forMs } },
    drift: { cgroup, file, wrote, found, leftAlone: { likelyWriter: likelyWriter(), forMs } },
  };
}

function recordExternalReset(before: DriftHistory, change: Change, nowMs: number): RecordedDrift {
  const { cgroup, file, wrote, found, likelyWriter } = change;
  const { tally, count } = tallyExternalReset(before.externalResets, nowMs, change.isOfPod);
  const reset = { likelyWriter: likelyWriter(), count };
  return { next: { ...before, found, externalResets: tally }, drift: { cgroup, file, wrote, found, reset } };
}

/** A write is confirmed once the file has its value. Targets no longer in the journal are dropped. */
function stillUnconfirmed(
  unconfirmed: ReadonlySet<string>,
  differing: ReadonlyMap<string, PlanEntry>,
  observation: DriftObservation,
): ReadonlySet<string> {
  const left = [...unconfirmed].filter((key) => {
    const record = observation.records.get(key);
    const entry = differing.get(key);
    const reads = entry === undefined ? observation.desiredAt(key) : entry.current;
    return record !== undefined && (reads !== record.written || observation.inFlight.has(key));
  });
  return left.length === unconfirmed.size ? unconfirmed : new Set(left);
}

/**
 * Updates the drift state with write results. A success is confirmed; a write that failed or never started leaves the
 * journal ahead of the file.
 */
export function updateDrift(
  state: DriftState,
  results: readonly WriteResult<LimitTarget>[],
  notStarted: readonly LimitTarget[],
): DriftState {
  if (results.length === 0 && notStarted.length === 0) return state;
  const unconfirmed = new Set([...state.unconfirmed, ...notStarted.map(targetKey)]);
  const histories = new Map(state.histories);
  for (const { write, outcome } of results) {
    const key = targetKey(write);
    const history = histories.get(key);
    if (outcome === 'failed') unconfirmed.add(key);
    else unconfirmed.delete(key);
    if (outcome === 'written' && history !== undefined) {
      histories.set(key, { ...history, found: undefined });
    }
  }
  return { unconfirmed, histories };
}
