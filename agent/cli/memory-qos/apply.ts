import { containerLabel } from '../../../cgroup/plan/plan.ts';
import { applyPlan } from '../../assembly/limits/apply.ts';
import { type ApplyEntry, type ApplyResult } from '../../assembly/limits/apply-result.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { Io, Screen } from '../../io.ts';
import { reportWarnings } from '../../io.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import type { OutputFormat } from '../console/print.ts';
import { drawTable, printDocument } from '../console/print.ts';
import { HIDDEN_OFFLINE_OPTION, ON_NODE_OPTIONS, OUTPUT_OPTIONS, WHAT_IF_OPTIONS } from '../options.ts';
import { onNodeQuestion } from '../question.ts';
import { runPlan } from './plan.ts';

export const applyCommand = defineCommand({
  signature: 'apply',
  summary: 'Apply the plan once, regardless of the mode; old values are journalled first',
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...HIDDEN_OFFLINE_OPTION,
    ...WHAT_IF_OPTIONS,
    ...OUTPUT_OPTIONS,
    'dry-run': { type: 'boolean', default: false, describe: 'Print the plan, write nothing' },
  },
  run: async (args, io) => {
    if (args.dryRun) return await runPlan({ ...args, check: false, withoutAgent: true }, io);
    if (args.offline) {
      throw new Failure(EXIT.usage, 'apply writes to a node, so it takes no --offline; use plan --offline');
    }
    const { result, status } = await applyPlan(onNodeQuestion({ ...args, withoutAgent: true }), io);
    printApplyResult(io, args.output, result);
    return status;
  },
});

/** Prints the document. The table format lists the writes, each distinct error once, and the totals. */
export function printApplyResult(io: Io, format: OutputFormat, result: ApplyResult): void {
  reportWarnings(io, result.warnings);
  const failed = result.entries.filter(({ outcome }) => outcome === 'failed').length;
  if (failed > 0) {
    io.warn(`${failed} of ${result.entries.length} writes failed; their errors are in the output`);
  }
  const direct = directWrites(result);
  if (direct !== undefined) io.warn(direct);
  printDocument(io, format, result, () => resultTable(result, io));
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

function resultTable(result: ApplyResult, screen: Screen): string {
  const rows = result.entries.map((entry) => [
    entry.outcome ?? 'would write',
    nameOf(entry),
    entry.file,
    entry.current === null ? `-> ${entry.desired}` : `${entry.current} -> ${entry.desired}`,
  ]);
  const table =
    rows.length === 0
      ? ''
      : drawTable(['OUTCOME', 'WHAT', 'FILE', 'CHANGE'], rows, { fit: { column: 1, screen } });
  const errors = new Set(result.entries.flatMap(({ error }) => (typeof error === 'string' ? [error] : [])));
  const sums = Object.entries(result.summary).map(([name, count]) => `${count} ${SUM_WORDS[name] ?? name}`);
  return `${[table, ...[...errors].map((error) => `${visible(error)}\n`)].join('')}${sums.join(', ')}\n`;
}

/** Labels for summary keys that do not read well after a number. */
const SUM_WORDS: Readonly<Record<string, string>> = { write: 'to write', keep: 'kept' };

/** The pod and container where they are known, else the cgroup's own name. */
function nameOf(entry: ApplyEntry): string {
  const { namespace, pod, cgroup } = entry;
  const container = containerLabel(entry);
  if (pod !== null) {
    return [`${namespace ?? ''}/${pod}`, ...(container === null ? [] : [container])].join(' ');
  }
  return cgroup?.slice(cgroup.lastIndexOf('/') + 1) ?? '';
}
