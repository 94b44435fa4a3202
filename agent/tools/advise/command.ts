import type { Warning } from '../../../cgroup/warning.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { parseDuration } from '../../../config/numbers/duration.ts';
import { defineCommand } from '../../cli/console/command.ts';
import { CLUSTER_OPTIONS, NODE_OPTIONS, OUTPUT_OPTIONS, STATS_OPTIONS } from '../../cli/options.ts';
import { nodeParams, optionValue } from '../../cli/parse-params.ts';
import { podName } from '../../decide/pods/pod.ts';
import { EXIT, Failure } from '../../exit.ts';
import { kubectlFlags, type LoadContext, type NodeParams } from '../../inputs/params.ts';
import { reportWarnings } from '../../io.ts';
import { isDnsSubdomain } from '../../text/dns-subdomain.ts';
import { loadHistory } from '../shared/history.ts';
import { loadNode } from '../shared/load-node.ts';
import { printDocument } from '../shared/print.ts';
import { loadNodeSizes } from './node-sizes.ts';
import { type AdviceReport, adviceReport, MIN_WATCHED_MS } from './rules/advice.ts';
import { nodeAdvice } from './rules/node-advice.ts';
import { kubectlIn } from './rules/paste.ts';
import { adviceText, basisText } from './text.ts';

const ON_ONE_SCREEN = 6;

export const adviseCommand = defineCommand({
  signature: 'advise',
  summary: 'List risks and wrong requests and limits, with the values to set',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...STATS_OPTIONS,
    ...OUTPUT_OPTIONS,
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
    const params = nodeParams(args);
    const { agentPod, warnings, ...report } = await adviseNode(params, minWatchedMs, io);
    reportWarnings(io, warnings);
    printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'Advice', ...report, warnings }, () => {
      const entries = adviceText(
        report,
        { most: args.all ? Infinity : ON_ONE_SCREEN, rest: '--all lists them' },
        io,
      );
      const [namespace = '', pod = ''] = agentPod?.split('/') ?? [];
      const basis = [namespace, pod].every(isDnsSubdomain)
        ? `${basisText(report, "The node's agent has a history:", io)}    ${kubectlIn(namespace, kubectlFlags(params.cluster))} exec ${pod} -- nodeqos advise\n`
        : basisText(
            report,
            'The agent keeps a week of history, in dry-run too, which advise uses on its node.',
            io,
          );
      return entries === '' ? basis : `${entries}\n${basis}`;
    });
    return EXIT.ok;
  },
});

interface NodeAdvice extends AdviceReport {
  /** Seen from afar: `namespace/name` of the pod in which the node's agent runs, which has the history. */
  readonly agentPod?: string;
  readonly warnings: readonly Warning[];
}

/** `nodeqos advise`. Throws Failure. */
async function adviseNode(
  params: NodeParams,
  minWatchedMs: number,
  context: LoadContext,
): Promise<NodeAdvice> {
  const node = await loadNode(
    params,
    { pods: 'required', cgroups: 'unless-summary', statistics: 'optional' },
    context,
  );
  const { histories, peaksBytes, warnings } = loadHistory(node, Date.now());
  const agent = node.pods.find(({ labels }) => labels.get('app.kubernetes.io/name') === 'nodeqos');
  return {
    ...adviceReport(
      histories,
      nodeAdvice({ ...loadNodeSizes(node, context), peaksBytes }),
      minWatchedMs,
      kubectlFlags(params.cluster),
    ),
    agentPod: node.root === undefined ? agent && podName(agent) : undefined,
    warnings: [...node.warnings, ...warnings],
  };
}
