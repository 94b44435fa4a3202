import { targetKey } from '../tree/limit-port.ts';
import type { JournalFailure, LimitWrite, WriteResult } from './apply.ts';

/** The initial backoff, doubled after each failure up to the maximum. */
const INITIAL_BACKOFF_MS = 5000;
const MAX_BACKOFF_MS = 5 * 60_000;
/** This many refusals without a success in between mean that the whole tree is unwritable. */
const REFUSALS_TO_BLOCK = 3;
/** Errors that deny any write to a file, as opposed to rejecting one value. */
const REFUSALS: ReadonlySet<string | undefined> = new Set(['EACCES', 'EPERM', 'EROFS']);

interface Delay {
  readonly untilMs: number;
  readonly forMs: number;
}

/** A file whose last write failed. */
interface FailedTarget extends Delay {
  readonly desired: string;
  readonly code: string | undefined;
}

/** A failure that blocks all writes, or for the journal, all that need a new record. */
interface Blocker extends Delay {
  readonly part: 'cgroups' | 'journal';
  readonly message: string;
}

/** Recent write failures, so that they are neither retried nor logged at every tick. */
export interface WriteBackoff {
  readonly targets: ReadonlyMap<string, FailedTarget>;
  readonly blocker: Blocker | undefined;
  readonly consecutiveRefusals: number;
}

export const NO_WRITE_BACKOFF: WriteBackoff = {
  targets: new Map(),
  blocker: undefined,
  consecutiveRefusals: 0,
};

/** The write results since the last update. */
export interface BatchOutcome<W> {
  readonly results: readonly WriteResult<W>[];
  /** Undefined if there was nothing to journal. After a failure, only recorded values were written. */
  readonly journal: 'kept' | JournalFailure | undefined;
}

export interface BackoffUpdate<W> {
  readonly backoff: WriteBackoff;
  /** The results to report: all except repeated failures and those covered by the blocker. */
  readonly toReport: readonly WriteResult<W>[];
}

/**
 * Whether a failure should end the batch, because the next write would likely fail in the same way. A refused write to a service
 * does not count, since it says nothing about the pods' files.
 */
export function isRefusal({ write, outcome, code }: WriteResult<LimitWrite>): boolean {
  return outcome === 'failed' && REFUSALS.has(code) && write.isService !== true;
}

/**
 * Updates the backoff with write results. A failed target backs off exponentially. The whole tree does so after three
 * consecutive refusals, and while the journal is unwritable. A write clears the first blocker, and a new record the second.
 */
export function updateBackoff<W extends LimitWrite>(
  before: WriteBackoff,
  outcome: BatchOutcome<W>,
  nowMs: number,
): BackoffUpdate<W> {
  const draft: Draft<W> = {
    targets: new Map([...before.targets].filter(([, { untilMs }]) => nowMs - untilMs < MAX_BACKOFF_MS)),
    blocker: afterJournal(before.blocker, outcome.journal, nowMs),
    consecutiveRefusals: before.consecutiveRefusals,
    toReport: [],
  };
  for (const result of outcome.results) {
    if (result.outcome === 'failed') {
      recordFailure(draft, result, nowMs);
    } else {
      recordSuccess(draft, result);
    }
  }
  const { toReport, ...backoff } = draft;
  return { backoff, toReport };
}

interface Draft<W> {
  readonly targets: Map<string, FailedTarget>;
  readonly toReport: WriteResult<W>[];
  blocker: Blocker | undefined;
  consecutiveRefusals: number;
}

function afterJournal(
  blocker: Blocker | undefined,
  journal: 'kept' | JournalFailure | undefined,
  nowMs: number,
): Blocker | undefined {
  if (journal === undefined) return blocker;
  const earlier = blocker?.part === 'journal' ? blocker : undefined;
  if (journal === 'kept') return earlier === undefined ? blocker : undefined;
  const message = `no new value is written, since the old values cannot be journalled: ${journal.message}`;
  return { part: 'journal', message, ...nextDelay(earlier, nowMs) };
}

/** A vanished cgroup needs no backoff, but does not prove that the tree is writable. */
function recordSuccess<W extends LimitWrite>(draft: Draft<W>, result: WriteResult<W>): void {
  draft.targets.delete(targetKey(result.write));
  draft.toReport.push(result);
  if (result.outcome === 'written') {
    if (draft.blocker?.part === 'cgroups') draft.blocker = undefined;
    draft.consecutiveRefusals = 0;
  }
}

function recordFailure<W extends LimitWrite>(draft: Draft<W>, result: WriteResult<W>, nowMs: number): void {
  const { write, code, error } = result;
  const key = targetKey(write);
  const earlier = draft.targets.get(key);
  const isKnown =
    earlier !== undefined &&
    earlier.code === code &&
    (write.isService === true || earlier.desired === write.desired);
  const isRefused = isRefusal(result);
  if (!isKnown && !(isRefused && draft.blocker !== undefined)) {
    draft.toReport.push(result);
  }
  draft.targets.set(key, { desired: write.desired, code, ...nextDelay(earlier, nowMs) });
  if (isRefused) {
    recordRefusal(draft, error ?? '', nowMs);
  }
}

function recordRefusal(
  draft: Pick<Draft<unknown>, 'consecutiveRefusals' | 'blocker'>,
  message: string,
  nowMs: number,
): void {
  draft.consecutiveRefusals += 1;
  const { blocker } = draft;
  const isWaiting = blocker !== undefined && blocker.untilMs > nowMs;
  if (draft.consecutiveRefusals >= REFUSALS_TO_BLOCK && !isWaiting) {
    // The message names one file of many; keep it stable while the blocker lasts.
    const same = blocker?.message ?? message;
    draft.blocker = { part: 'cgroups', message: same, ...nextDelay(blocker, nowMs) };
  }
}

function nextDelay(earlier: Delay | undefined, nowMs: number): Delay {
  const forMs = earlier === undefined ? INITIAL_BACKOFF_MS : Math.min(2 * earlier.forMs, MAX_BACKOFF_MS);
  return { untilMs: nowMs + forMs, forMs };
}

/**
 * How many writes may start now, apart from repairs during a failure of the journal: none while blocked, one as a probe once the
 * backoff expires, otherwise `budget`.
 */
export function allowance({ blocker }: WriteBackoff, budget: number, nowMs: number): number {
  if (blocker === undefined) return budget;
  return blocker.untilMs > nowMs ? 0 : Math.min(budget, 1);
}

/** The targets still in backoff, by `targetKey`. */
export function targetsInBackoff({ targets }: WriteBackoff, nowMs: number): ReadonlySet<string> {
  const waiting = new Set<string>();
  for (const [key, { untilMs }] of targets) {
    if (untilMs > nowMs) {
      waiting.add(key);
    }
  }
  return waiting;
}
