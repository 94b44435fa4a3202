import { statusOfFailures } from '#agent/assembly/limits/write-session.ts';
import type { ExitStatus } from '#agent/exit.ts';
import { type Io, reportWarnings, type Screen } from '#agent/io.ts';
import { counted } from '#agent/text/human.ts';
import { limitChangeText } from '#agent/text/limit-change.ts';
import { visible } from '#agent/text/visible.ts';
import { containerLabel, type PlanEntry } from '#cgroup/plan/diff.ts';
import type { LimitWriter } from '#cgroup/tree/limit-port.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Outcome, WriteResult } from '#cgroup/write/apply.ts';
import { API_VERSION } from '#config/api-version.ts';
import { defined } from '#config/text/defined.ts';
import { drawTable, type OutputFormat, printDocument } from '../shared/print.ts';

/** A plan entry with its outcome and error. Both are absent in a dry run, and `error` is null on success. */
interface ApplyEntry extends PlanEntry {
  readonly outcome?: Outcome;
  readonly error?: string | null;
  /** Whether the value was written directly or through systemd. Set only if there was a choice. */
  readonly writer?: LimitWriter;
  /** Why the value was written directly instead of through systemd. */
  readonly because?: string;
}

/** The output document of `apply` and `reset`. */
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
      ...write,
      outcome,
      error,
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

const VERBS = { apply: 'written', reset: 'restored', lift: 'lifted' } as const;

type Writer = keyof typeof VERBS;

/** Prints the document. The table format lists the writes, each distinct error once, and the totals. */
export function printApplyResult(io: Io, format: OutputFormat, result: ApplyResult, command: Writer): void {
  reportWarnings(io, result.warnings);
  const failed = result.entries.filter(({ outcome }) => outcome === 'failed').length;
  if (failed > 0) {
    io.warn(`${failed} of ${result.entries.length} writes failed; their errors are in the output`);
  }
  const direct = directWrites(result);
  if (direct !== undefined) io.warn(direct);
  printDocument(io, format, result, () => resultTable(result, command, io));
}

/** How many writes bypassed systemd, and why; undefined if none did. */
function directWrites({ entries }: ApplyResult): string | undefined {
  const reasons = entries.flatMap(({ because }) => (because === undefined ? [] : [because]));
  const [first, ...others] = new Set(reasons);
  if (first === undefined) return undefined;
  const more =
    others.length === 0 ? '' : `; and for ${others.length} more reasons, which are in the output as JSON`;
  return `${reasons.length} of ${entries.length} values were written directly and not through systemd: ${first}${more}`;
}

function resultTable(result: ApplyResult, command: Writer, screen: Screen): string {
  const rows = result.entries.map((entry) => [
    entry.outcome ?? 'would write',
    nameOf(entry),
    entry.file,
    limitChangeText(entry.file, entry.current, entry.desired),
  ]);
  const table =
    rows.length === 0
      ? ''
      : drawTable(['OUTCOME', 'WHAT', 'FILE', 'CHANGE'], rows, { fit: { column: 1, screen } });
  const errors = new Set(result.entries.flatMap(({ error }) => (typeof error === 'string' ? [error] : [])));
  return `${[table, ...[...errors].map((error) => `${visible(error)}\n`)].join('')}${summaryLine(result, command)}\n`;
}

/** The wording for the summary's other counts. A count of 0 is not printed. */
const SUM_WORDS: Readonly<Record<string, string>> = {
  failed: 'failed',
  keep: 'already as planned',
  unchanged: 'already at the original value',
  missing: 'skipped (no such cgroup or file)',
  vanished: 'skipped (the cgroup disappeared)',
  stale: 'skipped (the cgroup is gone, or the node has rebooted)',
};

function summaryLine({ summary, dryRun }: ApplyResult, command: Writer): string {
  const { write = 0, written = write, ...others } = summary;
  return [
    `${counted(BigInt(written), 'value', 'values')} ${dryRun ? 'would be ' : ''}${VERBS[command]}`,
    ...Object.entries(others).flatMap(([name, count]) =>
      count === 0 ? [] : `${count} ${SUM_WORDS[name] ?? name}`,
    ),
  ].join(', ');
}

/** The pod and container where they are known, else the cgroup's own name. */
function nameOf(entry: ApplyEntry): string {
  const { namespace, pod, cgroup } = entry;
  const container = containerLabel(entry);
  if (pod !== null) {
    return [`${namespace ?? ''}/${pod}`, ...(container === null ? [] : [container])].join(' ');
  }
  return cgroup?.slice(cgroup.lastIndexOf('/') + 1) ?? '';
}
