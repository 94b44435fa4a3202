// The result of a trial: what the agents in dry-run would have evicted in the last week.
import { WORKLOAD_SERIES as SERIES, TRIAL_REASONS, WORKLOAD_LABELS } from '#agent/model/workload-series.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { type NodeOf, nodeNames } from '../shared/prometheus/nodes.rules.ts';
import {
  type Row,
  type Scope,
  selector,
  TARGET,
  WEEK,
  WEEK_SECONDS,
  workloadOf,
} from '../shared/prometheus/queries.rules.ts';

const STEP_MINUTES = 5;

type Query = 'times' | 'last' | 'nodes' | 'steps' | 'uptime' | 'blind' | 'plain' | 'workloads';

export function trialQueries(cluster: Scope, namespace: string | undefined): Record<Query, string> {
  const scope = { ...cluster, workload_namespace: namespace };
  const evicted = selector(SERIES.trial, scope);
  const each = `max by (${WORKLOAD_LABELS.join(', ')}, ${TARGET}, signal, reason, room_for)`;
  const dry = selector('nodeqos_agent_info', { ...cluster, evictions: 'dry' });
  const blind = selector('nodeqos_trouble', { ...cluster, part: 'blindness' });
  return {
    // The series' value is the time of the latest eviction, so each new value is one eviction. The query `last` adds any that came
    // after the subquery's last step.
    times: `${each} (${evicted} unless ${evicted} == ${evicted} offset 1m)[${WEEK}:1m]`,
    last: `${each} (max_over_time(${evicted}[${WEEK}]))`,
    nodes: `max by (${TARGET}) (max_over_time(${dry}[${WEEK}]))`,
    steps: `count_over_time(max(${dry})[${WEEK}:${STEP_MINUTES}m])`,
    uptime: `clamp_min(max(time() - ${selector('process_start_time_seconds', cluster)} and ignoring (mode, evictions) ${dry}), 0)`,
    plain: `max by (${TARGET}) (${selector('nodeqos_profile_info', cluster, 'profile!="protect"')})`,
    workloads: `max by (${WORKLOAD_LABELS.join(', ')}) (${selector(SERIES.replicas, scope)})`,
    blind: `max by (${TARGET}) (max_over_time(${blind}[${WEEK}])) > 0`,
  };
}

/** The evictions of a workload for one reason. */
export interface TrialEviction {
  readonly namespace: string;
  readonly workload: { readonly kind: string; readonly name: string };
  readonly signal: string;
  readonly reason: string;
  readonly why: string;
  /** The growing workloads that evicting this one would have made room for, as `Kind namespace/name`. */
  readonly roomFor?: readonly string[];
  readonly times: number;
  /** RFC 3339. */
  readonly last: string;
  /** Sorted by `times`, highest first. */
  readonly nodes: readonly { readonly name: string; readonly times: number }[];
}

export interface TrialResult {
  /** Sorted by `times`, highest first. */
  readonly evictions: readonly TrialEviction[];
  readonly basis: {
    /** The number of nodes that were in the trial at some time during the week. */
    readonly nodes: number;
    /** The duration of the trial, to within ten minutes: how long at least one node was in it. */
    readonly watchedMs: number;
  };
}

export function trialResult(
  { times, last, nodes, steps, uptime }: Record<Query, readonly Row[]>,
  passes: (one: ReturnType<typeof workloadOf>) => boolean,
  { nodeOf, nowSeconds }: { readonly nodeOf: NodeOf; readonly nowSeconds: number },
): TrialResult {
  const keyOf = (row: Row): string =>
    [...Object.values(workloadOf(row)), row.labels['signal'], row.labels['reason']].join('\0');
  // An agent exports its last eviction indefinitely, so drop evictions from before the week.
  const counted = [...times, ...last].filter(
    (row) => row.value > nowSeconds - WEEK_SECONDS && passes(workloadOf(row)),
  );
  const evictions = [...groupedBy(counted.toSorted(byText(keyOf)), keyOf).values()].flatMap((rows) =>
    rows[0] === undefined ? [] : [evictionOf(rows[0], rows, nodeOf)],
  );
  const stepMs = STEP_MINUTES * 60_000;
  // In its first minutes a trial has too few steps to count, so use the agents' uptime.
  const youngMs = Math.min(Math.round((uptime[0]?.value ?? 0) * 1000), 2 * stepMs);
  const watchedMs = Math.max(youngMs, ((steps[0]?.value ?? 0) - 1) * stepMs);
  return {
    evictions: evictions.toSorted(reversed(byNumber((one) => one.times))),
    basis: { nodes: nodeNames(nodes, nodeOf).length, watchedMs },
  };
}

function evictionOf(first: Row, rows: readonly Row[], nodeOf: NodeOf): TrialEviction {
  const { namespace, kind, workload: name } = workloadOf(first);
  const { signal = '', reason = '' } = first.labels;
  // Count distinct timestamps, since duplicate scrapes of a series repeat them.
  const nodes = [...groupedBy(rows, nodeOf)].map(([node, own]) => ({
    name: node,
    times: new Set(own.map(({ value }) => Math.floor(value))).size,
  }));
  const roomFor = [...new Set(rows.flatMap(({ labels }) => labels['room_for'] ?? []))].toSorted();
  const lastSeconds = rows.reduce((latest, { value }) => Math.max(latest, value), 0);
  return {
    namespace,
    workload: { kind, name },
    signal,
    reason,
    // Fall back to the raw reason, since a newer agent may export one that this version does not know.
    why: Object.entries(TRIAL_REASONS).find(([known]) => known === reason)?.[1] ?? reason,
    roomFor: roomFor.length === 0 ? undefined : roomFor,
    times: nodes.reduce((sum, node) => sum + node.times, 0),
    last: new Date(Math.floor(lastSeconds) * 1000).toJSON(),
    nodes: nodes.toSorted(
      orderedBy(
        reversed(byNumber((node) => node.times)),
        byText((node) => node.name),
      ),
    ),
  };
}
