import { absoluteAllocatableBytes } from '../../../cgroup/memory-qos/allocatable.ts';
import { flatKeyedValue } from '../../../cgroup/tree/parse.ts';
import type { Warning } from '../../../cgroup/warning.ts';
import { API_VERSION } from '../../../config/api-version.ts';
import { derivedThresholds } from '../../../config/eviction/derived.ts';
import { PROTECT } from '../../../config/nodeqos/profile.ts';
import { parseDuration } from '../../../config/numbers/duration.ts';
import { amountIn } from '../../../config/numbers/percent.ts';
import { quantityToInteger, ZERO } from '../../../config/numbers/quantity.ts';
import { thresholdsBehindKubelet } from '../../decide/eviction/thresholds/behind-kubelet.ts';
import { memoryHeadroom } from '../../decide/eviction/thresholds/memory-headroom.ts';
import { podName } from '../../decide/pods/pod.ts';
import { podMemoryRequestBytes } from '../../decide/pods/resources.ts';
import { type AdviceReport, adviceReport, MIN_WATCHED_MS } from '../../decide/sizing/advice.ts';
import { type NodeSizes, nodeAdvice } from '../../decide/sizing/node-advice.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadHistory } from '../../inputs/history.ts';
import { type LoadedNode, loadNode } from '../../inputs/load-node.ts';
import type { LoadContext, NodeParams } from '../../inputs/params.ts';
import { readNodeFacts, thresholdsOf } from '../../inputs/thresholds.ts';
import { loadOutsideBytes, loadReadings, warnIfStale } from '../../inputs/usage.ts';
import { reportWarnings } from '../../io.ts';
import { readHiddenMemory } from '../../observe/node/own-memory.ts';
import { findStrayProcesses } from '../../observe/pods/stray-processes.ts';
import { isDnsSubdomain } from '../../text/dns-subdomain.ts';
import { defineCommand } from '../console/command.ts';
import { printDocument } from '../console/print.ts';
import { CLUSTER_OPTIONS, NODE_OPTIONS, OUTPUT_OPTIONS, STATS_OPTIONS } from '../options.ts';
import { nodeParams, optionValue } from '../parse-params.ts';
import { adviceText, basisText } from './advice-text.ts';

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
    const { agentPod, warnings, ...report } = await adviseNode(nodeParams(args), minWatchedMs, io);
    reportWarnings(io, warnings);
    printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'Advice', ...report, warnings }, () => {
      const entries = adviceText(
        report,
        { most: args.all ? Infinity : ON_ONE_SCREEN, rest: '--all lists them' },
        io,
      );
      const [namespace = '', pod = ''] = agentPod?.split('/') ?? [];
      const basis = [namespace, pod].every(isDnsSubdomain)
        ? `${basisText(report, "The node's agent has a history:", io)}    kubectl -n ${namespace} exec ${pod} -- nodeqos advise\n`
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
    { pods: 'required', cgroups: 'unless-summary', statistics: 'required' },
    context,
  );
  const { histories, peaksBytes, nowMs, warnings } = loadHistory(node, Date.now());
  const agent = node.pods.find(({ labels }) => labels.get('app.kubernetes.io/name') === 'nodeqos');
  return {
    ...adviceReport(histories, nodeAdvice({ ...sizesOf(node, context), peaksBytes }), {
      minWatchedMs,
      nowMs,
    }),
    agentPod: node.root === undefined ? agent && podName(agent) : undefined,
    warnings: [...node.warnings, ...warnings],
  };
}

function sizesOf(node: LoadedNode, context: LoadContext): Omit<NodeSizes, 'peaksBytes'> {
  const { root, kubelet, nodeqos, machine, pods } = node;
  const { readings } = loadReadings(node);
  warnIfStale(node, readings, context);
  const capacityBytes = machine.memoryCapacityBytes ?? readings.get('memory.available')?.capacity;
  const facts = { ...readNodeFacts(node), capacityBytes };
  const hidden = root && readHiddenMemory(root);
  const [derived] = derivedThresholds(
    kubelet.evictionThresholds,
    facts,
    PROTECT.eviction.availability,
  ).filter(({ signal }) => signal === 'memory.available');
  const requests = pods.map(podMemoryRequestBytes).filter((bytes) => bytes > 0n);
  return {
    allocatableBytes: capacityBytes && absoluteAllocatableBytes(capacityBytes, kubelet),
    outsideBytes: outsideBytesOf(node),
    kubeReservedBytes: quantityToInteger(kubelet.kubeReserved.get('memory') ?? ZERO),
    systemReservedBytes: quantityToInteger(kubelet.systemReserved.get('memory') ?? ZERO),
    headroom:
      capacityBytes === undefined
        ? undefined
        : memoryHeadroom(thresholdsOf(node, readings), { ...hidden, capacityBytes }, nodeqos.eviction),
    uselessThresholds: thresholdsBehindKubelet(kubelet, nodeqos, facts),
    profile:
      nodeqos.profile === 'protect' || derived === undefined
        ? undefined
        : {
            protectedPods: requests.length,
            protectedBytes: requests.reduce((sum, bytes) => sum + bytes, 0n),
            thresholdBytes: amountIn(derived.value, capacityBytes ?? 0n),
          },
  };
}

/** The root's statistics less those of kubepods. Where pods have processes outside it, those would count as the system's. */
function outsideBytesOf(node: LoadedNode): bigint | undefined {
  const { root, layout } = node;
  if (root === undefined) return loadOutsideBytes(node);
  const heldIn = (path: string): bigint | undefined => {
    const read = root.cgroups.readFile(path);
    const text = read.kind === 'read' ? read.text : '';
    const anon = flatKeyedValue(text, 'anon');
    return anon === undefined ? undefined : anon + (flatKeyedValue(text, 'shmem') ?? 0n);
  };
  const [all, ofPods] = [heldIn('memory.stat'), heldIn(`${layout.kubepods}/memory.stat`)];
  return all === undefined || ofPods === undefined || findStrayProcesses(root.cgroups) !== undefined
    ? undefined
    : all - ofPods;
}
