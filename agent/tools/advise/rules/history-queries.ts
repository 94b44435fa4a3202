// What `advise` asks Prometheus. The number of queries is the same for any cluster.
import {
  CONTAINER_LABELS,
  WORKLOAD_SERIES as SERIES,
  WORKLOAD_LABELS,
} from '../../../model/workload-series.ts';
import { type Row, selector, WEEK, WEEK_SECONDS, withNode } from '../../shared/prometheus/queries.rules.ts';

const CONTAINER = CONTAINER_LABELS.join(', ');
const CRON_JOBS = 'workload_kind="CronJob"';
/** An agent shows a start for an hour or more, and one that is missed can only keep a size higher. */
const START_STEP = '30m';

type Query =
  | 'held'
  | 'needed'
  | 'most'
  | 'kernel'
  | 'occasional'
  | 'unjudged'
  | 'seen'
  | 'hours'
  | 'watched'
  | 'firstRuns'
  | 'starts'
  | 'sizes'
  | 'replicas'
  | 'owners'
  | 'causes'
  | 'now';

/** Those for peaks take most of the time. They read every sample, since the last one before a node died can be the highest. */
export function historyQueries(
  cluster: string | undefined,
  namespace: string | undefined,
): Record<Query, string> {
  const series = (metric: string, ...others: readonly string[]): string =>
    selector(metric, { cluster, workload_namespace: namespace }, ...others);
  const highest = (metric: string, ...others: readonly string[]): string =>
    `max_over_time(${series(metric, ...others)}[${WEEK}])`;
  const peaks = (of: string): string => `max by (${CONTAINER}, of) (${highest(SERIES.peak, `of=~"${of}"`)})`;
  // A CronJob exists between its runs too.
  const latest = (metric: string, ...others: readonly string[]): string =>
    `${series(metric, ...others)} or last_over_time(${series(metric, ...others, CRON_JOBS)}[${WEEK}])`;
  const byNode = (query: string, ...labels: readonly string[]): string =>
    `max by (${[CONTAINER, 'node', ...labels].join(', ')}) (${withNode(query)})`;
  // A node can have had several agents, and the traits and sizes of two must not be mixed.
  const byAgent = (query: string, labels: string): string => byNode(query, 'instance', labels);
  // Under a scrape that does not honour its labels, these are not of the pod that the series is about.
  const pods = selector('kube_pod_info', { cluster, namespace, exported_namespace: '' }, 'node!=""');
  const phases = selector('kube_pod_status_phase', { cluster, namespace }, 'phase=~"Pending|Running"');
  const owner = 'namespace, created_by_kind, created_by_name';
  const start = series(SERIES.seen, 'what="start"');
  const sightings = [
    highest(SERIES.seen, 'what!~"growing|start"'),
    latest(SERIES.seen, 'what="growing"'),
    `max_over_time(${start}[${WEEK}:${START_STEP}])`,
    `max_over_time(${start}[${START_STEP}])`,
  ];
  return {
    held: byNode(highest(SERIES.peak, 'of="held"')),
    needed: peaks('needed'),
    most: peaks('most'),
    kernel: peaks('kernel'),
    occasional: peaks('settled|thrashing|oom-limit'),
    unjudged: `max by (${CONTAINER}, of) (${latest(SERIES.peak, 'of="unjudged-cache"')})`,
    seen: `sum by (${CONTAINER}, what) (${byNode(sightings.join(' or '), 'what')})`,
    hours: `count_over_time((max by (${CONTAINER}) (${series(SERIES.replicas, 'workload_kind!="CronJob"')}) > 0)[${WEEK}:1h])`,
    watched: `max by (${CONTAINER}) (${latest(SERIES.watched)})`,
    firstRuns: `min by (${CONTAINER}) (min_over_time(${series(SERIES.podStart, CRON_JOBS)}[${WEEK}]))`,
    starts: byAgent(latest(SERIES.podStart), 'guaranteed, critical, init, standalone, owner_group'),
    sizes: byAgent(`${latest(SERIES.size, 'of!="highest-limit"')} or ${series(SERIES.size)}`, 'of'),
    replicas: byNode(series(SERIES.replicas)),
    owners: `count by (${owner}) (max by (${owner}, pod) (${pods}) and on (namespace, pod) (${phases} == 1))`,
    causes: `max by (${WORKLOAD_LABELS.join(', ')}) (${highest(SERIES.trial, 'reason="growth"')}) > time() - ${WEEK_SECONDS}`,
    now: 'vector(time())',
  };
}

export type HistoryAnswers = Record<Query, readonly Row[]>;
