import type { Io } from '#agent/io.ts';
import type { Advice } from '#agent/model/sizing.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { type PrometheusArguments, scrapedAgents } from '../shared/prometheus/agents.ts';
import type { WorkloadFilter } from '../shared/workload-filter.ts';
import { type ClusterHistory, clusterHistory } from './rules/cluster-history.ts';
import { coverageQueries } from './rules/coverage-queries.ts';
import { historyQueries } from './rules/history-queries.ts';
import { trialAdvice } from './rules/trial-advice.ts';

/** The week of every workload that passes the filter, on all its nodes. Throws Failure. */
export async function loadClusterHistory(
  args: PrometheusArguments,
  { namespace, passes }: WorkloadFilter,
  env: Io['env'],
): Promise<
  Omit<ClusterHistory, 'incomplete'> & {
    readonly others: readonly Advice[];
    readonly warnings: readonly Warning[];
  }
> {
  const { server, cluster, warnings, ...scrape } = await scrapedAgents(args, env);
  const answers = await server.askAll({
    ...historyQueries(cluster, namespace),
    ...coverageQueries(cluster, namespace, scrape.nowSeconds),
  });
  const { incomplete, histories, nodes } = clusterHistory(answers, passes, scrape);
  const history = { histories, nodes, others: trialAdvice(answers, passes) };
  if (incomplete.length === 0) return { ...history, warnings };
  const names = new Set(incomplete.map((one) => `${one.namespace}/${one.workload}`));
  const lacking = `${server.name} lacks some series of ${truncatedList([...names].sort())}, which get no advice; let it keep all of nodeqos_workload*`;
  return { ...history, warnings: [...warnings, warning('series-missing', lacking)] };
}
