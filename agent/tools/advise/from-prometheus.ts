import type { Io } from '#agent/io.ts';
import type { SizingAdvice, WorkloadContainer } from '#agent/model/sizing.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { type PrometheusArguments, scrapedAgents } from '../shared/prometheus/agents.ts';
import type { WorkloadFilter } from '../shared/workload-filter.ts';
import { type ClusterHistory, clusterHistory } from './rules/cluster-history.ts';
import { coverageQueries } from './rules/coverage-queries.ts';
import { historyQueries } from './rules/history-queries.ts';
import { trialAdvice } from './rules/trial-advice.ts';

/** Loads a week of history, across all nodes, for every workload that passes the filter. Throws Failure. */
export async function loadClusterHistory(
  args: PrometheusArguments,
  { namespace, passes }: WorkloadFilter,
  env: Io['env'],
): Promise<
  Omit<ClusterHistory, 'incomplete'> & {
    readonly others: readonly SizingAdvice[];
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
  const about = (
    code: string,
    all: readonly WorkloadContainer[],
    text: (names: string) => string,
  ): readonly Warning[] => {
    const names = new Set(all.map((one) => `${one.namespace}/${one.workload}`));
    return names.size === 0 ? [] : [warning(code, text(truncatedList([...names].sort())))];
  };
  return {
    ...history,
    warnings: [
      ...warnings,
      ...about(
        'series-missing',
        incomplete,
        (names) =>
          `${server.name} lacks some series of ${names}, which get no advice; let it keep all of nodeqos_workload*`,
      ),
      ...about(
        'request-not-checked',
        histories.filter(({ requestBytes }) => requestBytes === undefined),
        (names) =>
          `the requests of ${names} are not checked, because they are set for the whole pod or through a claim; run advise on one of their nodes`,
      ),
    ],
  };
}
