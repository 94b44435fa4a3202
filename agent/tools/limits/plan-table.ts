import { lruConsequence } from '#agent/decide/memory-qos/lru-leak.ts';
import { isThrottledAtOnce, outlookLookup, type ThrottledCgroup } from '#agent/decide/memory-qos/outlook.ts';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { counted, humanBytes } from '#agent/text/human.ts';
import { limitChangeText, limitValueText, otherValueText } from '#agent/text/limit-change.ts';
import { protectionSettingText } from '#agent/text/memory-qos.ts';
import { orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { visible } from '#agent/text/visible.ts';
import { compareBytewise } from '#cgroup/byte-order.ts';
import { containerLabel, type PlanEntry } from '#cgroup/plan/diff.ts';
import { isOptionalFile, WRITABLE_FILES } from '#cgroup/tree/memory-files.ts';
import { protectsRequests, resolveScheme } from '#config/scheme.ts';
import { agentHighNote, usageCell } from './outlook-text.rules.ts';

/** The number of pods that the table shows without --all, which is about a screenful. */
export const MAX_PODS = 15;
/** The maximum width of the name column. A longer name pushes the rest of its own row to the right. */
const NAME_COLUMNS = 20;
const HEAD: Row = { name: '', file: 'FILE', change: 'NOW -> WANTED', used: 'MEMORY.CURRENT', formula: 'WHY' };

interface Row {
  readonly name: string;
  readonly file: string;
  readonly change: string;
  /** Filled only in a row for memory.high. */
  readonly used: string;
  readonly formula: string;
}

interface Group {
  readonly title: string;
  readonly entries: readonly PlanEntry[];
  readonly rows: readonly Row[];
}

/**
 * Formats the plan as a table: the node first, then each pod, with the formula for every value. Kernel defaults are only counted,
 * unless they replace another value.
 */
export function planTable(plan: MemoryQosPlan, showsAll = false): string {
  const shown = plan.entries.filter((entry) => isOptionalFile(entry.file) || !isQuietDefault(entry, plan));
  const judgementOf = outlookLookup(plan.throttling);
  const every = groupEntries(shown, (entry) => rowOf(entry, judgementOf(entry)));
  const groups = showsAll ? every : mostRelevantGroups(every, judgementOf);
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
  const left = every.length - groups.length;
  if (left > 0) lines.push(`... and ${counted(BigInt(left), 'more pod', 'more pods')}; --all shows them`);
  return `${[...lines, '', summaryLine(plan, plan.entries.length - shown.length)].join('\n')}\n`;
}

/**
 * Keeps the node's groups and at most MAX_PODS pods, in their original order. Throttled pods are preferred, then pods whose values
 * change. Further replicas with the same values are dropped first.
 */
function mostRelevantGroups(
  groups: readonly Group[],
  judgementOf: ReturnType<typeof outlookLookup>,
): readonly Group[] {
  const isThrottled = (entry: PlanEntry): boolean => {
    const judged = judgementOf(entry);
    return judged !== undefined && isThrottledAtOnce(judged);
  };
  const pods = groups.filter(({ entries }) => entries.some(({ pod }) => pod !== null));
  const values = ({ rows }: Group): string =>
    JSON.stringify(rows.map((row) => [row.name, row.file, row.change]));
  const firstOfKind = new Set(new Map(pods.toReversed().map((group) => [values(group), group])).values());
  const byInterest = orderedBy<Group>(
    whereFirst(({ entries }) => entries.some(isThrottled)),
    whereFirst(({ entries }) => entries.some(({ action }) => action === 'write')),
    whereFirst((group) => firstOfKind.has(group)),
  );
  const left = new Set(pods.toSorted(byInterest).slice(MAX_PODS));
  return groups.filter((group) => !left.has(group));
}

/** The output of `--check` when the node matches the plan. */
export function nothingToWriteText({ summary: { keep, missing } }: MemoryQosPlan): string {
  const kept = counted(BigInt(keep), 'value is', 'values are');
  const rest = counted(BigInt(missing), 'belongs', 'belong');
  const absent = missing === 0 ? '' : `; ${rest} to cgroups that do not exist`;
  return `Nothing to write: ${kept} as planned${absent}.\n`;
}

function headLines({ node, policy }: MemoryQosPlan): readonly string[] {
  const factor = policy.memoryThrottlingFactor ?? 'none';
  const size = (bytes: bigint | undefined): string => (bytes === undefined ? 'not known' : humanBytes(bytes));
  const capacity = size(node.memoryCapacityBytes);
  const note = node.memoryAllocatableBytes === undefined ? '' : ' before thresholds';
  const allocatable = `${size(node.memoryAllocatableBytes)}${note}`;
  return [
    `memory capacity ${capacity}, allocatable ${allocatable}, page size ${size(BigInt(node.pageSizeBytes))}, cgroup driver ${node.cgroupDriver}`,
    `throttling factor ${factor}, reservation policy ${policy.memoryReservationPolicy}, ${protectionSettingText(policy)}`,
    ...releaseLines(policy),
    ...(node.lru === undefined || !protectsRequests(resolveScheme(policy))
      ? []
      : [`${node.lru} LRU: ${lruConsequence(node)}`]),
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
  const defaults =
    hidden === 0 ? '' : ` (${counted(BigInt(hidden), 'kernel default is', 'kernel defaults are')} not shown)`;
  if (effective === undefined && keep + missing === 0) {
    const others = hidden === 0 ? '' : `, and ${hidden} at the kernel's default (not shown)`;
    return `${counted(BigInt(write - hidden), 'value', 'values')} to set${others}; the current values are not known`;
  }
  const toWrite = `${counted(BigInt(write), 'value', 'values')} to write`;
  return `${toWrite}, ${keep} to keep${defaults}${missing === 0 ? '' : `, ${missing} missing: no such cgroup or file`}`;
}

/** Whether to hide an entry. Kernel defaults (0 and max) make up most of a plan, and are noise unless they replace another value. */
function isQuietDefault(entry: PlanEntry, plan: MemoryQosPlan): boolean {
  const { action, file, current, desired, needsRequest } = entry;
  if (needsRequest === true || desired !== (file === 'memory.high' ? 'max' : '0')) return false;
  // Only a plan that has read a cgroup tree has `effective`.
  const isOffline = plan.effective === undefined;
  return action === 'keep' ? current === desired : action === 'write' && current === null && isOffline;
}

/**
 * Groups the entries: kubepods and the QoS cgroups first, then the pods by namespace and name. Within a pod, its own cgroup comes
 * first, then its containers by name.
 */
function groupEntries(entries: readonly PlanEntry[], toRow: (entry: PlanEntry) => Row): readonly Group[] {
  return [...groupedBy(entries, groupKey)]
    .sort(([a], [b]) => compareBytewise(a, b))
    .map(([, own]) => ({
      title: groupTitle(own[0]),
      entries: own,
      rows: own.toSorted(compareWithin).map(toRow),
    }));
}

function groupKey({ namespace, pod, uid, cgroup }: PlanEntry): string {
  return pod === null ? `0\0${cgroup ?? ''}` : `1\0${namespace ?? ''}\0${pod}\0${uid ?? ''}`;
}

function groupTitle(entry: PlanEntry | undefined): string {
  if (entry === undefined) return '';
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

function rowOf(entry: PlanEntry, outlook: ThrottledCgroup | undefined): Row {
  const { pod, file, reason } = entry;
  const own = pod === null ? '' : '(pod)';
  return {
    name: visible(containerLabel(entry) ?? own),
    file: file.slice('memory.'.length),
    change: changeText(entry),
    used: outlook === undefined ? '' : usageCell(outlook),
    formula: outlook === undefined ? reason : `${reason}${agentHighNote(outlook)}`,
  };
}

function changeText({ action, file, current, desired, needsRequest }: PlanEntry): string {
  if (needsRequest === true) return current === null ? 'unknown' : limitValueText(file, current);
  const wanted = limitValueText(file, desired);
  switch (action) {
    case 'keep':
      if (current === null) return `unknown (not ${wanted})`;
      return current === desired
        ? wanted
        : `${limitValueText(file, current)} (not ${otherValueText(file, current, desired)})`;
    case 'missing':
      return `(missing) ${wanted}`;
    case 'write':
      return limitChangeText(file, current, desired);
  }
}

function widest(texts: readonly string[]): number {
  return texts.reduce((width, text) => Math.max(width, text.length), 0);
}
