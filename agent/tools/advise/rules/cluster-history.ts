// The history of all replicas, from the series that the agents export.
import { workloadKey } from '../../../decide/sizing/workload.ts';
import type { ContainerHistory, WorkloadContainer } from '../../../model/sizing.ts';
import type { PEAKS, Sighting, SizeName } from '../../../model/workload-series.ts';
import { groupedBy, increase } from '../../../text/grouped-by.ts';
import { type Row, workloadOf } from '../../shared/prometheus/queries.rules.ts';
import { acrossNodes } from './advice.ts';
import type { HistoryAnswers } from './history-queries.ts';

const HOUR_MS = 3_600_000;

export interface ClusterHistory {
  /** Of the workloads that have a pod now, and of CronJobs. */
  readonly histories: readonly ContainerHistory[];
  /** Containers that were left out, since the server lacks some of their series. */
  readonly incomplete: readonly WorkloadContainer[];
  /** Those that a workload was seen on in the week. */
  readonly nodes: number;
}

/** `isEveryNode`: each node of the cluster has an agent that is scraped. */
export function clusterHistory(
  answers: HistoryAnswers,
  passes: (one: WorkloadContainer) => boolean,
  isEveryNode: boolean | undefined,
): ClusterHistory {
  const { owners, causes, now, ...ofContainers } = answers;
  const groups = Object.entries(ofContainers).map(
    ([name, rows]) => [name, groupedBy(rows, (row) => workloadKey(containerOf(row)))] as const,
  );
  const pods = podsByWorkload(owners);
  const grown = new Set(causes.map((row) => workloadKey(containerOf(row))));
  const containers = [...ofContainers.starts, ...ofContainers.replicas].map(containerOf).filter(passes);
  const histories: ContainerHistory[] = [];
  const incomplete: WorkloadContainer[] = [];
  const nodes = new Set<string | undefined>();
  for (const [key, container] of new Map(containers.map((one) => [workloadKey(one), one]))) {
    const own = Object.fromEntries(groups.map(([name, rows]) => [name, rows.get(key) ?? []])) as OwnAnswers;
    const replicas = own.replicas.reduce((sum, { value }) => sum + value, 0);
    if (replicas === 0 && own.replicas.length > 0 && container.kind !== 'CronJob') continue;
    const history = historyOf(container, own, (now[0]?.value ?? 0) * 1000);
    if (history === undefined) {
      incomplete.push(container);
      continue;
    }
    const workload = workloadKey({ ...container, container: '' });
    histories.push({
      ...history,
      coverage: coverageOf(container, replicas, pods.get(workload), isEveryNode),
      wasTrialCause: grown.has(workload) || undefined,
    });
    for (const { labels } of own.held) nodes.add(labels['node']);
  }
  return { histories, incomplete, nodes: nodes.size };
}

type OwnAnswers = Omit<HistoryAnswers, 'owners' | 'causes' | 'now'>;

function containerOf(row: Row): WorkloadContainer {
  return { ...workloadOf(row), container: row.labels['workload_container'] ?? '' };
}

function bytesOf(row: Row | undefined): bigint | undefined {
  return row !== undefined && row.value >= 0 && Number.isFinite(row.value)
    ? BigInt(Math.ceil(row.value))
    : undefined;
}

/** undefined if a series is missing that every container has. */
function historyOf(
  container: WorkloadContainer,
  own: OwnAnswers,
  nowMs: number,
): ContainerHistory | undefined {
  const onNodes = own.starts.flatMap((start) => newestPodOn(container, start, own) ?? []);
  const [newest] = onNodes.length === own.starts.length ? acrossNodes(onNodes) : [];
  const rows = [...own.needed, ...own.most, ...own.kernel, ...own.occasional, ...own.unjudged];
  const peak = (of: keyof typeof PEAKS): bigint | undefined =>
    bytesOf(rows.find(({ labels }) => labels['of'] === of));
  const heldBytes = bytesOf(own.held.toSorted((a, b) => b.value - a.value)[0]);
  const neededBytes = peak('needed');
  if (newest === undefined || heldBytes === undefined || neededBytes === undefined) return undefined;
  if (newest.isGone === true && container.kind !== 'CronJob') return undefined;
  const count = (what: Sighting): number =>
    own.seen.find(({ labels }) => labels['what'] === what)?.value ?? 0;
  const saw = (what: Sighting): true | undefined => count(what) > 0 || undefined;
  return {
    ...newest,
    ...timesOf(newest, own, nowMs),
    heldBytes,
    neededBytes,
    mostBytes: saw('uncounted-memory') === undefined ? peak('most') : undefined,
    peakBytes: saw('no-kernel-peak') === undefined ? peak('kernel') : undefined,
    unjudgedCacheBytes: peak('unjudged-cache'),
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

/** What one agent says of the newest pod that it has or had; it has needed nothing yet. */
function newestPodOn(
  container: WorkloadContainer,
  start: Row,
  own: OwnAnswers,
): ContainerHistory | undefined {
  const { node, instance, guaranteed, critical, init, standalone, owner_group: ownerGroup } = start.labels;
  const size = (of: SizeName): Row | undefined =>
    own.sizes.find(
      ({ labels }) => labels['of'] === of && labels['node'] === node && labels['instance'] === instance,
    );
  const podStartMs = new Date(start.value * 1000).getTime();
  if (size('limit') === undefined || Number.isNaN(podStartMs)) return undefined;
  const limitBytes = bytesOf(size('limit'));
  const replicas = own.replicas.find(({ labels }) => labels['node'] === node)?.value ?? 0;
  // The replicas of a node are counted once.
  const isCounted = own.starts.findLast(({ labels }) => labels['node'] === node) === start;
  const listed = {
    startTime: new Date(podStartMs).toISOString(),
    limitBytes: bytesOf(size('highest-limit')) ?? limitBytes,
    roomBytes: bytesOf(size('room')),
    replicas: isCounted ? replicas : 0,
  };
  return {
    ...container,
    ...{ pod: '', podStartMs, requestBytes: bytesOf(size('request')), limitBytes, ownerGroup },
    isGuaranteed: guaranteed !== undefined,
    isCritical: critical !== undefined || undefined,
    isInit: init !== undefined || undefined,
    isOnlyReplica: standalone !== undefined || undefined,
    ...{ firstSeenMs: podStartMs, lastSeenMs: podStartMs, watchedMs: 0 },
    ...{ heldBytes: 0n, neededBytes: 0n, oomKills: 0 },
    ...(replicas > 0 ? { listed } : { isGone: true }),
  };
}

/** The hours in which any replica ran, so a workload that moves from node to node adds up. An agent knows the first hours better. */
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

/** By kube-state-metrics, which names only a pod's direct owner. */
function podsByWorkload(owners: readonly Row[]): ReadonlyMap<string, number> {
  const pods = new Map<string, number>();
  for (const { labels, value } of owners) {
    const { namespace = '', created_by_kind: kind = '', created_by_name: name = '' } = labels;
    const count = (asKind: string, workload: string): number =>
      increase(pods, workloadKey({ namespace, kind: asKind, workload, container: '' }), value);
    count(kind, name);
    if (kind === 'ReplicaSet') count('Deployment', name.replace(/-[^-]*$/, ''));
  }
  return pods;
}

/** The agents cannot know of a replica on a node that has none, so it takes another witness. */
function coverageOf(
  { kind }: WorkloadContainer,
  seen: number,
  existing: number | undefined,
  isEveryNode: boolean | undefined,
): ContainerHistory['coverage'] {
  if (kind === 'CronJob') return isEveryNode === true ? 'all' : 'unknown';
  if (existing === undefined) return 'unknown';
  return seen >= existing ? 'all' : 'partial';
}
