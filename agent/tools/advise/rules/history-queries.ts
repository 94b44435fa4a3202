// The Prometheus queries for the containers' history. Their number does not depend on the size of the cluster.
import {
  CONTAINER_LABELS,
  WORKLOAD_SERIES as SERIES,
  TRAIT_LABELS,
  WORKLOAD_LABELS,
} from '#agent/model/workload-series.ts';
import {
  type Row,
  type Scope,
  selector,
  TARGET,
  WEEK,
  WEEK_SECONDS,
} from '#agent/tools/shared/prometheus/queries.rules.ts';

const CONTAINER = CONTAINER_LABELS.join(', ');
const CRON_JOBS = 'workload_kind="CronJob"';
/**
 * The subquery step for "the container's start was watched". An agent exports that series for at least an hour. Missing it is safe,
 * since the advised size can then only be higher.
 */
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
  | 'evicted';

/** The queries for peaks are the slowest. They read every sample, since the last one before a node died can be the highest. */
export function historyQueries(cluster: Scope, namespace: string | undefined): Record<Query, string> {
  const series = (metric: string, ...others: readonly string[]): string =>
    selector(metric, { ...cluster, workload_namespace: namespace }, ...others);
  const highest = (metric: string, ...others: readonly string[]): string =>
    `max_over_time(${series(metric, ...others)}[${WEEK}])`;
  const peaks = (of: string): string => `max by (${CONTAINER}, of) (${highest(SERIES.peak, `of=~"${of}"`)})`;
  // A CronJob has no pod between its runs, so fall back to its last sample of the week.
  const latest = (metric: string, ...others: readonly string[]): string =>
    `${series(metric, ...others)} or last_over_time(${series(metric, ...others, CRON_JOBS)}[${WEEK}])`;
  const byAgent = (query: string, ...labels: readonly string[]): string =>
    `max by (${[CONTAINER, TARGET, ...labels].join(', ')}) (${query})`;
  const start = series(SERIES.seen, 'what="start"');
  const observations = [
    highest(SERIES.seen, 'what!~"growing|start"'),
    latest(SERIES.seen, 'what="growing"'),
    `max_over_time(${start}[${WEEK}:${START_STEP}])`,
    `max_over_time(${start}[${START_STEP}])`,
  ];
  return {
    held: byAgent(highest(SERIES.peak, 'of="held"')),
    needed: peaks('needed'),
    most: peaks('most'),
    kernel: peaks('kernel'),
    occasional: peaks('settled|thrashing|oom-limit|hugetlb'),
    unjudged: `max by (${CONTAINER}, of) (${latest(SERIES.peak, 'of="unjudged-cache"')})`,
    seen: byAgent(observations.join(' or '), 'what'),
    hours: `count_over_time((max by (${CONTAINER}) (${series(SERIES.replicas, 'workload_kind!="CronJob"')}) > 0)[${WEEK}:1h])`,
    watched: `max by (${CONTAINER}) (${latest(SERIES.watched)})`,
    firstRuns: `min by (${CONTAINER}) (min_over_time(${series(SERIES.podStart, CRON_JOBS)}[${WEEK}]))`,
    starts: byAgent(latest(SERIES.podStart), ...TRAIT_LABELS),
    sizes: byAgent(`${latest(SERIES.size, 'of!="highest-limit"')} or ${series(SERIES.size)}`, 'of'),
    replicas: byAgent(series(SERIES.replicas)),
    evicted: `max by (${WORKLOAD_LABELS.join(', ')}, reason) (${highest(SERIES.trial)}) > time() - ${WEEK_SECONDS}`,
  };
}

export type HistoryAnswers = Record<Query, readonly Row[]>;
