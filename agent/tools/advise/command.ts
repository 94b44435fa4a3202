import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS } from '#agent/cli/options.ts';
import { type NodeArguments, optionValue } from '#agent/cli/parse-params.ts';
import { isAgentPod, podName } from '#agent/decide/pods/pod.ts';
import { strayWarnings } from '#agent/decide/pods/stray-processes.ts';
import { workloadContainer } from '#agent/decide/sizing/workload.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { kubectlFlags } from '#agent/inputs/params.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { ContainerHistory, SizingAdvice } from '#agent/model/sizing.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { counted } from '#agent/text/human.ts';
import type { Warning } from '#cgroup/warning.ts';
import { API_VERSION } from '#config/api-version.ts';
import { parseDuration } from '#config/numbers/duration.ts';
import { loadHistory } from '../shared/history.ts';
import { loadNode } from '../shared/load-node.ts';
import { CLUSTER_OPTIONS, nodeParams, OUTPUT_OPTIONS, STATS_OPTIONS } from '../shared/options.ts';
import type { PodMemory } from '../shared/outside-containers.rules.ts';
import { printDocument } from '../shared/print.ts';
import { PROMETHEUS_OPTIONS, type PrometheusArguments } from '../shared/prometheus/agents.ts';
import { WORKLOAD_OPTIONS, type WorkloadFilter, workloadFilter } from '../shared/workload-filter.ts';
import { loadClusterHistory } from './from-prometheus.ts';
import { loadNodeSizes } from './node-sizes.ts';
import { type AdviceReport, adviceReport, MIN_WATCHED_MS } from './rules/advice.ts';
import { nodeAdvice } from './rules/node-advice.ts';
import { kubectlIn } from './rules/paste.ts';
import { type Patches, patchesOf } from './rules/patch.ts';
import { adviceText, basisText, patchText } from './text.ts';

const MAX_ENTRIES_SHOWN = 6;

export const adviseCommand = defineCommand({
  signature: 'advise',
  summary: 'Recommend memory requests and limits, and list the risks on a node',
  subjects: ['own-eviction', 'kubelet-eviction'],
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...STATS_OPTIONS,
    context: {
      ...CLUSTER_OPTIONS.context,
      describe: "Context for --from-cluster, and in the commands to paste [default: kubectl's current one]",
    },
    ...PROMETHEUS_OPTIONS,
    ...WORKLOAD_OPTIONS,
    output: {
      ...OUTPUT_OPTIONS.output,
      choices: [...OUTPUT_OPTIONS.output.choices, 'patch'],
      describe: 'Output format; patch is for kustomize',
    },
    all: { type: 'boolean', default: false, describe: 'List all advice, not only the worst' },
    'min-watched': {
      type: 'string',
      default: `${MIN_WATCHED_MS / 3_600_000}h`,
      requiresArg: true,
      describe: 'How long a container must be watched before its request can be called too high',
    },
  },
  run: async (args, io) => {
    const minWatchedMs = optionValue(`min-watched ${args.minWatched}`, parseDuration(args.minWatched));
    if (minWatchedMs <= 0)
      throw new Failure(EXIT.usage, `--min-watched ${args.minWatched}: give a duration above 0, such as 10m`);
    const filter = workloadFilter(args);
    const source =
      args.prometheus === undefined
        ? await fromNode(args, filter, io)
        : await fromPrometheus({ ...args, prometheus: args.prometheus }, filter, io);
    const { histories, others, pods, nodes, warnings } = source;
    const flags = kubectlFlags(args);
    const { basis, ...advised } = adviceReport(histories, others, minWatchedMs, flags, pods);
    const report = { ...advised, basis: { ...basis, nodes } };
    reportWarnings(io, warnings);
    if (histories.length + advised.advice.length === 0 && filter.words !== '')
      io.warn(`no workload that was measured matches ${filter.words}`);
    if (args.output === 'patch') return printPatches(patchesOf(histories, report.advice), io);
    printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'Advice', ...report, warnings }, () => {
      const most = args.all ? Infinity : MAX_ENTRIES_SHOWN;
      const entries = adviceText(report, { most, rest: '--all lists them' }, io);
      return `${entries}${entries === '' ? '' : '\n'}${closingText(report, source.agentPod, flags, io)}`;
    });
    return EXIT.ok;
  },
});

/** Fails rather than print an empty file, which kustomize rejects. */
function printPatches({ patches, others }: Patches, io: Io): ExitStatus {
  if (patches.length === 0) {
    const why =
      others.length === 0
        ? 'no container should be resized'
        : 'the advice has no value, is for containers that are not known to be in the pod template, or is for pods that have no Deployment or other built-in workload to patch';
    throw new Failure(EXIT.no, `there is nothing to patch: ${why}; run advise without -o patch for details`);
  }
  io.out(patchText({ patches, others }));
  if (others.length > 0)
    io.warn(
      `the patch leaves out ${counted(BigInt(others.length), 'entry', 'entries')}; its comments say why`,
    );
  return EXIT.ok;
}

function closingText(
  report: AdviceReport,
  agentPod: string | undefined,
  flags: readonly string[],
  io: Io,
): string {
  const [namespace = '', pod = ''] = agentPod?.split('/') ?? [];
  return [namespace, pod].every(isDnsSubdomain)
    ? `${basisText(report, "The node's agent has a history:", io)}    ${kubectlIn(namespace, flags)} exec ${pod} -- nodeqos advise\n`
    : basisText(
        report,
        'The agent keeps a week of history, even in dry-run, and advise uses it when run on that node.',
        io,
      );
}

/** The data that the advice is computed from. */
interface Source {
  readonly histories: readonly ContainerHistory[];
  /** Advice about the node itself or about whole workloads, rather than about one container. */
  readonly others: readonly SizingAdvice[];
  readonly pods?: readonly PodMemory[];
  readonly nodes?: number;
  /** `namespace/name` of the agent pod that holds the history. Set only if advise runs away from the node. */
  readonly agentPod?: string;
  readonly warnings: readonly Warning[];
}

/** Throws Failure. */
async function fromPrometheus(
  args: NodeArguments & PrometheusArguments,
  filter: WorkloadFilter,
  io: Io,
): Promise<Source> {
  const singleNodeOptions = {
    '--from-cluster': args.fromCluster,
    '--root': args.root === '/' ? undefined : args.root,
    '--pods': args.pods,
    '--node': args.node,
    '--node-name': args.nodeName,
    '--offline': args.offline === true || undefined,
  };
  const [conflict] = Object.entries(singleNodeOptions).find(([, value]) => value !== undefined) ?? [];
  if (conflict !== undefined)
    throw new Failure(
      EXIT.usage,
      `--prometheus answers for all nodes, and cannot be combined with ${conflict}; leave one of them out`,
    );
  return await loadClusterHistory(args, filter, io.env);
}

/** Throws Failure. */
async function fromNode(
  args: NodeArguments & Omit<PrometheusArguments, 'prometheus'>,
  filter: WorkloadFilter,
  io: Io,
): Promise<Source> {
  if ((args.prometheusTokenFile ?? args.prometheusHeaderFile ?? args.prometheusCluster) !== undefined)
    throw new Failure(
      EXIT.usage,
      '--prometheus-token-file, --prometheus-header-file and --prometheus-cluster need --prometheus URL',
    );
  const node = await loadNode(
    nodeParams(args),
    { pods: 'required', cgroups: 'unless-summary', statistics: 'optional', withFinishedPods: true },
    io,
  );
  const { histories, pods, peaksBytes, warnings } = loadHistory(node, Date.now());
  const agent = node.pods.find(isAgentPod);
  return {
    histories: histories.filter(filter.passes),
    pods: pods.filter(({ pod }) => filter.passes(workloadContainer(pod, ''))),
    others: filter.words === '' ? nodeAdvice({ ...loadNodeSizes(node, io), peaksBytes }) : [],
    agentPod: node.root === undefined ? agent && podName(agent) : undefined,
    warnings: [
      ...node.warnings,
      ...strayWarnings(node.root && findStrayProcesses(node.root.cgroups)),
      ...warnings,
    ],
  };
}
