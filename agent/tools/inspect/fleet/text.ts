import {
  isStalling,
  isThrottledAtOnce,
  outlookLookup,
  type ThrottlingOutlook,
  worstOutcomeFirst,
} from '#agent/decide/memory-qos/outlook.ts';
import { amountText } from '#agent/decide/signals/usage.ts';
import type { Screen } from '#agent/io.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { humanBytes } from '#agent/text/human.ts';
import { limitValueText } from '#agent/text/limit-change.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { assumptionLines, verdictSentence } from '#agent/text/verdict.ts';
import { visible } from '#agent/text/visible.ts';
import { throttlingVerdictLines, usageCell } from '#agent/tools/limits/outlook-text.rules.ts';
import { drawTable, paragraph } from '#agent/tools/shared/print.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { FleetNode, ReadNode } from './fleet.rules.ts';
import { protectionCells, protectionNotes } from './protection-text.rules.ts';

const HEAD = [
  'NODE',
  'MODE',
  'PROTECTION',
  'PRESSURE',
  'CLOSEST SIGNAL',
  'HEADROOM',
  'PODS',
  'WRITES',
  'POD MIN',
  'POD LOW',
  'HIGH',
  'AT ONCE',
  'LRU',
  'EVICTED FIRST',
];
const LRU_CELLS = { classic: 'classic', 'multi-generational': 'MGLRU' } as const;
const WRITES_HEAD = ['NODE', 'OF', 'FILE', 'NOW', 'WANTED', 'MEMORY.CURRENT'];
/** The most containers of each kind that the throttling verdict lists. */
const VERDICT_LINES = 10;

interface FleetView {
  readonly showsWrites: boolean;
  readonly screen: Screen;
  /** Wall clock, milliseconds. */
  readonly nowMs: number;
}

/** The table of all nodes, the errors of unreadable ones, each write if requested, and what memory.high would throttle. */
export function fleetText(all: readonly FleetNode[], { showsWrites, screen, nowMs }: FleetView): string {
  const nodes = distinctlyNamed(all);
  const read = nodes.flatMap((node) => ('error' in node ? [] : [node]));
  const rows = nodes.map((node) =>
    'error' in node ? [node.name, 'not read', ...HEAD.slice(2).map(() => '-')] : row(node, nowMs),
  );
  const writes = showsWrites ? read.flatMap(writeRows) : [];
  const failures = nodes.flatMap((node) =>
    'error' in node ? [`${node.name}${node.capture === null ? '' : ' was not read'}: ${node.error}`] : [],
  );
  const paragraphs = (notes: readonly string[]): string =>
    notes.map((note) => paragraph(note, screen)).join('');
  return [
    drawTable(HEAD, rows, { right: [5, 6, 7, 8, 9, 10, 11], fit: { column: 5, screen } }),
    paragraphs(protectionNotes(read)),
    paragraphs(evictionNotes(read)),
    read.map(kubeletNote).join(''),
    read.length === 0 ? '' : legend(read),
    paragraphs(lruNotes(read)),
    writes.length === 0
      ? ''
      : drawTable(WRITES_HEAD, writes, { right: [3, 4, 5], fit: { column: 1, screen } }),
    ...[failures, throttlingVerdict(read)].map((lines) => lines.map((line) => `${visible(line)}\n`).join('')),
  ]
    .filter((part) => part !== '')
    .join('\n');
}

/** Notes for the verdicts that do not fit a table cell, grouping nodes with the same verdict, followed by the assumptions. */
function evictionNotes(nodes: readonly ReadNode[]): readonly string[] {
  const needingNote = nodes.filter(
    ({ verdict, closest }) =>
      verdict.pod === null || verdict.deferred === true || verdict.signal !== closest?.signal,
  );
  return [
    ...[...groupedBy(needingNote, ({ verdict }) => verdictSentence(verdict))].map(
      ([sentence, alike]) => `${truncatedList(alike.map(({ name }) => name))}: ${sentence}`,
    ),
    ...assumptionLines([...new Set(nodes.flatMap(({ assumes }) => assumes))]),
  ];
}

function throttlingVerdict(nodes: readonly ReadNode[]): readonly string[] {
  const cgroups = nodes
    .flatMap(({ name, memoryQos: { throttling } }) =>
      throttling.cgroups.map((one) => ({ ...one, node: name, hasRelief: throttling.relief })),
    )
    .sort(worstOutcomeFirst);
  // Say that stalled containers will be relieved only if relief is enabled on every node that has one.
  const relief = nodes.every(
    ({ memoryQos: { throttling } }) => throttling.relief || !throttling.cgroups.some(isStalling),
  );
  return throttlingVerdictLines({ cgroups, relief }, VERDICT_LINES);
}

/** Several captures of one node are told apart by their paths. */
function distinctlyNamed(nodes: readonly FleetNode[]): readonly FleetNode[] {
  const byName = groupedBy(nodes, ({ name }) => name);
  return nodes.map((node) =>
    byName.get(node.name)?.length === 1 ? node : { ...node, name: node.capture ?? node.name },
  );
}

function kubeletNote({ name, metForKubelet }: ReadNode): string {
  if (metForKubelet === null) return '';
  const { signal, type, available, threshold } = metForKubelet;
  return `${visible(name)}: ${signal} is ${amountText(signal, available)} as the kubelet counts, below the ${type} threshold of ${amountText(signal, threshold)}.
  nodeqos decides by honest availability, but a kubelet with that threshold would evict.
`;
}

function row(node: ReadNode, nowMs: number): readonly string[] {
  const { name, agent, conditions, isNear, closest, metForKubelet, pods, lru, memoryQos, verdict } = node;
  const calm = isNear ? 'NEAR' : 'none';
  const withoutConditions = metForKubelet === null ? calm : `low for kubelet (${metForKubelet.type})`;
  const pressure =
    closest === null
      ? ['unknown', '-', '-']
      : [
          conditions.length === 0 ? withoutConditions : `${conditions.join(',')} (${closest.type})`,
          closest.signal,
          `${amountText(closest.signal, closest.available - closest.threshold)} (${(closest.headroom * 100).toFixed(1)}%)`,
        ];
  return [
    name,
    ...protectionCells(agent, nowMs),
    ...pressure,
    String(pods),
    String(memoryQos.writes.length),
    bytesText(memoryQos.minBytes),
    bytesText(memoryQos.lowBytes),
    String(memoryQos.throttled),
    atOnceCell(memoryQos.throttling),
    lru === null ? '?' : LRU_CELLS[lru],
    verdict.pod ?? `none (${verdict.reason ?? '-'})`,
  ];
}

function atOnceCell({ cgroups }: ThrottlingOutlook): string {
  const count = cgroups.filter(isThrottledAtOnce).length;
  return cgroups.some(({ outcome }) => outcome === 'unknown') ? `${count}?` : String(count);
}

function bytesText(bytes: bigint): string {
  return bytes === 0n ? '0' : humanBytes(bytes);
}

function legend(nodes: readonly ReadNode[]): string {
  const policies = nodes.map(
    ({ memoryQos: { policy } }) =>
      `${policy.memoryReservationPolicy}, throttling factor ${policy.memoryThrottlingFactor ?? 'none'}`,
  );
  return `With Memory QoS on (${[...new Set(policies)].join('; ')}):
  WRITES   cgroup files that would change; --writes lists them
  POD MIN  sum of the pods' own memory.min; kubepods can get one even where this is 0
  POD LOW  sum of the pods' own memory.low
  HIGH     containers and pods that would have a memory.high
  AT ONCE  those that it would throttle at their present usage; ? if some usage is not known
`;
}

function lruNotes(nodes: readonly ReadNode[]): readonly string[] {
  const notes = [
    [
      'multi-generational',
      'LRU MGLRU: after Linux 6.1, memory.low holds on a full node only while the agent keeps memory free.',
    ],
    [
      null,
      'LRU ?: not known. The API does not show it, so use a new capture, or the metric nodeqos_node_lru_info of an agent in dry-run.',
    ],
  ] as const;
  return notes.filter(([about]) => nodes.some(({ lru }) => lru === about)).map(([, note]) => note);
}

function writeRows({ name, memoryQos }: ReadNode): readonly (readonly string[])[] {
  const judgementOf = outlookLookup(memoryQos.throttling);
  return memoryQos.writes.map((entry) => {
    const judged = judgementOf(entry);
    return [name, ...writeCells(entry), judged === undefined ? '' : usageCell(judged)];
  });
}

function writeCells({
  namespace,
  pod,
  container,
  cgroup,
  file,
  current,
  desired,
}: PlanEntry): readonly string[] {
  const owner = pod === null ? cgroup : [namespace, pod, container].filter((part) => part !== null).join('/');
  return [
    owner ?? '-',
    file,
    current === null ? '-' : limitValueText(file, current),
    limitValueText(file, desired),
  ];
}

/** One line for each kind of warning, however many nodes and pods have it. */
export function fleetWarnings(nodes: readonly FleetNode[]): readonly string[] {
  const all = distinctlyNamed(nodes).flatMap((node) =>
    'error' in node ? [] : node.warnings.map((one) => ({ ...one, node: node.name })),
  );
  return [...groupedBy(all, ({ code }) => code).values()].map((alike) => {
    const message = alike[0]?.message ?? '';
    const same = alike.filter((one) => one.message === message).map(({ node }) => node);
    const more =
      alike.length === same.length ? '' : ` (and ${alike.length - same.length} more; -o json has them all)`;
    return `${truncatedList(same)}: ${message}${more}`;
  });
}
