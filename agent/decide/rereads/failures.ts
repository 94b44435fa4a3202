// Tracks protection failures over time, so that each is reported once and stays visible for a day.

import type {
  FailureRecord,
  LossCircumstances,
  ProtectionLoss,
  ProtectionOutcome,
} from '#agent/model/rereads.ts';
import { BALANCE_KEPT_MS } from './ledger.ts';

type Named = Pick<ProtectionLoss, 'pod' | 'container'>;

export interface FailuresStep {
  /** One for each container, in the order in which their latest failures began. */
  readonly records: readonly FailureRecord[];
  /** The failures that are new in this step. */
  readonly begun: readonly ProtectionLoss[];
}

/** Updates the failure records. `failing` has the worst container first, and `at` is the current time in RFC 3339. */
export function nextFailures(
  before: readonly FailureRecord[],
  failing: readonly ProtectionLoss[],
  nowMs: number,
  at: string,
): FailuresStep {
  const begun = failing.filter((loss) => recordOf(before, loss)?.isOngoing !== true);
  const continued = before
    .filter(({ failure }) => !begun.some((loss) => isSameContainer(loss, failure)))
    .map((record) => updated(record, failing, nowMs));
  const added = begun.toReversed().map(
    ({ pod, container, lostAt, cause }): FailureRecord => ({
      failure: { pod, container, at, lostAt, cause },
      isOngoing: true,
      endedAtMs: recordOf(before, { pod, container })?.endedAtMs,
    }),
  );
  const all = [...continued, ...added];
  // Always keep the last failure, however old. Without it, the verdict would claim that there was none.
  return { records: all.filter((record) => record === all.at(-1) || isRecent(record, nowMs)), begun };
}

/**
 * Ends an ongoing failure, or updates its cause. The cause is the one behind most of the loss, which can change as the loss grows.
 */
function updated(record: FailureRecord, failing: readonly ProtectionLoss[], nowMs: number): FailureRecord {
  if (!record.isOngoing) return record;
  const loss = failing.find((one) => isSameContainer(one, record.failure));
  if (loss === undefined) return { ...record, isOngoing: false, endedAtMs: nowMs };
  const { lostAt, cause } = loss;
  return cause?.code === record.failure.cause?.code
    ? record
    : { ...record, failure: { ...record.failure, lostAt, cause } };
}

/**
 * The time and cause to show for a loss. An ongoing failure keeps its own while its cause stays the same, although rereads keep
 * changing which part of the loss is the largest.
 */
export function circumstancesOf(
  record: FailureRecord | undefined,
  main: LossCircumstances | undefined,
): Partial<LossCircumstances> | undefined {
  if (record?.isOngoing !== true) return main;
  const { lostAt, cause } = record.failure;
  return cause?.code === main?.cause.code ? { lostAt, cause } : main;
}

/** The part of the verdict that lists earlier failures. */
export function failureHistory(
  records: readonly FailureRecord[],
  nowMs: number,
): Pick<ProtectionOutcome, 'lastFailure' | 'recentFailures'> {
  const recent = records.filter((record) => isRecent(record, nowMs)).map(({ failure }) => failure);
  return {
    lastFailure: records.at(-1)?.failure,
    recentFailures: recent.length === 0 ? undefined : recent.toReversed(),
  };
}

export function recordOf(records: readonly FailureRecord[], container: Named): FailureRecord | undefined {
  return records.find(({ failure }) => isSameContainer(failure, container));
}

function isRecent({ isOngoing, endedAtMs = -Infinity }: FailureRecord, nowMs: number): boolean {
  return isOngoing || nowMs - endedAtMs < BALANCE_KEPT_MS;
}

function isSameContainer(one: Named, other: Named): boolean {
  return one.pod === other.pod && one.container === other.container;
}
