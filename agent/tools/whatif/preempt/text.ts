import { podName } from '#agent/decide/pods/pod.ts';
import type { Screen } from '#agent/io.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { drawTable, paragraph } from '#agent/tools/shared/print.ts';
import { problemClause, problemSentences } from '../problem-text.ts';
import type { ChartPlan } from '../rules/chart/plan-chart.ts';
import {
  type CheaperPlacement,
  type GroupPreemptionPlan,
  type GroupShortfall,
  preemptsInVain,
} from '../rules/group/group-plan.ts';
import { problemsIn } from '../rules/notice.ts';
import { CHEAPEST_FIRST } from '../rules/preempt/candidate.ts';
import {
  isSuccess,
  type ListedPod,
  type PreemptionCandidate,
  type PreemptionOutcome,
  type PreemptionPlan,
  type QueuedPod,
} from '../rules/preempt/preemption-plan.ts';
import type { PreemptionParams } from './preempt.ts';

/**
 * The outcome, its placement problems and its reason, the victims, the reprieved pods, the placement of a group, and each node
 * with its cost or why it is infeasible.
 */
export function preemptionText(
  params: PreemptionParams,
  plan: PreemptionPlan | GroupPreemptionPlan | ChartPlan,
  screen: Screen,
): string {
  const line = (text: string): string => paragraph(text, screen);
  const list = (title: string, items: readonly string[]): string =>
    items.length === 0
      ? ''
      : `\n${title}\n${items.map((item) => paragraph(`  ${item}`, screen, 4)).join('')}`;
  const { victims, advice = [], queue = [], featureGates = [], assumptions = [] } = plan;
  const reprieved = reprievedOf(params, plan);
  return [
    line(headline(params, plan)),
    ...problemSentences(problemsIn(plan.warnings)).map(line),
    line(`Reason: ${plan.reason}.`),
    ...atRiskLines(plan).map(line),
    ...('placement' in plan ? otherResultLines(plan) : []).map(line),
    ...summaryLines(plan).map(line),
    list(
      'Other changes that would help:',
      advice.slice(1).map(({ change, result }) => `${change}: ${result}`),
    ),
    list('Workloads, in the order assumed:', 'workloads' in plan ? plan.workloads.map(workloadText) : []),
    ...('workloads' in plan ? plan.workloads : []).map((one) =>
      list(`What keeps ${one.kind} ${podName(one)} pending:`, obstacleLines(one)),
    ),
    list('Ahead in the queue:', firstOf(queue.map(queuedText))),
    podSection(`Victims, ${orderOf(params)} first:`, victims, BUDGET, screen),
    list(
      'Why these pods were chosen:',
      folded(victims.flatMap((pod) => (pod.why === undefined ? [] : [[podName(pod), pod.why]]))),
    ),
    podSection('Reprieved pods, in the order tried:', reprieved, WHY_REPRIEVED, screen),
    section('Placement of the members:', PLACES, placesOf(plan), screen),
    ...('placement' in plan ? groupLists(plan).map(([title, items]) => list(title, firstOf(items))) : []),
    list('Scores, best first:', firstOf(scoreLines(plan))),
    ...nodeSections(params, plan, screen),
    list(
      placesOf(plan).length > 0
        ? 'Nodes that the group does not use:'
        : 'Nodes where preemption does not help:',
      folded(plan.candidates.filter(({ feasible }) => !feasible).map(({ node, reason }) => [node, reason])),
    ),
    list(
      'Nodes where it does not fit now:',
      folded((plan.rejectedNodes ?? []).map(({ node, reason }) => [node, reason])),
    ),
    list('This assumes that:', [
      ...featureGates.map(({ name, why }) => `the feature gate ${name} is on (it is off by default): ${why}`),
      ...assumptions,
    ]),
  ].join('');
}

function headline(params: PreemptionParams, plan: PreemptionPlan): string {
  const sentence = `${preemptorText(params, plan)} ${verdictText(plan)}`;
  if (preemptsInVain(plan)) return `${sentence}, but stays pending.`;
  if (!isSuccess(plan.outcome)) return `${sentence}.`;
  const isOnePod = params.kind !== 'chart' && params.kind !== 'group' && (plan.replica?.of ?? 1) === 1;
  return `${sentence}${problemClause(isOnePod ? 'it' : 'a pod', problemsIn(plan.warnings))}.`;
}

function verdictText({
  outcome,
  atRisk,
  victims,
  nominatedNode,
  warnings,
  isResize,
}: PreemptionPlan): string {
  if (outcome === 'no-candidate' && isResize === true) return 'does not fit, even with preemption';
  if (atRisk?.preempts === true) return 'preempts, but its victims are known only in part';
  if (outcome === 'not-eligible' && warnings.some(({ kind }) => kind === 'blocker'))
    return 'is blocked, and preempts nothing';
  const [first] = victims;
  if (outcome !== 'planned' || first === undefined) return VERDICTS[outcome];
  const whom = victims.length === 1 ? podName(first) : `${victims.length} pods`;
  return nominatedNode === null ? `preempts ${whom}` : `preempts ${whom} to make room on ${nominatedNode}`;
}

/** The lists are never truncated, since the reader may be looking for one particular pod. */
function atRiskLines({ atRisk }: PreemptionPlan): readonly string[] {
  const { certain = [], possible = [] } = atRisk ?? {};
  return [
    ...(certain.length === 0 ? [] : [`Preempted in any case: ${certain.join(', ')}.`]),
    ...(possible.length === 0
      ? []
      : [`${certain.length === 0 ? 'At' : 'Also at'} risk: ${possible.join(', ')}.`]),
  ];
}

/** Names every pod that is a victim only after other choices, since the reader may be looking for one in particular. */
function otherResultLines({ otherResults = [], outcome, victims }: GroupPreemptionPlan): readonly string[] {
  if (otherResults.length === 0) return [];
  const shown = new Set(victims.map(podName));
  const atRisk = new Set(otherResults.flatMap((one) => one.victims).filter((name) => !shown.has(name)));
  const outcomes = new Set(
    otherResults.map((one) => one.outcome).filter((one) => one !== outcome && one !== 'planned'),
  );
  const effects = [
    ...(atRisk.size > 0 ? [`may preempt ${[...atRisk].sort().join(', ')}`] : []),
    ...[...outcomes].map((one) => (isSuccess(one) ? 'may need no preemption' : 'may stay pending')),
  ];
  const effect = effects.length === 0 ? 'preempts only some of these victims' : effects.join(', or ');
  return [
    `The scheduler chooses at random between equally good nodes. After another choice, the group ${effect}.`,
  ];
}

function obstacleLines({
  rejectedNodes = [],
  advice = [],
}: ChartPlan['workloads'][number]): readonly string[] {
  return [
    ...firstOf(folded(rejectedNodes.map(({ node, reason }) => [node, reason]))),
    ...advice.slice(0, 1).map(({ change, result }) => `What would help most: ${change}; ${result}`),
  ];
}

function summaryLines({
  outcome,
  roomFreeAfterSeconds = 0,
  advice,
  notModelled,
  victims,
  workloadVictims = [],
}: PreemptionPlan): readonly string[] {
  const lines: string[] = [];
  if (workloadVictims.length > victims.length)
    lines.push(`In all, its new pods preempt ${firstOf(workloadVictims).join(', ')}.`);
  if (roomFreeAfterSeconds > 0)
    lines.push(
      `The resources are freed within ${roomFreeAfterSeconds} s, the longest grace period of the pods that it waits for.`,
    );
  const best = advice?.[0];
  if (best !== undefined) lines.push(`What would help most: ${best.change}; ${best.result}.`);
  else if (advice !== undefined && outcome === 'no-candidate') {
    lines.push(
      'No single change to its requests, tolerations, priority or constraints would help. It needs several changes, or a change to the cluster.',
    );
  }
  if (notModelled.length > 0)
    lines.push(`Not simulated, but may affect the result: ${notModelled.join(', ')}`);
  return lines;
}

const MAX_LINES = 20;

function firstOf(lines: readonly string[]): readonly string[] {
  return lines.length <= MAX_LINES ? lines : [...lines.slice(0, MAX_LINES), moreText(lines.length)];
}

function moreText(count: number): string {
  return `and ${count - MAX_LINES} more; -o json lists all`;
}

/** One line for each name; in a long list, names with the same text share a line. */
function folded(items: readonly (readonly [name: string, text: string])[]): readonly string[] {
  if (items.length <= MAX_LINES) return items.map(([name, text]) => `${name}: ${text}`);
  return [...groupedBy(items, ([, text]) => text)].map(
    ([text, same]) => `${truncatedList(same.map(([name]) => name))}: ${text}`,
  );
}

function workloadText(workload: ChartPlan['workloads'][number]): string {
  return `${workload.kind} ${podName(workload)} ${VERDICTS[workload.outcome]}: ${workload.reason}`;
}

function queuedText(pod: QueuedPod): string {
  const { outcome, node, victims, priority } = pod;
  const who = `${podName(pod)} (priority ${priority})`;
  if (node === null) return `${who} is unschedulable`;
  if (outcome === 'not-eligible') return `${who} waits for its nominated node ${node}`;
  const preempting = victims.length === 0 ? '' : `, preempting ${truncatedList(victims)}`;
  return `${who} ${outcome === 'not-known' ? 'may take' : 'takes'} ${node}${preempting}`;
}

/** Shows only the plugins that tell the nodes apart. */
function scoreLines({ scores = [] }: PreemptionPlan): readonly string[] {
  const [best] = scores;
  if (best === undefined || scores.length === 1) return [];
  const names = Object.keys(best.plugins).filter((name) =>
    scores.some(({ plugins }) => plugins[name] !== best.plugins[name]),
  );
  return scores.map(({ node, total, plugins }) => {
    const parts = names.map((name) => `${name} ${plugins[name] ?? 0}`).join(', ');
    return `${node}: ${total}${parts === '' ? '' : ` (${parts})`}`;
  });
}

/** The table of candidate nodes. If a single pod has many candidates, only the cheapest are shown. */
function nodeSections(
  { kind }: PreemptionParams,
  { candidates }: PreemptionPlan,
  screen: Screen,
): readonly string[] {
  const nodes = candidates.filter(({ feasible }) => feasible);
  if (kind === 'group') return [section('Nodes that the group uses:', NODES, nodes.map(nodeRow), screen)];
  if (nodes.length <= MAX_LINES) return [section('Candidate nodes:', NODES, nodes.map(nodeRow), screen)];
  const cheapest = nodes.sort(CHEAPEST_FIRST).slice(0, MAX_LINES);
  return [
    section('Candidate nodes, best first:', NODES, cheapest.map(nodeRow), screen),
    `${moreText(nodes.length)}\n`,
  ];
}

const VERDICTS: Readonly<Record<PreemptionOutcome, string>> = {
  'not-needed': 'needs no preemption',
  planned: 'preempts',
  'no-candidate': 'cannot be scheduled, even with preemption',
  'not-eligible': 'may not preempt',
  'not-known': 'has an unknown outcome',
};

interface Columns {
  readonly head: readonly string[];
  /** The numeric columns, which are right-aligned. */
  readonly right: readonly number[];
}

const PLACES: Columns = { head: ['POD', 'NODE'], right: [] };
const NODES: Columns = {
  head: ['NODE', 'VICTIMS', 'PDB VIOLATIONS', 'HIGHEST PRIORITY', 'SUM', 'RUNNING SINCE'],
  right: [1, 2, 3, 4],
};

function section(
  title: string,
  { head, right }: Columns,
  rows: readonly (readonly string[])[],
  screen: Screen,
): string {
  return rows.length === 0
    ? ''
    : `\n${title}\n${drawTable(head, rows, { right, fit: { column: 0, screen } })}`;
}

function preemptorText(params: PreemptionParams, { replica, isResize }: PreemptionPlan): string {
  switch (params.kind) {
    case 'pod':
      if (isResize === true) return `The resize of pod ${podName(params.pod)}`;
      return replica === undefined || replica.of === 1
        ? `Pod ${podName(params.pod)}`
        : `New replica ${replica.number} of ${replica.of} of ${podName(params.pod)}`;
    case 'chart':
      return 'The file';
    case 'group':
      return `Group ${podName(params.group)}`;
    case 'kubelet':
      return `Pod ${podName(params.pod)} on node ${params.node}`;
  }
}

/** The kubelet orders by priority alone; groups and start times matter only to the scheduler. */
function orderOf({ kind }: PreemptionParams): string {
  return kind === 'kubelet' ? 'highest priority' : 'most important';
}

/** The reprieved pods on the nominated node, or on all nodes of a group's plan. */
function reprievedOf(
  params: PreemptionParams,
  { candidates, nominatedNode }: PreemptionPlan,
): readonly ListedPod[] {
  return candidates
    .filter(({ node }) => params.kind === 'group' || node === nominatedNode)
    .flatMap(({ spared }) => spared);
}

type PodColumn = readonly [head: string, cell: (pod: ListedPod) => string];

const BUDGET: PodColumn = ['BUDGET', ({ violatesPdb }) => (violatesPdb ? 'violated' : '-')];
const WHY_REPRIEVED: PodColumn = [
  'WHY',
  ({ why, violatesPdb }) =>
    why ?? `the preemptor still fits${violatesPdb ? '; it was tried first because of its PDB' : ''}`,
];
/** The columns that explain the ranking. Each is shown only if some pod has a value for it. */
const RANKING: readonly PodColumn[] = [
  [
    'GROUP',
    ({ group, disruptedAsWhole, size = 1 }) =>
      `${group ?? '-'}${disruptedAsWhole === true ? ` (all ${size})` : ''}`,
  ],
  ['STARTED', ({ startTime }) => startTime ?? '-'],
];

function podSection(title: string, pods: readonly ListedPod[], last: PodColumn, screen: Screen): string {
  const columns = [...RANKING.filter(([, cell]) => pods.some((pod) => cell(pod) !== '-')), last];
  const head = ['POD', 'NODE', 'PRIORITY', ...columns.map(([name]) => name)];
  const rows = pods.map((pod) => [
    podName(pod),
    pod.node,
    String(pod.priority),
    ...columns.map(([, cell]) => cell(pod)),
  ]);
  return section(title, { head, right: [2] }, rows, screen);
}

function placesOf(plan: PreemptionPlan | GroupPreemptionPlan): readonly (readonly string[])[] {
  return 'placement' in plan ? plan.placement.map((place) => [podName(place), place.node]) : [];
}

function nodeRow(candidate: PreemptionCandidate): readonly string[] {
  return [
    candidate.node,
    String(candidate.victimCount),
    String(candidate.pdbViolations),
    String(candidate.highestVictimPriority ?? '-'),
    String(candidate.prioritySum),
    candidate.latestStartTime ?? '-',
  ];
}

/** With more members, the suggested `--placement` option is too long to be useful on a terminal. */
const MAX_MEMBERS_TO_PRINT = 20;

/** The titled lists that only the plan of a group has. */
function groupLists({
  cheaperPlacement,
  shortfalls = [],
}: GroupPreemptionPlan): readonly (readonly [title: string, items: readonly string[]])[] {
  return [
    [
      'A cheaper placement exists, but the scheduler does not search for one:',
      cheaperPlacement === undefined ? [] : cheaperLines(cheaperPlacement),
    ],
    ['Groups that do not reach their minimum size:', shortfalls.map(shortfallText)],
  ];
}

function cheaperLines({ placement, victims }: CheaperPlacement): readonly string[] {
  const names = victims.map((pod) => `${podName(pod)} (priority ${pod.priority})`);
  return [
    placement.length > MAX_MEMBERS_TO_PRINT
      ? '-o json lists it as cheaperPlacement'
      : `--placement ${placement.map(({ name, node }) => `${name}=${node}`).join(',')}`,
    `it preempts ${names.length === 0 ? 'no pod' : truncatedList(names)}`,
  ];
}

function shortfallText(group: GroupShortfall): string {
  const { kind, scheduled, minimum, topologyKey } = group;
  const members = kind === 'PodGroup' ? 'pods' : 'child groups';
  const where = topologyKey === null ? '' : ` within one ${topologyKey}`;
  return `${kind} ${podName(group)}: ${scheduled} of the ${minimum} required ${members} would run${where}`;
}
