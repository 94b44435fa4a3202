import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import {
  type MemoryQosPlan,
  memoryQosPlan,
} from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { type MemoryLeft, memoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { foreignListWarnings } from '#agent/decide/pods/list-coverage.ts';
import { ownerName } from '#agent/decide/pods/pod.ts';
import { strayWarnings } from '#agent/decide/pods/stray-processes.ts';
import { Failure } from '#agent/exit.ts';
import { factorWarnings, profileWarnings } from '#agent/inputs/node-setup.ts';
import type { ClusterTarget, LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { readSummaryText } from '#agent/inputs/summary.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { liveCgroups } from '#agent/observe/node/machine.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import { humanBytes } from '#agent/text/human.ts';
import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import { AGENT_COMMAND, readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import { type CgroupSnapshot, readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { podWarning, type Warning, warning } from '#cgroup/warning.ts';
import { type Journal } from '#cgroup/write/journal.ts';
import { raisedFromBytes, temporaryRecords } from '#cgroup/write/temporary.ts';
import { configuredThresholds, memoryQosPolicy, reliefScope } from '#config/policy.ts';
import { agentPlanWarnings } from '../shared/agent-options.ts';
import { coverageOf, type LoadedNode, loadNode, requireCapacity } from '../shared/load-node.ts';
import { loadReadings, loadReportedMemory, warnIfStale } from '../shared/usage.ts';

/** A plan, and the cgroup snapshot that it was made from. The snapshot is undefined offline. */
export interface PlanWithSnapshot {
  readonly plan: MemoryQosPlan;
  readonly snapshot: CgroupSnapshot | undefined;
}

/** `nodeqos plan`. Throws Failure. */
export async function loadPlan(
  params: NodeParams,
  context: LoadContext,
  acceptsApplied = false,
): Promise<{ readonly plan: MemoryQosPlan; readonly node: LoadedNode }> {
  const { cluster, stats } = params;
  const statistics = stats === undefined ? {} : ({ statistics: 'required' } as const);
  const loaded = await loadNode(
    params,
    { pods: 'required', cgroups: 'required', cgroupPaths: true, ...statistics },
    context,
  );
  const node = await forPlanning(loaded, params);
  checkSummary(node, context);
  let { plan } = planOfNode(node);
  // Fetch usage only if the plan sets a memory.high to compare it with.
  if (cluster !== undefined && stats === undefined && plan.throttling.cgroups.length > 0) {
    ({ plan } = planOfNode(await withFetchedSummary(node, cluster, context)));
  }
  if (acceptsApplied && plan.summary.write > 0) plan = alreadyAppliedPlan(node, params) ?? plan;
  return { plan, node };
}

/** Whether an agent will keep the planned values up to date. */
type Upkeep = Pick<PlanInputs, 'hasAgent' | 'withoutAgent'>;

/** Adds the warnings and the facts about the agent that only planning needs. */
export async function forPlanning<T extends LoadedNode>(node: T, params: NodeParams): Promise<T & Upkeep> {
  const { policy } = params;
  const warnings = [...node.warnings, ...agentPlanWarnings(node, params), ...factorWarnings(node, policy)];
  return { ...node, warnings, hasAgent: await hasEnforcingAgent(node), withoutAgent: policy.withoutAgent };
}

/**
 * Whether an enforcing agent is running. Always false unless `protection` is `safe`, since no other plan depends on a running
 * agent.
 */
export async function hasEnforcingAgent({ root, nodeqos, policy }: LoadedNode): Promise<boolean> {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  if (directory === undefined || !policy.scheme.isSafe) return false;
  const lock = readLockStatus(directory);
  if (lock.kind !== 'taken') return false;
  const { findRunningAgent } = await import('../shared/running-agent.ts');
  const found = await findRunningAgent(directory, lock.listen ?? nodeqos.listen);
  return found.kind === 'answers' && found.memory.view.mode === 'enforce';
}

/**
 * The policy for `apply` and for `plan -o sh`. It differs from the agent's because, under `protect`, only the agent writes
 * memory.high.
 */
export function policyOfApply(
  { kubelet, nodeqos }: LoadedNode,
  { policy }: NodeParams,
): LoadedNode['policy'] {
  return memoryQosPolicy(kubelet, nodeqos, { ...policy, withoutAgent: true });
}

/**
 * The plan that `apply` would make, if the node already matches it. Under `protect`, `apply` leaves memory.high and the protection
 * cap to the agent, so such a node also counts as up to date.
 */
function alreadyAppliedPlan(node: LoadedNode, params: NodeParams): MemoryQosPlan | undefined {
  const policy = policyOfApply(node, params);
  const throttlesAlike = policy.memoryThrottlingFactor === node.policy.memoryThrottlingFactor;
  if (throttlesAlike && !policy.scheme.capsLow) return undefined;
  const warnings = [...profileWarnings({ ...node, policy }, {}), ...node.warnings];
  const { plan } = planOfNode({ ...node, policy, warnings, withoutAgent: true });
  return plan.summary.write === 0 ? plan : undefined;
}

/** Warns if the node's summary is stale. Throws Failure 65 if it is malformed or belongs to another node. */
function checkSummary(node: LoadedNode, context: LoadContext): void {
  if (node.summary !== undefined) warnIfStale(node, readSummaryText(node.summary, node).readings, context);
}

/** The planned values do not depend on usage, so a failure to fetch the statistics is only a warning. */
async function withFetchedSummary(
  node: LoadedNode,
  cluster: ClusterTarget,
  context: LoadContext,
): Promise<LoadedNode> {
  const without = ({ message }: Failure): LoadedNode => ({
    ...node,
    warnings: [...node.warnings, warning('summary-unavailable', `usage is not known: ${message}`)],
  });
  const { fetchSummary } = await import('../shared/from-cluster.ts');
  const summary = await fetchSummary(cluster, context);
  if (summary instanceof Failure) return without(summary);
  try {
    checkSummary({ ...node, summary }, context);
    return { ...node, summary };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return without(error);
  }
}

/**
 * Reads the cgroup tree, unless offline, and plans. Writes nothing. Throws Failure 64 or 69 if a value depends on an
 * unknown memory capacity.
 */
export function planOfNode(node: LoadedNode & Upkeep): PlanWithSnapshot {
  const { root, kubelet, nodeqos, policy, layout, machine } = node;
  const snapshot =
    root === undefined
      ? undefined
      : readCgroupSnapshot(root.cgroups, {
          layout,
          reserved: reservedCgroups(kubelet, layout).map(({ cgroup }) => cgroup),
          workingSets: policy.scheme.isSafe,
        });
  const coverage = coverageOf(node);
  const { journal, keepsReliefs, warnings = [] } = journalForPlan(node);
  const plan = memoryQosPlan({
    pods: node.pods,
    kubelet,
    policy,
    thresholds: configuredThresholds(kubelet, nodeqos),
    machine,
    nodeObject: node.nodeObject,
    layout,
    snapshot,
    tree: root?.cgroups,
    journal,
    keepsReliefs,
    hasAgent: node.hasAgent,
    withoutAgent: node.withoutAgent,
    isFake: root?.isFake,
    reportedMemory: loadReportedMemory(node),
    left: memoryLeftOf(node),
    hasRelief: reliefScope(nodeqos) !== 'none',
    unlistedPods: coverage.unlisted.length,
    warnings: [
      ...node.warnings,
      ...foreignListWarnings(coverage),
      ...strayWarnings(root && findStrayProcesses(root.cgroups)),
      ...warnings,
    ],
  });
  // Fail if a value depends on an unknown capacity: memory.high would otherwise be `max`, which looks like a valid plan.
  if (plan.entries.some(({ needsCapacity }) => needsCapacity === true)) {
    requireCapacity(node);
  }
  return { plan, snapshot };
}

/** The node's remaining memory, measured as the agent does. Only the services' protection and the protection cap depend on it. */
function memoryLeftOf(node: LoadedNode): MemoryLeft | undefined {
  const { root, policy } = node;
  if (root === undefined || !(policy.scheme.protectsServices || policy.scheme.capsLow)) return undefined;
  return memoryLeft(loadReadings(node).readings, []);
}

/**
 * Reads the journal of this boot, in which a plan finds the original values to restore after an override was removed. A plan also
 * works without the journal.
 */
export function journalForPlan({ root, nodeqos, policy }: LoadedNode): {
  readonly journal?: Journal;
  readonly keepsReliefs?: boolean;
  readonly warnings?: readonly Warning[];
} {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  if (root === undefined || directory === undefined) return {};
  const read = readJournalFile(directory, liveCgroups(root));
  if (read.kind === 'read') {
    const { journal } = read.reading;
    const lock = readLockStatus(directory);
    const keepsReliefs = lock.kind === 'taken' && lock.command === AGENT_COMMAND;
    return { journal, keepsReliefs, warnings: keepsReliefs ? [] : reliefWarnings(journal) };
  }
  if (read.kind === 'missing' || policy.overrides === undefined) return {};
  return {
    warnings: [
      warning(
        'journal-not-read',
        `the plan does not show what removed overrides would restore: ${read.message}`,
      ),
    ],
  };
}

/** Warns about containers whose memory.high a stopped agent has left raised, since the plan would lower it again. */
function reliefWarnings(journal: Journal): readonly Warning[] {
  return temporaryRecords(journal).flatMap((record) => {
    const { owner } = record;
    const plannedBytes = raisedFromBytes(record);
    if (plannedBytes === undefined || owner === undefined) return [];
    const pod = ownerName(owner);
    const name = owner.container === null ? pod : `${pod} (${owner.container})`;
    const message = `${name} is relieved: to prevent a stall, nodeqos run raised its memory.high above the planned ${humanBytes(plannedBytes)} before it stopped`;
    return [podWarning('high-relieved', pod, message)];
  });
}
