import type { PlanEntry } from '../../../cgroup/plan/diff.ts';
import type { LimitWriter } from '../../../cgroup/tree/limit-port.ts';
import type { Warning } from '../../../cgroup/warning.ts';
import type { Outcome, WriteResult } from '../../../cgroup/write/apply.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { defined } from '../../../config/text/defined.ts';
import { statusOfFailures } from '../../assembly/limits/write-session.ts';
import type { ExitStatus } from '../../exit.ts';

/** A plan entry with its outcome and error, both absent in a dry run. `error` is null on success. */
export interface ApplyEntry extends PlanEntry {
  readonly outcome?: Outcome;
  readonly error?: string | null;
  /** The writer that was used, if there was a choice. */
  readonly writer?: LimitWriter;
  /** Why it was written directly instead of through systemd. */
  readonly because?: string;
}

/** The document of `apply` and `reset`. */
export interface ApplyResult {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: 'ApplyResult';
  readonly dryRun: boolean;
  readonly entries: readonly ApplyEntry[];
  readonly summary: Readonly<Record<string, number>>;
  readonly warnings: readonly Warning[];
}

/** What `apply` or `reset` did, and its exit status. */
export interface ApplyReport {
  readonly result: ApplyResult;
  readonly status: ExitStatus;
}

/** `others` counts the values that needed no write. */
export function applyResult(
  results: readonly WriteResult<PlanEntry>[],
  others: Readonly<Record<string, number>>,
  warnings: readonly Warning[],
): ApplyResult {
  const count = (outcome: Outcome): number => results.filter((result) => result.outcome === outcome).length;
  return {
    apiVersion: API_VERSION,
    kind: 'ApplyResult',
    dryRun: false,
    entries: results.map(({ write, outcome, error, writer, because }) => ({
      ...{ ...write, outcome, error },
      writer,
      ...defined({ because }),
    })),
    summary: { written: count('written'), failed: count('failed'), vanished: count('vanished'), ...others },
    warnings,
  };
}

/** The document of a dry run: what would be written, without outcomes. */
export function dryRunResult(
  entries: readonly PlanEntry[],
  others: Readonly<Record<string, number>>,
  warnings: readonly Warning[],
): ApplyResult {
  const summary = { write: entries.length, ...others };
  return { apiVersion: API_VERSION, kind: 'ApplyResult', dryRun: true, entries, summary, warnings };
}

/** The exit status for write results; a missing or vanished cgroup is not a failure. */
export function statusOfResults(results: readonly WriteResult<unknown>[]): ExitStatus {
  const failed = results.filter(({ outcome }) => outcome === 'failed');
  return statusOfFailures(
    failed.map(({ code }) => code),
    results.some(({ outcome }) => outcome === 'written'),
  );
}
