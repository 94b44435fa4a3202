import { defineCommand } from '#agent/cli/console/command.ts';
import { EXIT } from '#agent/exit.ts';
import { reportWarnings, type Screen } from '#agent/io.ts';
import { unavailable } from '#agent/peers/https.ts';
import { counted, humanDuration } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { visible } from '#agent/text/visible.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { API_VERSION } from '#config/api-version.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printDocument } from '../shared/print.ts';
import { PROMETHEUS_OPTIONS, scrapedAgents } from '../shared/prometheus/agents.ts';
import { nodeNames } from '../shared/prometheus/nodes.rules.ts';
import { type Row, workloadOf } from '../shared/prometheus/queries.rules.ts';
import { WORKLOAD_OPTIONS, workloadFilter } from '../shared/workload-filter.ts';
import { wrapText } from '../shared/wrap-text.ts';
import { type TrialEviction, type TrialResult, trialQueries, trialResult } from './trial.rules.ts';

export const trialCommand = defineCommand({
  signature: 'trial',
  summary: 'List the workloads that agents in dry-run would have evicted',
  positionals: {},
  options: {
    ...PROMETHEUS_OPTIONS,
    prometheus: { ...PROMETHEUS_OPTIONS.prometheus, demandOption: true },
    ...WORKLOAD_OPTIONS,
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const filter = workloadFilter(args);
    const { server, cluster, agents, ...scraped } = await scrapedAgents(args, io.env);
    const answers = await server.askAll(trialQueries(cluster, filter.namespace));
    const result = trialResult(answers, filter.passes, scraped);
    if (result.basis.nodes === 0 && result.evictions.length === 0)
      throw unavailable(
        `${server.name} has seen no trial in the last week: its agents enforce, or have evictions off; a trial is profile: protect with mode: dry-run`,
      );
    const having = (mode: string): readonly Row[] =>
      agents.filter(({ labels }) => labels['evictions'] === mode);
    const about = (rows: readonly Row[], code: string, what: string): readonly Warning[] =>
      rows.length === 0
        ? []
        : [warning(code, `the agents on ${truncatedList(nodeNames(rows, scraped.nodeOf))} ${what}`)];
    const warnings = [
      ...scraped.warnings,
      ...about(
        having('on'),
        'evictions-on',
        'are now in enforce mode, and their actual evictions are not listed',
      ),
      ...about(
        having('off'),
        'evictions-off',
        'have evictions turned off, so they report none; set eviction.enabled: true for them',
      ),
      ...about(
        answers.blind,
        'agents-blind',
        'could not observe their nodes at some time, and may have missed a shortage',
      ),
      ...about(
        answers.plain,
        'profile-off',
        'lack profile: protect, so this does not show what that would evict',
      ),
    ];
    reportWarnings(io, warnings);
    if (
      filter.words !== '' &&
      result.evictions.length === 0 &&
      !answers.workloads.map(workloadOf).some(filter.passes)
    )
      io.warn(`no workload that runs now matches ${filter.words}`);
    printDocument(
      io,
      args.output,
      { apiVersion: API_VERSION, kind: 'TrialResult', ...result, warnings },
      () => trialText(result, filter.words, io),
    );
    return EXIT.ok;
  },
});

function trialText({ evictions, basis }: TrialResult, filter: string, { columns }: Screen): string {
  const paragraph = (text: string, indent = 0): string => `${wrapText(visible(text), columns, indent)}\n`;
  const time = humanDuration(basis.watchedMs);
  const trial = `In a trial of ${time} on ${counted(BigInt(basis.nodes), 'node', 'nodes')}`;
  const among = filter === '' ? '' : ` among those of ${filter}`;
  if (evictions.length === 0) return paragraph(`${trial}, no pod would have been evicted${among}.`);
  const workloads = new Set(evictions.map(subjectOf)).size;
  const entries = evictions.map(
    (one) => `${visible(subjectOf(one))}\n${paragraph(`  ${accountOf(one)}`, 2)}`,
  );
  return `${entries.join('')}\n${paragraph(
    `${trial}, pods of ${counted(BigInt(workloads), 'workload', 'workloads')}${among} would have been evicted. Unless that is a leak, raise the request before you enforce: nodeqos advise --all, with the same options, shows what each needed.`,
  )}`;
}

function subjectOf({ namespace, workload }: TrialEviction): string {
  return `${workload.kind} ${namespace}/${workload.name}`;
}

function accountOf({ times, nodes, signal, why, roomFor, last }: TrialEviction): string {
  const often = times === 1 ? 'Once' : `${times} times`;
  const where = nodes.map((node) =>
    nodes.length > 1 && node.times > 1 ? `${node.name} (${node.times})` : node.name,
  );
  const room = roomFor === undefined ? '' : ` The room was for ${truncatedList(roomFor)}.`;
  return `${often} for ${signal}: ${why}.${room} On ${truncatedList(where)}; ${times === 1 ? '' : 'last '}at ${last.replace('.000', '')}.`;
}
