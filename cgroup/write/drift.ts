import type { PlanEntry } from '../plan/plan.ts';
import { type LimitTarget, targetKey } from '../tree/limit-port.ts';
import { limitText, type MemoryFile } from '../tree/memory-files.ts';
import type { WriteResult } from './apply.ts';
import { type Journal, type JournalRecord } from './journal.ts';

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
}

/** Another writer changed a value that nodeqos wrote. */
export interface Drift {
  readonly cgroup: string;
  readonly file: MemoryFile;
  readonly wrote: string;
  readonly found: string;
  /** Set if repairs are paused because the value keeps being changed. */
  readonly leftAlone?: { readonly likelyWriter: string; readonly forMs: number };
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
  /** Describes the likely other writer, for messages. */
  likelyWriter(cgroup: string): string;
}

export interface DriftResult {
  readonly state: DriftState;
  /** Each drift is reported once, until it is repaired or changes. */
  readonly drifts: readonly Drift[];
  /** Targets whose repairs are paused. */
  readonly leftAlone: ReadonlySet<string>;
}

/** At startup no journalled write is known to have happened. */
export function driftAtStart(journal: Journal): DriftState {
  return { unconfirmed: new Set(journal.records.keys()), histories: new Map() };
}

/**
 * Detects drift: a file in the same cgroup differs from what nodeqos wrote and still wants, with no write in flight. An
 * unconfirmed write is not drift while the file has its previous value. A value changed again after three repairs in five
 * minutes is left alone for ten minutes, doubling up to an hour, since the other writer would never stop.
 */
export function observeDrift(state: DriftState, observation: DriftObservation, nowMs: number): DriftResult {
  const differing = new Map(observation.differing.map((entry) => [keyOf(entry), entry]));
  const histories = activeHistories(state.histories, differing, observation, nowMs);
  const drifts: Drift[] = [];
  const leftAlone = new Set<string>();
  for (const [key, entry] of differing) {
    const history = histories.get(key);
    if (history?.pause !== undefined && history.pause.untilMs > nowMs) {
      leftAlone.add(key);
      continue;
    }
    const record = observation.records.get(key);
    const found =
      record === undefined
        ? undefined
        : changedByOther(entry, record, state.unconfirmed.has(key), observation);
    if (record === undefined || found === undefined || history?.found === found) {
      continue;
    }
    const { next, pauseMs } = recordDrift(history, { inode: record.inode, found }, nowMs);
    histories.set(key, next);
    const { cgroup, file, written: wrote } = record;
    if (pauseMs === undefined) {
      drifts.push({ cgroup, file, wrote, found });
    } else {
      leftAlone.add(key);
      const likelyWriter = observation.likelyWriter(cgroup);
      drifts.push({ cgroup, file, wrote, found, leftAlone: { likelyWriter, forMs: pauseMs } });
    }
  }
  return {
    state: { unconfirmed: stillUnconfirmed(state.unconfirmed, differing, observation), histories },
    drifts,
    leftAlone,
  };
}

/** The value that another writer left; undefined if there is no evidence of one. */
function changedByOther(
  entry: PlanEntry,
  record: JournalRecord,
  isUnconfirmed: boolean,
  observation: DriftObservation,
): string | undefined {
  const { current, desired } = entry;
  const isOurs = record.written === desired && observation.inodeOf(record.cgroup) === record.inode;
  if (current === null || !isOurs || observation.inFlight.has(targetKey(record))) {
    return undefined;
  }
  return isUnconfirmed && current === limitText(record.previous ?? record.before) ? undefined : current;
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
    if (isSame && (found !== undefined || pause !== undefined || repairsAtMs.length > 0)) {
      open.set(key, { inode: history.inode, found, repairsAtMs, pause });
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
  /** Set when the value is left alone from now on. */
  readonly pauseMs: number | undefined;
}

function recordDrift(
  before: DriftHistory | undefined,
  now: Pick<DriftHistory, 'inode' | 'found'>,
  nowMs: number,
): RecordedDrift {
  const repairsAtMs = before?.repairsAtMs ?? [];
  const last = before?.pause;
  if (repairsAtMs.length < MAX_REPAIRS) {
    return { next: { ...now, repairsAtMs: [...repairsAtMs, nowMs], pause: last }, pauseMs: undefined };
  }
  const forMs = last === undefined ? INITIAL_PAUSE_MS : Math.min(2 * last.forMs, MAX_PAUSE_MS);
  return { next: { ...now, repairsAtMs: [], pause: { untilMs: nowMs + forMs, forMs } }, pauseMs: forMs };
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
  if (results.length === 0 && notStarted.length === 0) {
    return state;
  }
  const unconfirmed = new Set([...state.unconfirmed, ...notStarted.map(targetKey)]);
  const histories = new Map(state.histories);
  for (const { write, outcome } of results) {
    const key = targetKey(write);
    const history = histories.get(key);
    if (outcome === 'failed') {
      unconfirmed.add(key);
    } else {
      unconfirmed.delete(key);
    }
    if (outcome === 'written' && history !== undefined) {
      histories.set(key, { ...history, found: undefined });
    }
  }
  return { unconfirmed, histories };
}

function keyOf({ cgroup, file }: PlanEntry): string {
  return targetKey({ cgroup: cgroup ?? '', file });
}
