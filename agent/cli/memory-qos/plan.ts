import { compareBytewise } from '../../../cgroup/byte-order.ts';
import type { PlanEntry } from '../../../cgroup/plan/plan.ts';
import { containerLabel } from '../../../cgroup/plan/plan.ts';
import { isOptionalFile, WRITABLE_FILES } from '../../../cgroup/tree/memory-files.ts';
import { loadPlan } from '../../assembly/limits/plan.ts';
import { judgementFinder } from '../../decide/memory-qos/outlook.ts';
import { stallWarnings, usageCell } from '../../decide/memory-qos/outlook-text.ts';
import type { MemoryQosPlan } from '../../decide/memory-qos/plan.ts';
import { EXIT, type ExitStatus } from '../../exit.ts';
import { type Io, reportWarnings } from '../../io.ts';
import { counted } from '../../text/human.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import { type OutputFormat, printDocument, printText } from '../console/print.ts';
import { CLUSTER_OPTIONS, NODE_OPTIONS, STATS_OPTIONS, WHAT_IF_OPTIONS } from '../options.ts';
import { type NodeArguments, nodeQuestion } from '../question.ts';
import { planDiff, planScript } from './plan-changes.ts';
import { planNotes, planVerdict } from './plan-notes.ts';

/** `nodeqos plan`: every intended cgroup write with its formula. Nothing is written. */
export const planCommand = defineCommand({
  signature: 'plan',
  summary: 'Show every intended cgroup write without writing',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...WHAT_IF_OPTIONS,
    stats: {
      ...STATS_OPTIONS.stats,
      describe:
        'Usage that no cgroup tree gives: summary:PATH (a saved kubelet /stats/summary) or kubelet:URL',
    },
    output: {
      alias: 'o',
      choices: ['table', 'json', 'yaml', 'diff', 'sh'],
      default: 'table',
      requiresArg: true,
      describe: 'Output format; diff lists what would change, sh is a script that writes it',
    },
    check: { type: 'boolean', default: false, describe: 'Exit 1 if anything would be written' },
  },
  run: runPlan,
});

interface PlanArguments extends NodeArguments {
  readonly output: OutputFormat | 'diff' | 'sh';
  readonly check: boolean;
}

/** Also the dry run of `apply`. */
export async function runPlan(args: PlanArguments, io: Io): Promise<ExitStatus> {
  const question = nodeQuestion({ withoutAgent: args.output === 'sh', ...args });
  const { plan, mount, ...setting } = await loadPlan(question, io);
  reportWarnings(io, plan.warnings);
  const hasWrites = plan.summary.write > 0;
  const isBrief = args.check && args.output === 'table' && !hasWrites;
  if (isBrief) io.out(nothingToWrite(plan));
  else printPlan(io, args.output, plan, mount);
  if (args.output === 'table') {
    const paragraphs = [planNotes(plan, setting), isBrief ? [] : planVerdict(plan, question)];
    for (const lines of paragraphs) if (lines.length > 0) printText(io, `\n${lines.join('\n')}\n`);
  } else {
    reportWarnings(io, stallWarnings(plan));
  }
  return args.check && hasWrites ? EXIT.no : EXIT.ok;
}

function printPlan(io: Io, format: OutputFormat | 'diff' | 'sh', plan: MemoryQosPlan, mount: string): void {
  switch (format) {
    case 'diff':
      io.out(planDiff(plan.entries));
      return;
    case 'sh':
      io.out(planScript(plan.entries, mount, stallWarnings(plan)));
      return;
    case 'json':
    case 'yaml':
    case 'table':
      printDocument(io, format, plan, () => planTable(plan));
  }
}

/** The longest name that a column is widened for; a longer one shifts its own row. */
const NAME_COLUMNS = 20;
const HEAD: Row = { name: '', file: 'FILE', change: 'NOW -> WANTED', used: 'USED', formula: 'WHY' };

interface Row {
  readonly name: string;
  readonly file: string;
  readonly change: string;
  /** Beside a memory.high only. */
  readonly used: string;
  readonly formula: string;
}

interface Group {
  readonly title: string;
  readonly rows: readonly Row[];
}

/** The node first, then each pod, every value with its formula. Defaults are only counted, unless they replace another value. */
export function planTable(plan: MemoryQosPlan): string {
  const shown = plan.entries.filter(
    (entry) => isOptionalFile(entry.file) || !(isUnchangedDefault(entry) || isOfflineDefault(entry, plan)),
  );
  const judgementOf = judgementFinder(plan.throttling);
  const groups = groupEntries(shown, (entry) => {
    const judged = judgementOf(entry);
    return rowOf(entry, judged === undefined ? '' : usageCell(judged));
  });
  const hasUsage = plan.throttling.cgroups.some(({ usedBytes }) => usedBytes !== undefined);
  const rows = [HEAD, ...groups.flatMap(({ rows: own }) => own)];
  const widths = {
    name: Math.min(NAME_COLUMNS, widest(rows.map(({ name }) => name))),
    file: widest(rows.map(({ file }) => file)),
    change: widest(rows.map(({ change }) => change)),
    used: widest(rows.map(({ used }) => used)),
  };
  const usedColumn = (used: string): string => (hasUsage ? `${used.padEnd(widths.used)}  ` : '');
  const line = ({ name, file, change, used, formula }: Row): string =>
    `  ${name.padEnd(widths.name)}  ${file.padEnd(widths.file)}  ${change.padEnd(widths.change)}  ${usedColumn(used)}${formula}`.trimEnd();
  const lines = groups.length === 0 ? headLines(plan).slice(0, -1) : [...headLines(plan), line(HEAD)];
  for (const group of groups) {
    lines.push(group.title, ...group.rows.map(line));
  }
  return `${[...lines, '', summaryLine(plan, plan.entries.length - shown.length)].join('\n')}\n`;
}

/** The output of `--check` when the node matches the plan. */
export function nothingToWrite({ summary: { keep, missing } }: MemoryQosPlan): string {
  const kept = counted(BigInt(keep), 'value is', 'values are');
  const rest = counted(BigInt(missing), 'belongs', 'belong');
  const absent = missing === 0 ? '' : `; ${rest} to cgroups that are not there`;
  return `Nothing is to be written: ${kept} as planned${absent}.\n`;
}

function headLines({ node, policy }: MemoryQosPlan): readonly string[] {
  const factor = policy.memoryThrottlingFactor ?? 'none';
  const capacity = node.memoryCapacityBytes ?? 'not known';
  const allocatable = node.memoryAllocatableBytes ?? 'not known';
  return [
    `memory capacity ${capacity}, allocatable ${allocatable}, page ${node.pageSizeBytes}, driver ${node.cgroupDriver}`,
    `throttling factor ${factor}, reservation policy ${policy.memoryReservationPolicy}, protection ${policy.protection}`,
    ...releaseLines(policy),
    '',
  ];
}

function releaseLines({ kubeletVersion, protectsByDefault }: MemoryQosPlan['policy']): readonly string[] {
  const note =
    protectsByDefault === true ? ', which protects every request without a reservation policy' : '';
  return kubeletVersion === undefined ? [] : [`rules of kubelet ${kubeletVersion}${note}`];
}

function summaryLine({ summary, effective }: MemoryQosPlan, hidden: number): string {
  const { write, keep, missing } = summary;
  const defaults = hidden === 0 ? '' : ` (${hidden} of them defaults, not shown)`;
  if (effective === undefined && keep + missing === 0)
    return `${write} to write${defaults}; the current values are not known`;
  return `${write} to write, ${keep} to keep${defaults}, ${missing} missing`;
}

/** Unchanged defaults (0 and max) make up most of a plan and are noise. */
function isUnchangedDefault({ action, file, current, desired }: PlanEntry): boolean {
  return action === 'keep' && current === desired && desired === (file === 'memory.high' ? 'max' : '0');
}

/** Only a plan that has read a cgroup tree has `effective`. */
function isOfflineDefault(
  { action, file, current, desired }: PlanEntry,
  { effective }: MemoryQosPlan,
): boolean {
  return (
    effective === undefined &&
    action === 'write' &&
    current === null &&
    desired === (file === 'memory.high' ? 'max' : '0')
  );
}

/** Node and tiers first, then pods by namespace and name; within a pod, the pod and then its containers as they come. */
function groupEntries(entries: readonly PlanEntry[], toRow: (entry: PlanEntry) => Row): readonly Group[] {
  const groups = new Map<string, PlanEntry[]>();
  for (const entry of entries) {
    const key = groupKey(entry);
    const group = groups.get(key);
    if (group === undefined) {
      groups.set(key, [entry]);
    } else {
      group.push(entry);
    }
  }
  return [...groups]
    .sort(([a], [b]) => compareBytewise(a, b))
    .map(([, own]) => ({
      title: groupTitle(own[0]),
      rows: own.sort(compareWithin).map(toRow),
    }));
}

function groupKey({ namespace, pod, uid, cgroup }: PlanEntry): string {
  return pod === null ? `0\0${cgroup ?? ''}` : `1\0${namespace ?? ''}\0${pod}\0${uid ?? ''}`;
}

function groupTitle(entry: PlanEntry | undefined): string {
  if (entry === undefined) {
    return '';
  }
  const { namespace, pod, qosClass, cgroup } = entry;
  return pod === null
    ? visible(cgroup ?? 'cgroup not known')
    : `${visible(`${namespace ?? ''}/${pod}`)}  ${qosClass ?? ''}`;
}

function compareWithin(a: PlanEntry, b: PlanEntry): number {
  return (
    compareBytewise(containerLabel(a) ?? '', containerLabel(b) ?? '') ||
    WRITABLE_FILES.indexOf(a.file) - WRITABLE_FILES.indexOf(b.file)
  );
}

function rowOf(entry: PlanEntry, used: string): Row {
  const { pod, file, current, desired, action, reason } = entry;
  const own = pod === null ? '' : '(pod)';
  return {
    name: visible(containerLabel(entry) ?? own),
    file: file.slice('memory.'.length),
    change: changeText(action, current, desired),
    used,
    formula: reason,
  };
}

function changeText(action: PlanEntry['action'], current: string | null, desired: string): string {
  switch (action) {
    case 'keep':
      return current === desired ? desired : `${current ?? 'unknown'} (not ${desired})`;
    case 'missing':
      return `(missing) ${desired}`;
    case 'write':
      return current === null ? `-> ${desired}` : `${current} -> ${desired}`;
  }
}

function widest(texts: readonly string[]): number {
  return texts.reduce((width, text) => Math.max(width, text.length), 0);
}
