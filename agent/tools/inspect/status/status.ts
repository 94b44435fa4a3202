import { isDeepStrictEqual } from 'node:util';
import { lruWarnings, swappinessSupportOf } from '#agent/decide/memory-qos/lru-leak.ts';
import { reservationWarnings } from '#agent/decide/memory-qos/parent-limits.ts';
import { overStorageLimit } from '#agent/decide/overview/over-storage-limit.ts';
import { evictionQueue, situationOf, verdictEntry } from '#agent/decide/overview/queue.ts';
import { kubeletEvidenceOf } from '#agent/inputs/kubelet-evidence.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { parseStatsSource } from '#agent/inputs/stats-source.ts';
import type { ReportedAgentState } from '#agent/model/agent-state.ts';
import type { HostFacts } from '#agent/model/node.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import { isPlainDirectory } from '#agent/observe/node/cgroup2.ts';
import { hostFactsOf } from '#agent/observe/node/host.ts';
import { readMeminfo } from '#agent/observe/node/machine.ts';
import { readMemoryPressure } from '#agent/observe/node/node-counters.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { type FirstTick, firstTickOf, stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import { type LoadedNode, loadNode } from '#agent/tools/shared/load-node.ts';
import { addressInLock, findRunningAgent } from '#agent/tools/shared/running-agent.ts';
import { hasUnattendedValues } from '#agent/tools/shared/unattended.ts';
import { isKubeletsPolicy } from '#agent/tools/shared/who-evicts.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { defined } from '#config/text/defined.ts';
import { fetchOverview } from './agent-overview.ts';
import type { GapEvidence } from './memory-gap.rules.ts';
import { readMemoryQosStatus } from './memory-qos.ts';
import { type NodeMemoryPressure, type NodeStatus, nodeStatus, withAgentState } from './status.rules.ts';

export interface StatusParams extends NodeParams {
  /** Overrides the agent's address in its lock file and in nodeqos.yaml. */
  readonly listen?: string;
}

/** The status of a node at one moment. */
export interface NodeStatusReport {
  /** Whether a kubelet evicts by the thresholds that are shown. */
  readonly isKubeletsPolicy: boolean;
  readonly status: NodeStatus;
  readonly warnings: readonly Warning[];
  readonly root: NodeRoot | undefined;
  readonly hugepagesBytes: bigint | undefined;
  readonly gapEvidence: GapEvidence | undefined;
}

/** Samples the node once and queries its running agent. Throws Failure. */
export async function readNodeStatus(params: StatusParams, context: LoadContext): Promise<NodeStatusReport> {
  const node = await loadNode(
    params,
    { pods: 'optional', cgroups: 'unless-summary', statistics: 'required', usesAgentOptions: true },
    context,
  );
  const tick = firstTickOf(node, context);
  const { ofList, ofSignals } = tick.warnings;
  const observed = nodeStatus(tick.observation.readings, tick.policy.thresholds, nodeMemoryPressure(node));
  const known = await withAgent(observed, node, params.listen);
  // Continue without pods if an agent is running: its state matters most during an outage of the pod source.
  const { podsFailure } = node;
  if (podsFailure !== undefined && known.status.agent?.pid === undefined) throw podsFailure;
  const ofSource = podsFailure === undefined ? [] : [warning('pods-unavailable', podsFailure.message)];
  const ofLru = lruWarnings({
    ...node,
    isUnattended: hasUnattendedValues(node, known.status.agent),
    ...swappinessSupportOf(known.state),
  });
  const answer = known.address === undefined ? undefined : await fetchOverview(known.address, context.signal);
  const overview = typeof answer === 'string' ? undefined : answer;
  const agent = {
    isRunning: known.status.agent?.pid !== undefined,
    state: known.state,
    pods: overview?.pods,
  };
  return {
    status: {
      ...known.status,
      ...(verdictOfAgent(overview, known.status, replacesInputs(params, context.env)) ??
        ownVerdict(node, tick)),
      memoryQos: readMemoryQosStatus(node, agent),
      hasKubelet: (kubeletEvidenceOf(node) ?? node.summary) !== undefined,
    },
    warnings: [
      ...node.warnings,
      ...ofSource,
      ...ofList,
      ...ofSignals,
      ...ofLru,
      ...keepFreeWarnings(known.state),
      ...reservationWarnings(node, node.root?.cgroups),
      ...known.warnings,
    ],
    isKubeletsPolicy: isKubeletsPolicy(node, tick.policy),
    root: node.root,
    hugepagesBytes: node.machine.hugepagesBytes,
    gapEvidence: node.root && {
      meminfo: readMeminfo(node.root.files),
      isNested: node.machine.nesting?.hasOwnMeminfo === false,
      isPlainFiles: isPlainDirectory(node.root),
      isFromSummary: node.summary !== undefined,
    },
  };
}

/** `nodeqos status` adds facts about the host, which `top` does not read on every refresh. */
export async function readStatusWithHost(
  params: StatusParams,
  context: LoadContext,
): Promise<NodeStatusReport & { readonly host: HostFacts | undefined }> {
  const report = await readNodeStatus(params, context);
  return { ...report, host: report.root && (await hostFactsOf(report.root)) };
}

function keepFreeWarnings(state: ReportedAgentState | undefined): readonly Warning[] {
  const message =
    'most page cache is out of the reach of the agent, so protected pods can lose theirs when the node is full; nodeqos doctor says what you can do';
  return state?.keepFree?.limitedBy === 'unreachable-cache' ? [warning('lru-leaks', message)] : [];
}

function nodeMemoryPressure(node: LoadedNode): NodeMemoryPressure {
  const { root, machine } = node;
  return {
    ...defined({
      psi: root && (readMemoryPressure(root, machine) ?? null),
      memAvailableBytes: machine.memAvailableBytes,
    }),
  };
}

interface KnownStatus {
  readonly status: NodeStatus;
  readonly warnings: readonly Warning[];
  /** The address at which an agent answered. */
  readonly address?: string;
  readonly state?: ReportedAgentState;
}

type StatusVerdict = Pick<NodeStatus, 'verdict' | 'overStorageLimit' | 'assumes'>;

function verdictOfAgent(
  overview: NodeOverview | undefined,
  { agent }: NodeStatus,
  hasOtherInputs: boolean,
): StatusVerdict | undefined {
  // If the agent is withholding an eviction, its reasons are always shown, so use its verdict too: another could contradict them.
  const isWithholding = (agent?.withheld ?? []).length > 0;
  if (overview?.verdict === undefined || (hasOtherInputs && !isWithholding)) return undefined;
  return {
    verdict: overview.verdict,
    overStorageLimit: overview.overStorageLimit,
    assumes: overview.assumes,
  };
}

/** Computes the eviction verdict locally. `status` also works without pods, but then has no verdict. */
function ownVerdict({ podSnapshot }: LoadedNode, tick: FirstTick): StatusVerdict {
  if (podSnapshot === undefined) return {};
  const situation = situationOf(tick);
  return {
    verdict: verdictEntry(evictionQueue(situation)),
    overStorageLimit: overStorageLimit(situation),
    assumes: tick.assumes,
  };
}

async function withAgent(
  status: NodeStatus,
  node: LoadedNode,
  listen: string | undefined,
): Promise<KnownStatus> {
  const stateDirectory = stateDirectoryOf(node);
  if (stateDirectory === undefined) return { status, warnings: [] };
  const address = listen ?? addressInLock(stateDirectory) ?? node.nodeqos.listen;
  const found = await findRunningAgent(stateDirectory, address);
  switch (found.kind) {
    case 'none':
      return { status, warnings: [] };
    case 'answers':
      return {
        status: withAgentState(status, found.memory),
        address,
        state: found.memory,
        warnings: found.lockWarning === undefined ? [] : [warning('agent-without-lock', found.lockWarning)],
      };
    case 'silent':
      return {
        status: { ...status, agent: found.view },
        warnings: [warning('agent-silent', found.why)],
      };
    case 'unknown': {
      return { status: withoutAgent(status), warnings: [warning('agent-unknown', found.why)] };
    }
  }
}

/** An absent `agent` means that it is unknown whether one is running. */
function withoutAgent(status: NodeStatus): NodeStatus {
  const { agent, ...rest } = status;
  return agent === null ? rest : status;
}

/**
 * Whether the options select inputs other than the agent's. `--config` does not count, since it is how the agent is found. Nor do
 * inputs that the environment of the agent's pod sets.
 */
export function replacesInputs(
  { files, machine, pods, stats }: NodeParams,
  env: LoadContext['env'],
): boolean {
  const { NODEQOS_STATS: podsStats = '' } = env;
  const isPodsStats = podsStats !== '' && isDeepStrictEqual(stats, parseStatsSource(podsStats, '--stats'));
  const given = [
    files.areMounted === true ? undefined : (files.kubelet ?? files.kubeletDropIns),
    files.kubeletMinor,
    machine.nodeFile,
    machine.memoryCapacityBytes,
    machine.cgroupDriver,
    pods.source,
    isPodsStats ? undefined : stats,
  ];
  return given.some((value) => value !== undefined);
}
