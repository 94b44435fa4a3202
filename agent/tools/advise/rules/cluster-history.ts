// Builds the memory history of all replicas from the Prometheus series that the agents export.

import { workloadKey } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory, WorkloadContainer } from '#agent/model/sizing.ts';
import type { PEAKS, SizeName, WorkloadObservation } from '#agent/model/workload-series.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { type NodeOf, oncePerNode } from '#agent/tools/shared/prometheus/nodes.rules.ts';
import { containerOf, type Row, targetOf } from '#agent/tools/shared/prometheus/queries.rules.ts';
import { HOUR_MS } from '#config/numbers/duration.ts';
import { mergeAcrossNodes } from './advice.ts';
import { coverageFinder, type Scrape } from './coverage.ts';
import type { CoverageAnswers } from './coverage-queries.ts';
import type { HistoryAnswers } from './history-queries.ts';

export interface ClusterHistory {
  /** Covers CronJobs, and the workloads that currently have a pod. */
  readonly histories: readonly ContainerHistory[];
  /** Containers that were left out because Prometheus lacks some of their series. */
  readonly incomplete: readonly WorkloadContainer[];
  /** The number of nodes on which these workloads ran in the last week. */
  readonly nodes: number;
}

export function clusterHistory(
  answers: HistoryAnswers & CoverageAnswers,
  passes: (one: WorkloadContainer) => boolean,
  scrape: Scrape,
): ClusterHistory {
  const { owners, ran, changes, evicted, ...ofContainers } = answers;
  for (const name of ['held', 'seen', 'replicas'] as const)
    ofContainers[name] = oncePerNode(answers[name], scrape.nodeOf);
  const groups = Object.entries(ofContainers).map(
    ([name, rows]) => [name, groupedBy(rows, (row) => workloadKey(containerOf(row)))] as const,
  );
  const coverageOf = coverageFinder({ ...ofContainers, owners, ran, changes }, scrape);
  const grown = new Set(
    evicted.filter(({ labels }) => labels['reason'] === 'growth').map((row) => workloadKey(containerOf(row))),
  );
  const containers = [...ofContainers.starts, ...ofContainers.replicas].map(containerOf).filter(passes);
  const histories: ContainerHistory[] = [];
  const incomplete: WorkloadContainer[] = [];
  const nodes = new Set<string | undefined>();
  for (const [key, container] of new Map(containers.map((one) => [workloadKey(one), one]))) {
    const own = Object.fromEntries(groups.map(([name, rows]) => [name, rows.get(key) ?? []])) as OwnAnswers;
    const replicas = own.replicas.reduce((sum, { value }) => sum + value, 0);
    if (replicas === 0 && own.replicas.length > 0 && container.kind !== 'CronJob') continue;
    const history = historyOf(container, own, scrape);
    if (history === undefined) {
      incomplete.push(container);
      continue;
    }
    const workload = workloadKey({ ...container, container: '' });
    histories.push({
      ...history,
      ...coverageOf(history),
      wasTrialCause: grown.has(workload) || undefined,
    });
    for (const { labels } of own.held) nodes.add(labels['node']);
  }
  return { histories, incomplete, nodes: nodes.size };
}

type OwnAnswers = Omit<HistoryAnswers, 'evicted'>;

function bytesOf(row: Row | undefined): bigint | undefined {
  return row !== undefined && row.value >= 0 && Number.isFinite(row.value)
    ? BigInt(Math.ceil(row.value))
    : undefined;
}

/** Returns undefined if Prometheus lacks one of the series that agents export for every container. */
function historyOf(
  container: WorkloadContainer,
  own: OwnAnswers,
  { nodeOf, nowSeconds }: Scrape,
): ContainerHistory | undefined {
  const onNodes = own.starts.flatMap((start) => newestPodOn(container, start, own, nodeOf) ?? []);
  const [newest] = onNodes.length === own.starts.length ? mergeAcrossNodes(onNodes) : [];
  const rows = [...own.needed, ...own.most, ...own.kernel, ...own.occasional, ...own.unjudged];
  const peak = (of: keyof typeof PEAKS): bigint | undefined =>
    bytesOf(rows.find(({ labels }) => labels['of'] === of));
  const heldBytes = bytesOf(own.held.toSorted((a, b) => b.value - a.value)[0]);
  const neededBytes = peak('needed');
  if (newest === undefined || heldBytes === undefined || neededBytes === undefined) return undefined;
  if (newest.isGone === true && container.kind !== 'CronJob') return undefined;
  const count = (what: WorkloadObservation): number =>
    own.seen.reduce((sum, { labels, value }) => sum + (labels['what'] === what ? value : 0), 0);
  const saw = (what: WorkloadObservation): true | undefined => count(what) > 0 || undefined;
  return {
    ...newest,
    ...timesOf(newest, own, Math.round(nowSeconds * 1000)),
    heldBytes,
    neededBytes,
    mostBytes: saw('uncounted-memory') === undefined ? peak('most') : undefined,
    peakBytes: saw('no-kernel-peak') === undefined ? peak('kernel') : undefined,
    unjudgedCacheBytes: peak('unjudged-cache'),
    hugetlbBytes: peak('hugetlb'),
    settledBytes: peak('settled'),
    thrashedAtBytes: peak('thrashing'),
    oomLimitBytes: peak('oom-limit'),
    oomKills: count('oom-kill'),
    isOomLimitAssumed: saw('oom-kill-by-status'),
    hasOtherOomKill: saw('other-oom-kill'),
    hasStart: saw('start'),
    isGrowing: saw('growing'),
    wasCutShort: saw('cut-short'),
    nodes: own.held.length,
  };
}

/** The newest pod that one agent reports or has reported, as a history with its requests and limits but no usage. */
function newestPodOn(
  container: WorkloadContainer,
  start: Row,
  own: OwnAnswers,
  nodeOf: NodeOf,
): ContainerHistory | undefined {
  const { guaranteed, critical, init, standalone, owner_group: ownerGroup, template, helm } = start.labels;
  const [node, target] = [nodeOf(start), targetOf(start)];
  // A node can have had several agents, so sizes are taken from the same scrape target as `start`.
  const size = (of: SizeName): Row | undefined =>
    own.sizes.find((row) => row.labels['of'] === of && targetOf(row) === target);
  const podStartMs = new Date(start.value * 1000).getTime();
  if (size('limit') === undefined || Number.isNaN(podStartMs)) return undefined;
  const limitBytes = bytesOf(size('limit'));
  const replicas = own.replicas.find(({ labels }) => labels['node'] === node)?.value ?? 0;
  // If several agents reported for this node, only the last one counts its replicas.
  const isCounted = own.starts.findLast((row) => nodeOf(row) === node) === start;
  const listed = {
    startTime: new Date(podStartMs).toISOString(),
    limitBytes: bytesOf(size('highest-limit')) ?? limitBytes,
    replicas: isCounted ? replicas : 0,
  };
  return {
    ...container,
    pod: '',
    podStartMs,
    requestBytes: bytesOf(size('request')),
    limitBytes,
    ownerGroup,
    template,
    isFromHelm: helm !== undefined || undefined,
    isGuaranteed: guaranteed !== undefined,
    isCritical: critical !== undefined || undefined,
    isInit: init !== undefined || undefined,
    isOnlyReplica: standalone !== undefined || undefined,
    firstSeenMs: podStartMs,
    lastSeenMs: podStartMs,
    watchedMs: 0,
    heldBytes: 0n,
    neededBytes: 0n,
    oomKills: 0,
    roomBytes: bytesOf(size('room')),
    ...(replicas > 0 ? { listed } : { isGone: true }),
  };
}

/**
 * The watched time counts the hours in which any replica ran, so it keeps adding up when a workload moves between nodes. The time
 * that an agent reports is used instead if it is longer, as it is in the first hours.
 */
function timesOf(
  { lastSeenMs: lastRunMs }: ContainerHistory,
  { hours, watched, firstRuns }: OwnAnswers,
  nowMs: number,
): Pick<ContainerHistory, 'watchedMs' | 'firstSeenMs' | 'lastSeenMs' | 'hasRunAgain'> {
  const watchedMs = Math.round(
    Math.max(((hours[0]?.value ?? 0) - 1) * HOUR_MS, (watched[0]?.value ?? 0) * 1000),
  );
  if (firstRuns[0] === undefined) return { watchedMs, firstSeenMs: nowMs - watchedMs, lastSeenMs: nowMs };
  const firstSeenMs = Math.round(firstRuns[0].value * 1000);
  return { watchedMs, firstSeenMs, lastSeenMs: lastRunMs, hasRunAgain: firstSeenMs < lastRunMs || undefined };
}
