import { containerLabel } from '../../../cgroup/plan/diff.ts';
import { defineCommand } from '../../cli/console/command.ts';
import { HIDDEN_OFFLINE_OPTION, ON_NODE_OPTIONS, WHAT_IF_OPTIONS } from '../../cli/options.ts';
import { onNodeParams } from '../../cli/parse-params.ts';
import { EXIT, Failure } from '../../exit.ts';
import { type Io, reportWarnings, type Screen } from '../../io.ts';
import { counted } from '../../text/human.ts';
import { limitChangeText } from '../../text/limit-change.ts';
import { visible } from '../../text/visible.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { drawTable, type OutputFormat, printDocument } from '../shared/print.ts';
import { applyPlan } from './apply.ts';
import type { ApplyEntry, ApplyResult } from './apply-result.ts';
import { runPlan } from './plan-command.ts';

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
    if (args.dryRun) return await runPlan({ ...args, check: false, all: true, withoutAgent: true }, io);
    if (args.offline) {
      throw new Failure(EXIT.usage, 'apply writes to a node, so it takes no --offline; use plan --offline');
    }
    const { result, status } = await applyPlan(onNodeParams({ ...args, withoutAgent: true }), io);
    printApplyResult(io, args.output, result, 'apply');
    return status;
  },
});

type Writer = 'apply' | 'reset';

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

/** What the other counts of the summary mean. Those that are 0 are left out. */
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
  const verb = command === 'apply' ? 'written' : 'restored';
  return [
    `${counted(BigInt(written), 'value', 'values')} ${dryRun ? 'would be ' : ''}${verb}`,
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
