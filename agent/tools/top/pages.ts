import { podName } from '#agent/decide/pods/pod.ts';
import type { NodeOverview, OverviewPod } from '#agent/model/overview.ts';
import { containersOf } from '#agent/text/highlights.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { shellWord } from '#agent/text/shell-word.ts';
import { recentLines, tierLines } from './activity.ts';
import { bytesText, signedBytesText } from './amounts.ts';
import { containerTable } from './container-table.ts';
import { type Line, labelled, padded, rule, text } from './lines.ts';
import { memoryAndHiddenSignalsLine, signalLines } from './summary.ts';

/** A label and its text. The fact is not shown if the text is null. */
type Fact = readonly [string, string | null];

function factLines(facts: readonly Fact[], width: number): readonly Line[] {
  return facts.flatMap(([label, content]) =>
    content === null ? [] : labelled(padded(text(` ${label}`, 'bold'), 15), text(content), width),
  );
}

/** The pod page: all details of one pod, with nothing truncated. */
export function podPage(
  overview: NodeOverview,
  pod: OverviewPod | undefined,
  width: number,
): readonly Line[] {
  if (pod === undefined) return [[], text(' This pod is no longer on the node.')];
  const containers = containersOf([pod]);
  const identity: readonly Fact[] = [
    ['Name', podName(pod)],
    ['Class', `${pod.qosClass}, priority ${pod.priority}`],
    ['More', `nodeqos explain ${shellWord(podName(pod))}`],
  ];
  return [
    rule('Pod', width),
    ...factLines(identity, width),
    [],
    rule(`Eviction for ${overview.next.signal}`, width),
    ...factLines(evictionFacts(overview, pod), width),
    [],
    rule('Memory', width),
    ...factLines(memoryFacts(pod), width),
    ...(containers.length === 0
      ? []
      : [[], rule('Containers', width), ...containerTable(containers, ({ name }) => name, width)]),
  ];
}

function evictionFacts({ pods, next }: NodeOverview, { turn, exemption, why }: OverviewPod): readonly Fact[] {
  if (turn === null)
    return [
      ['Turn', `none: ${exemption ?? ''}`],
      ['Why', why],
    ];
  const place: Fact = ['Turn', `${turn} of ${pods.filter((pod) => pod.turn !== null).length}`];
  if (next.pod === null) return [place, ['Why', why], ['But', next.why]];
  if (turn === 1) return [place, ['Why', next.why], ['When', next.when], ['But', next.caveat]];
  return [place, ['Why', why], ['After', truncatedList(pods.slice(0, turn - 1).map(podName))]];
}

function memoryFacts(pod: OverviewPod): readonly Fact[] {
  const { workingSetBytes, changeBytesPerMinute: change, highHits, highHitsPerMinute: hitRate, cgroup } = pod;
  const growth =
    change === null ? '' : `, ${change === 0 ? 'steady' : `${signedBytesText(change)} a minute`}`;
  const lately = hitRate === null ? '' : `, now ${hitRate} a minute`;
  return [
    ['Usage', workingSetBytes === null ? 'not measured' : `${bytesText(workingSetBytes)}${growth}`],
    ['With cache', cgroup && bytesText(cgroup.currentBytes)],
    ['Request', bytesText(pod.requestBytes)],
    [
      'memory.min',
      cgroup && `${bytesText(cgroup.minBytes)}, effective ${bytesText(cgroup.effectiveMinBytes)}`,
    ],
    [
      'memory.low',
      cgroup && `${bytesText(cgroup.lowBytes)}, effective ${bytesText(cgroup.effectiveLowBytes)}`,
    ],
    ['memory.max', cgroup && bytesText(cgroup.maxBytes)],
    ['memory.high', highHits === null ? null : `hits of the pod and its containers: ${highHits}${lately}`],
  ];
}

/** The node page: the details that do not fit beside the pod list. */
export function nodePage(
  overview: NodeOverview,
  warnings: readonly string[],
  width: number,
): readonly Line[] {
  const warningLines = warnings.flatMap((warning) => labelled(text(' ! ', 'yellow'), text(warning), width));
  const { pod, why, when, caveat } = overview.next;
  return [
    ...(warnings.length === 0 ? [] : [rule('Warnings', width), ...warningLines, []]),
    rule('Signals', width),
    ...signalLines(overview.signals, width),
    memoryAndHiddenSignalsLine(overview, []),
    [],
    rule('Tiers', width),
    ...tierLines(overview.tiers, width),
    [],
    rule('Evicted next', width),
    ...factLines(
      [
        ['Pod', pod ?? 'none'],
        ['Why', why],
        ['When', when],
        ['But', caveat],
      ],
      width,
    ),
    [],
    rule('Last evictions and writes', width),
    ...recentLines(overview, Infinity, width),
  ];
}

const KEYS: readonly Fact[] = [
  ['Up, Down', 'select a pod, or scroll; also k, j, PgUp, PgDn, Home, End'],
  ['Enter', 'explain the selected pod'],
  ['s, S', 'sort by the next or the previous column'],
  ['/', 'filter by namespace, name or class'],
  ['n', 'the node: warnings, all signals, tiers, evictions and writes'],
  ['Esc', 'go back; in the list, undo filter, sorting and selection'],
  ['q, Ctrl-C', 'quit'],
];

const COLUMNS: readonly Fact[] = [
  [
    '#',
    'its rank: pods over their requests first; among them those marked "evict: first" or stuck, then by lowest priority, then by furthest over. Under protect, a pod that grows beyond its request goes first, after any that make room for it. "no": it is skipped, as for being critical or within its request',
  ],
  ['PRIO', 'its priority; "system" for the two critical classes'],
  ['USAGE', 'its working set, as evictions count it; the bar is solid beyond the request'],
  ['OVER', 'usage less request'],
  ['PER MIN', 'the change of usage over the last minute'],
  ['STALL', 'the share of the last minute spent waiting for memory; of a pod, its worst container'],
  ['THROTTLED', 'how often it was throttled at memory.high; yellow while that goes on'],
  ['WITH CACHE', 'usage and all page cache, which is what limits and protection count'],
  ['COVERED', 'how much of that its memory.min or memory.low covers'],
  ['WHY', 'why it ranks before the next pod, or why it is skipped'],
  ['REREADS', 'page cache read back after reclaim; CAUSE says what took it'],
  ['-', 'unknown'],
];

export function helpPage(width: number): readonly Line[] {
  return [
    rule('Keys', width),
    ...factLines(KEYS, width),
    [],
    rule('Columns', width),
    ...factLines(COLUMNS, width),
  ];
}
