import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS } from '#agent/cli/options.ts';
import type { RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { reportWarnings, type Screen } from '#agent/io.ts';
import type { VerdictEntry } from '#agent/model/verdict.ts';
import { humanBytes } from '#agent/text/human.ts';
import {
  assumptionLines,
  imageLines,
  occasionText,
  storageLimitLines,
  verdictSentence,
} from '#agent/text/verdict.ts';
import { CLUSTER_OPTIONS, nodeParams, OUTPUT_OPTIONS, STATS_OPTIONS } from '#agent/tools/shared/options.ts';
import { drawTable, paragraph, printDocument } from '#agent/tools/shared/print.ts';
import { API_VERSION } from '#config/api-version.ts';
import { SIGNALS, type Signal } from '#config/signal.ts';
import { type Ranking, rankNodePods } from './rank.ts';

export const rankCommand = defineCommand({
  signature: 'rank',
  summary: 'Rank pods in eviction order for a signal, with reasons',
  subjects: ['own-eviction', 'kubelet-eviction'],
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...STATS_OPTIONS,
    ...OUTPUT_OPTIONS,
    signal: {
      choices: SIGNALS,
      default: 'memory.available',
      requiresArg: true,
      describe: 'Eviction signal to rank for',
    },
    compat: {
      choices: ['nodeqos', 'kubelet'],
      default: 'nodeqos',
      requiresArg: true,
      describe: 'Rank as nodeqos does, or as the kubelet does with its known bugs',
    },
    groups: {
      choices: ['ignore', 'count'],
      requiresArg: true,
      describe: 'Whether members of a pod group are ranked by its priority [default: eviction.groups]',
    },
  },
  run: async (args, io) => {
    if (args.groups === 'count' && args.compat === 'kubelet') {
      throw new Failure(
        EXIT.usage,
        '--groups count cannot be combined with --compat kubelet, which does not support pod groups',
      );
    }
    const { signal, compat, groups } = args;
    const ranking = await rankNodePods({ ...nodeParams(args), signal, compat, groups }, io);
    const { order, verdicts, overStorageLimit, warnings } = ranking;
    reportWarnings(io, warnings);
    const document = {
      apiVersion: API_VERSION,
      kind: 'EvictionRanking',
      signal,
      order,
      ...verdicts,
      overStorageLimit,
      warnings,
    };
    printDocument(
      io,
      args.output,
      document,
      () =>
        `${rankingTable(signal, ranking, io)}${footnotes(ranking)
          .map((text) => paragraph(text, io))
          .join('')}`,
    );
    return EXIT.ok;
  },
});

const HEAD = ['EVICT', 'POD', 'CLASS', 'PRIORITY'];
const RIGHT = [0, 3, 4, 5, 6];
/** PIDs cannot be requested, so the request columns would be empty. */
const RIGHT_WITHOUT_REQUESTS = [0, 3, 4];
const POD_COLUMN = 1;
const NON_CACHE =
  'NON-CACHE is the working set less what the kernel can reclaim (eviction.availability: honest).\n';
/** Not shown with --compat kubelet, since the kubelet knows all its pods. */
const INCOMPLETE =
  'The pod list is incomplete: a running pod that is missing from it may be evicted first.\n';

/** Renders each pod's figures, then the first victim and the pods skipped before it, with reasons. */
function rankingTable(signal: Signal, ranking: Ranking, screen: Screen): string {
  const { order, verdicts, warnings } = ranking;
  const isIncomplete = warnings.some(({ code }) => code === 'pods-not-listed');
  const caveat = isIncomplete && verdicts === undefined ? INCOMPLETE : '';
  if (order.length === 0)
    return verdicts === undefined ? 'There is no pod to evict.\n' : outcome(signal, ranking, screen);
  const resource = starvedResource(signal);
  const hasRequests = resource !== 'pids';
  const amount = resource === 'memory' || resource === 'disk' ? humanBytes : String;
  const shown = (value: bigint | null): string => (value === null ? '-' : value === 0n ? '0' : amount(value));
  const isUnknown = order.every(({ usage }) => usage === null);
  const hasSkipped = !isUnknown && order.some(({ evictable }) => !evictable);
  let position = 0;
  const rows = order.map((pod, index) => {
    if (pod.evictable) position += 1;
    const turn = `${isPromoted(pod) ? '*' : ''}${position}.`;
    return [
      isUnknown && !pod.critical ? '?' : pod.evictable ? turn : 'no',
      `${pod.namespace}/${pod.name}`,
      pod.qosClass,
      String(pod.priority),
      shown(pod.usage),
      ...(hasRequests ? [shown(pod.request), shown(pod.overRequest)] : []),
      ...(hasSkipped
        ? [pod.reason === 'within-request' ? 'within its request' : (ranking.skipLabels[index] ?? '')]
        : []),
    ];
  });
  const head = hasRequests
    ? [...HEAD, ranking.isWithoutCache ? 'NON-CACHE' : 'USAGE', 'REQUEST', 'OVER']
    : [...HEAD, 'PIDS'];
  const table = drawTable(hasSkipped ? [...head, 'WHY NOT'] : head, rows, {
    right: hasRequests ? RIGHT : RIGHT_WITHOUT_REQUESTS,
    fit: { column: POD_COLUMN, screen },
  });
  if (isUnknown) {
    const answer =
      verdicts === undefined
        ? ''
        : paragraph(verdictSentence(shownVerdict(verdicts), ranking.isHypothetical), screen);
    return `${table}\n${notMeasured(signal, order)}${answer}`;
  }
  return `${table}\n${caveat}${ranking.isWithoutCache ? NON_CACHE : ''}${legend(order, hasRequests)}\n${outcome(signal, ranking, screen)}`;
}

function isPromoted({ evictable, firstBecause }: RankedPod): boolean {
  return evictable && firstBecause !== undefined;
}

function legend(order: readonly RankedPod[], hasRequests: boolean): string {
  if (!hasRequests) return 'Order: low PRIORITY first, then many PIDS. CLASS does not count.';
  return order.some(isPromoted)
    ? 'Order: pods over their request first (those with * ahead), then low PRIORITY, then high OVER.\nCLASS does not count. * marks a pod that has evict: first, from an annotation or a rule.'
    : 'Order: pods over their request first, then low PRIORITY, then high OVER. CLASS does not count.';
}

function notMeasured(signal: Signal, order: readonly RankedPod[]): string {
  return [
    `No pod's usage was measured for ${signal}, so the eviction order is not known.`,
    "The kubelet's statistics come with --from-cluster NODE, or --stats summary:FILE from:",
    '  kubectl get --raw /api/v1/nodes/NODE/proxy/stats/summary',
    ...(order.every(({ uid }) => uid === null)
      ? [
          'They are matched by UID, which manifests lack. To rank manifests, build a node with nodeqos fake-tree.',
        ]
      : []),
    '',
  ].join('\n');
}

function outcome(signal: Signal, ranking: Ranking, screen: Screen): string {
  const { order, verdicts, noThreshold, isHypothetical } = ranking;
  const verdict = verdicts && shownVerdict(verdicts);
  const occasion = occasionText(verdict ?? { signal, threshold: null, state: 'ahead', noThreshold });
  const at = order.findIndex((pod) => pod.evictable);
  const skipped = (at < 0 ? order : order.slice(0, at)).map((pod) => podLine(pod, screen)).join('');
  const first = order[at];
  if (verdict?.pod === null)
    return `${paragraph(verdictSentence(verdict, isHypothetical), screen)}${first === undefined ? skipped : ''}`;
  if (first === undefined) return `${paragraph(`${occasion}, no pod can be evicted:`, screen)}${skipped}`;
  const before = skipped === '' ? '' : `Skipped before it:\n${skipped}`;
  if (verdict === undefined) return `${paragraph(`${occasion}:`, screen)}${podLine(first, screen)}${before}`;
  return `${paragraph(verdictSentence(verdict, isHypothetical), screen)}${cacheNote(first, screen)}${before}`;
}

/** The verdict for the requested signal, unless another signal of the same resource is already short and gives the same answer. */
function shownVerdict({ verdict, next }: NonNullable<Ranking['verdicts']>): VerdictEntry {
  const isSameResource = starvedResource(next.signal) === starvedResource(verdict.signal);
  const isSameAnswer = isSameResource && next.pod === verdict.pod && next.why === verdict.why;
  return isSameAnswer && verdict.state !== 'due' && next.state !== 'ahead' ? next : verdict;
}

/** Points out active page cache in a pod's usage, since such a pod only looks like a memory hog. */
function cacheNote({ pageCacheBytes }: RankedPod, screen: Screen): string {
  if (pageCacheBytes === undefined) return '';
  const note =
    'of its usage is active page cache, which the kernel can reclaim unless memory.min protects it.';
  return paragraph(`${humanBytes(pageCacheBytes)} ${note}`, screen);
}

/** Notes on storage limits and other signals that would be handled first, on images, and on what the answer assumes. */
function footnotes(ranking: Ranking): readonly string[] {
  const { verdicts } = ranking;
  const overLimit = storageLimitLines(ranking.overStorageLimit, ranking.isHypothetical);
  if (verdicts === undefined) return [...overLimit, ...imageLines([ranking])];
  const { next, assumes } = verdicts;
  const verdict = shownVerdict(verdicts);
  const isSame = next.state === verdict.state && next.pod === verdict.pod && next.reason === verdict.reason;
  const other = next.state === 'ahead' || isSame ? [] : [next];
  return [
    ...overLimit,
    ...other.map((one) => verdictSentence(one, ranking.isHypothetical)),
    ...imageLines([verdict, ...other]),
    ...assumptionLines(assumes),
  ];
}

function podLine(pod: RankedPod, screen: Screen): string {
  return paragraph(`  ${podName(pod)}: ${pod.why}`, screen, 4);
}
