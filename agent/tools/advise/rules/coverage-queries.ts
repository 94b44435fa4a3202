// The Prometheus queries that tell `advise` which pods ran during the week, and when the agents were watching them.
import { JOB_OF_CRONJOB } from '#agent/decide/sizing/workload.ts';
import { CONTAINER_LABELS, WORKLOAD_SERIES } from '#agent/model/workload-series.ts';
import {
  aboutPods,
  type Row,
  type Scope,
  selector,
  TARGET,
  WEEK,
  WEEK_SECONDS,
} from '#agent/tools/shared/prometheus/queries.rules.ts';

const STEP_SECONDS = 1800;
const STEPS = `[${WEEK}:${STEP_SECONDS}s]`;

/** The values in the answer to `changes`: an agent began or stopped reporting replicas of a container. */
export const BEGAN = 1;
const CEASED = 2;

/**
 * - `owners`: how many pods each `owner` has now. That label is `Kind/name`.
 * - `ran`: the nodes on which each owner had pods. `until` is the last step at which one that has ended was running. It is 0 for a
 *   pod that still runs, or that ran only between two steps.
 * - `changes`: the steps at which the agents' reports began or ceased.
 */
type Query = 'owners' | 'ran' | 'changes';
export type CoverageAnswers = Record<Query, readonly Row[]>;

export function coverageQueries(
  cluster: Scope,
  namespace: string | undefined,
  nowSeconds: number,
): Record<Query, string> {
  const pods = (over: (series: string) => string): string => {
    const info = aboutPods(cluster, namespace, (scope) => over(selector('kube_pod_info', scope, 'node!=""')));
    const owned = `label_join(${info}, "owner", "/", "created_by_kind", "created_by_name")`;
    // A CronJob can have thousands of Jobs in a week.
    const job = JSON.stringify(`Job/${JOB_OF_CRONJOB.source.slice(1)}`);
    return `max by (namespace, pod, uid, node, owner) (label_replace(${owned}, "owner", "CronJob/$1", "owner", ${job}))`;
  };
  const inPhase = (phase: string, query: (series: string) => string): string =>
    `max by (namespace, pod, uid) (${aboutPods(cluster, namespace, (scope) => query(selector('kube_pod_status_phase', scope, `phase=~"${phase}"`)))})`;
  const until = [
    inPhase('Running', (series) => `(${series} == 1) * 0`),
    // The agent's report of a new pod can reach Prometheus a few minutes later than that of kube-state-metrics.
    inPhase(
      'Running',
      (series) => `max_over_time(((${series} == 1 and ${series} offset 3m == 1) * time())${STEPS})`,
    ),
    inPhase('Running', (series) => `(max_over_time(${series}[${WEEK}]) == 1) * 0`),
  ].join(' or ');
  return {
    owners: `count by (namespace, owner) (max by (namespace, owner, pod) (${pods((series) => series)}) and on (namespace, pod) ${inPhase('Pending|Running', (series) => `${series} == 1`)})`,
    ran: `count_values without (pod, uid) ("until", ${pods((series) => `max_over_time(${series}[${WEEK}])`)} * on (namespace, pod, uid) group_left () (${until}))`,
    changes: changesQuery({ ...cluster, workload_namespace: namespace }, nowSeconds),
  };
}

/**
 * Queries only the steps at which reporting began or ceased, since the answer would otherwise contain every step of every
 * container.
 */
function changesQuery(scope: Scope, nowSeconds: number): string {
  const by = `by (${CONTAINER_LABELS.join(', ')}, ${TARGET})`;
  // The 10-minute range hides the gap that a restart of the agent leaves.
  const reported = (offset: string): string =>
    `group ${by} (max_over_time(${selector(WORKLOAD_SERIES.replicas, scope)}[10m]${offset}) > 0)`;
  // Treat the step before the first as empty, so that a container reported at the first step counts as BEGAN.
  const before = `${reported(` offset ${STEP_SECONDS}s`)} * ${CEASED} * (time() > bool ${Math.ceil(nowSeconds) - WEEK_SECONDS + STEP_SECONDS + 600})`;
  return `(sum ${by} (${reported('')} or label_replace(${before}, "step", "before", "step", "")) != ${BEGAN + CEASED})${STEPS}`;
}
