// The first step of every command that reads Prometheus: finds the agents that it scrapes, and checks that they all belong to one
// cluster.
import type { Options } from 'yargs';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import { WORKLOAD_SERIES } from '#agent/model/workload-series.ts';
import { unavailable } from '#agent/peers/https.ts';
import { counted, humanDuration } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { Prometheus, prometheusUrl } from './client.ts';
import { type ClusterLabel, clusterLabel, valuesOf } from './clusters.rules.ts';
import { readHeaders } from './credentials.ts';
import { type NodeOf, nodeNames, nodeResolver } from './nodes.rules.ts';
import { aboutPods, type Row, type Scope, selector, TARGET, WEEK, WEEK_SECONDS } from './queries.rules.ts';

export const PROMETHEUS_OPTIONS = {
  prometheus: {
    type: 'string',
    requiresArg: true,
    describe: 'URL of a Prometheus that scrapes the agents, with any path prefix; only reads',
  },
  'prometheus-token-file': { type: 'string', requiresArg: true, describe: 'File with a bearer token for it' },
  'prometheus-header-file': {
    type: 'string',
    requiresArg: true,
    describe: 'File with one "Name: value" header per line, for basic authentication or a tenant',
  },
  'prometheus-cluster': {
    type: 'string',
    requiresArg: true,
    describe: 'LABEL=VALUE that selects one of several clusters; a bare VALUE is for the label cluster',
  },
} as const satisfies Record<string, Options>;

/** Prometheus' own default query timeout. */
const TIMEOUT_MS = 120_000;
/** If Prometheus' data begins this much later than the agents started, a warning says that history is missing. */
const NOTABLE_GAP_SECONDS = 6 * 3600;

export interface PrometheusArguments {
  readonly prometheus: string;
  readonly prometheusTokenFile: string | undefined;
  readonly prometheusHeaderFile: string | undefined;
  readonly prometheusCluster: string | undefined;
}

export interface ScrapedAgents {
  readonly server: Prometheus;
  readonly cluster: Scope;
  /** The current time by the Prometheus server's clock. */
  readonly nowSeconds: number;
  readonly nodeOf: NodeOf;
  /** The agents that currently export workload series. Each row has the label `evictions`. */
  readonly agents: readonly Row[];
  /** Whether the agents cover all nodes; undefined without kube-state-metrics. */
  readonly isEveryNode: boolean | undefined;
  /** A label that seems to divide the agents into several clusters. */
  readonly mixedBy: string | undefined;
  readonly warnings: readonly Warning[];
}

type Query = 'all' | 'targets' | 'agentPods' | 'current' | 'down' | 'nodes' | 'started' | 'firstSample';
type Answers = Record<Query, readonly Row[]>;

function agentQueries(cluster: Scope): Record<Query, string> {
  const info = selector('nodeqos_agent_info', cluster);
  const pods = (scope: Scope): string =>
    `max_over_time(${selector('kube_pod_info', scope, 'created_by_name=~".*nodeqos.*"')}[${WEEK}])`;
  return {
    all: 'nodeqos_agent_info',
    targets: `max_over_time(${info}[${WEEK}])`,
    agentPods: `max by (node, pod, pod_ip) (${aboutPods(cluster, undefined, pods)})`,
    current: `max by (${TARGET}) (${selector(WORKLOAD_SERIES.omitted, cluster)})`,
    down: `${selector('up', cluster)} == 0 and on (job, instance) max_over_time(${info}[1d]) or ${selector('up', cluster, 'job=~"(.+/)?nodeqos"')} == 0`,
    nodes: selector('kube_node_info', cluster),
    started: `min(min_over_time((${selector('process_start_time_seconds', cluster)} and on (job, instance) ${info})[${WEEK}:6h]) or ${selector('process_start_time_seconds', cluster)} and on (job, instance) ${info})`,
    firstSample: `min_over_time((max(${info}) * time())[${WEEK}:30m])`,
  };
}

/** Throws Failure. */
export async function scrapedAgents(args: PrometheusArguments, env: Io['env']): Promise<ScrapedAgents> {
  const { prometheusTokenFile: tokenFile, prometheusHeaderFile: headerFile } = args;
  const url = prometheusUrl(args.prometheus, (tokenFile ?? headerFile) !== undefined);
  const cluster = clusterScope(args.prometheusCluster);
  const server = new Prometheus(
    { url, headers: readHeaders(tokenFile, headerFile), timeoutMs: TIMEOUT_MS },
    env,
  );
  const answers = await server.askAll(agentQueries(cluster));
  const nodeOf = nodeResolver(answers);
  const all = agentsIn(cluster, answers.all, server.name);
  const mixed = clusterLabel({ ...answers, all }, nodeOf);
  if (mixed?.isCertain === true && args.prometheusCluster === undefined)
    throw new Failure(EXIT.usage, `${server.name} has ${choiceText(mixed)}`);
  const exporting = new Set(answers.current.map(nodeOf));
  if (exporting.size === 0)
    throw unavailable(
      `${server.name} has no ${WORKLOAD_SERIES.omitted}; let it keep the series nodeqos_workload*`,
    );
  const nowSeconds = all[0]?.atSeconds ?? 0;
  const nodeCount = nodeNames(answers.nodes, nodeOf).length;
  const isSilent = (row: Row): boolean => !exporting.has(nodeOf(row));
  const full = answers.current.filter(({ value }) => value > 0);
  const lacking = nodeCount - exporting.size;
  const about = (rows: readonly Row[], what: string): string | false =>
    rows.length > 0 && `the agents on ${truncatedList(nodeNames(rows, nodeOf))} ${what}`;
  const caveats = {
    'clusters-mixed':
      mixed !== undefined && `this may mix several clusters, since there are ${choiceText(mixed)}`,
    'agents-down': about(answers.down.filter(isSilent), 'do not answer Prometheus'),
    'agents-too-old': about(
      all.filter(isSilent),
      'have no workloads in Prometheus; let it keep their series nodeqos_workload*',
    ),
    'workloads-omitted': about(full, 'have more containers than they export'),
    'nodes-unseen':
      lacking > 0 &&
      `nothing is known of ${counted(BigInt(lacking), 'node', 'nodes')} of the cluster's ${nodeCount}, where no agent is scraped`,
    'history-short': shortHistory(answers, nowSeconds),
  };
  return {
    server,
    cluster,
    nowSeconds,
    nodeOf,
    agents: all.filter((row) => !isSilent(row)),
    isEveryNode: nodeCount === 0 ? undefined : lacking <= 0 && full.length === 0,
    mixedBy: mixed?.label,
    warnings: Object.entries(caveats).flatMap(([code, text]) => (text === false ? [] : warning(code, text))),
  };
}

function shortHistory({ started, firstSample }: Answers, nowSeconds: number): string | false {
  const ageSeconds = ([row]: readonly Row[]): number => Math.round(nowSeconds - (row?.value ?? nowSeconds));
  const [ranSeconds, keptSeconds] = [ageSeconds(started), ageSeconds(firstSample)];
  return (
    Math.min(ranSeconds, WEEK_SECONDS) - keptSeconds > NOTABLE_GAP_SECONDS &&
    `the agents have run for ${humanDuration(ranSeconds * 1000)}, but Prometheus has only about ${humanDuration(keptSeconds * 1000)} of their data, so earlier peaks and evictions are missed; unless it began to scrape them only then, raise its retention to at least 7d`
  );
}

function clusterScope(option: string | undefined): Scope {
  if (option === undefined) return {};
  const [, label = 'cluster', value = option] = /^(.*?)=(.*)$/.exec(option) ?? [];
  if (/^[a-z_]\w*$/i.test(label)) return { [label]: value };
  throw new Failure(
    EXIT.usage,
    `--prometheus-cluster ${option}: write LABEL=VALUE, such as k8s_cluster=prod`,
  );
}

function agentsIn(cluster: Scope, all: readonly Row[], server: string): readonly Row[] {
  if (all.length === 0)
    throw unavailable(
      `${server} scrapes no agent of nodeqos; install the chart with monitoring.podMonitor=true and the monitoring.labels that it selects by, or scrape the agents' port 9477`,
    );
  const [label] = Object.keys(cluster);
  if (label === undefined) return all;
  const chosen = all.filter(({ labels }) => (labels[label] ?? '') === cluster[label]);
  if (chosen.length > 0) return chosen;
  const values = valuesOf(all, label);
  throw new Failure(
    EXIT.usage,
    values.length === 0
      ? `the agents' series in ${server} have no label ${label}; name the label that tells your clusters apart with --prometheus-cluster LABEL=VALUE, or leave the option out if there is only one`
      : `${server} has ${choiceText({ label, values })}`,
  );
}

function choiceText({ label, values }: Omit<ClusterLabel, 'isCertain'>): string {
  return `agents with the label ${label} ${truncatedList(values)}; choose with --prometheus-cluster ${label}=VALUE`;
}
