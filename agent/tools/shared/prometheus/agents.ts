// The first step of a command that reads Prometheus: which agents does it scrape, and are they all of one cluster?
import type { Options } from 'yargs';
import { type Warning, warning } from '../../../../cgroup/warning.ts';
import { EXIT, Failure } from '../../../exit.ts';
import type { Io } from '../../../io.ts';
import { WORKLOAD_SERIES } from '../../../model/workload-series.ts';
import { readInputFile } from '../../../observe/files/input-file.ts';
import { unavailable } from '../../../peers/https.ts';
import { counted } from '../../../text/human.ts';
import { truncatedList } from '../../../text/sentences.ts';
import { Prometheus, prometheusUrl } from './client.ts';
import { type Row, selector, withNode } from './queries.rules.ts';

export const PROMETHEUS_OPTIONS = {
  prometheus: {
    type: 'string',
    requiresArg: true,
    describe: 'URL of a Prometheus that scrapes the agents, with any path prefix; only reads',
  },
  'prometheus-token-file': { type: 'string', requiresArg: true, describe: 'File with a bearer token for it' },
  'prometheus-cluster': {
    type: 'string',
    requiresArg: true,
    describe: 'Value of the cluster label, if Prometheus holds several clusters',
  },
} as const satisfies Record<string, Options>;

/** As long as Prometheus itself gives a query. */
const TIMEOUT_MS = 120_000;

export interface PrometheusArguments {
  readonly prometheus: string;
  readonly prometheusTokenFile: string | undefined;
  readonly prometheusCluster: string | undefined;
}

export interface ScrapedAgents {
  readonly server: Prometheus;
  readonly cluster: string | undefined;
  /** The nodes whose agents export workloads now, each with the label `evictions`. */
  readonly agents: readonly Row[];
  /** Whether those are all nodes; undefined without kube-state-metrics. */
  readonly isEveryNode: boolean | undefined;
  readonly warnings: readonly Warning[];
}

/** Throws Failure. */
export async function scrapedAgents(args: PrometheusArguments, env: Io['env']): Promise<ScrapedAgents> {
  const { prometheusTokenFile: tokenFile, prometheusCluster: cluster } = args;
  const url = prometheusUrl(args.prometheus, tokenFile !== undefined);
  const token = tokenFile === undefined ? undefined : readToken(tokenFile);
  const server = new Prometheus({ url, token, timeoutMs: TIMEOUT_MS }, env);
  const up = selector('up', { cluster });
  const { all, current, nodes, down } = await server.askAll({
    all: `max by (cluster, node, evictions) (${withNode('nodeqos_agent_info')})`,
    current: `max by (node) (${withNode(selector(WORKLOAD_SERIES.omitted, { cluster }))})`,
    down: `max by (node) (${withNode(`${up} == 0 and on (job, instance) max_over_time(${selector('nodeqos_agent_info', { cluster })}[1d]) or ${selector('up', { cluster }, 'job=~"(.+/)?nodeqos"')} == 0`)})`,
    nodes: `count(max by (node, exported_node) (${selector('kube_node_info', { cluster })}))`,
  });
  const scraped = ofOneCluster(all, cluster, server.name);
  const exporting = new Set(current.map(nodeOf));
  if (exporting.size === 0)
    throw unavailable(
      `${server.name} has no ${WORKLOAD_SERIES.omitted}; upgrade agents of 0.2.0, and let it keep the series nodeqos_workload*`,
    );
  const nodeCount = nodes[0]?.value;
  const old = scraped.map(nodeOf).filter((node) => !exporting.has(node));
  const full = current.filter(({ value }) => value > 0).map(nodeOf);
  const lacking = (nodeCount ?? 0) - exporting.size;
  const doubts = {
    'agents-down': down.length > 0 && `the agents on ${namesOf(down.map(nodeOf))} do not answer Prometheus`,
    'agents-too-old': old.length > 0 && `the agents on ${namesOf(old)} export no workloads; upgrade them`,
    'workloads-omitted':
      full.length > 0 && `the agents on ${namesOf(full)} have more containers than they export`,
    'nodes-unseen':
      lacking > 0 &&
      `nothing is known of ${counted(BigInt(lacking), 'node', 'nodes')} of the cluster's ${nodeCount}, where no agent is scraped`,
  };
  return {
    server,
    cluster,
    agents: scraped.filter((row) => exporting.has(nodeOf(row))),
    isEveryNode: nodeCount === undefined ? undefined : lacking <= 0 && full.length === 0,
    warnings: Object.entries(doubts).flatMap(([code, text]) => (text === false ? [] : warning(code, text))),
  };
}

function nodeOf({ labels }: Row): string {
  return labels['node'] ?? '';
}

function namesOf(names: readonly string[]): string {
  return truncatedList([...new Set(names)].sort());
}

/** Clusters have workloads of the same names, and the sizes of one must not be pasted into another. */
function ofOneCluster(all: readonly Row[], cluster: string | undefined, server: string): readonly Row[] {
  if (all.length === 0)
    throw unavailable(
      `${server} scrapes no agent of nodeqos; install the chart with monitoring.podMonitor=true and the monitoring.labels that it selects by, or scrape the agents' port 9477`,
    );
  const clusters = new Set(all.map(({ labels }) => labels['cluster'] ?? ''));
  if (cluster === undefined ? clusters.size === 1 : clusters.has(cluster))
    return all.filter(({ labels }) => cluster === undefined || labels['cluster'] === cluster);
  const known = [...clusters].filter((name) => name !== '');
  throw new Failure(
    EXIT.usage,
    known.length === 0
      ? `the agents' series in ${server} have no label cluster; leave --prometheus-cluster out`
      : `${server} has agents with the label cluster ${namesOf(known)}; choose with --prometheus-cluster`,
  );
}

function readToken(path: string): string {
  const token = readInputFile(path).text.trim();
  if (/^[!-~]+$/.test(token)) return token;
  throw new Failure(
    EXIT.badData,
    `${path} does not hold a token; the file must contain only the token, on one line`,
  );
}
