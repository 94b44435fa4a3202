import { Failure } from '#agent/exit.ts';
import { memoryQosSetupOf } from '#agent/inputs/node-setup.ts';
import type { ReportedAgentState } from '#agent/model/agent-state.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import { readLeftoverValues } from '#agent/observe/memory-qos/leftover-values.ts';
import { readProtectedMemory } from '#agent/observe/overview/protected-memory.ts';
import { readContainers } from '#agent/observe/sizing/read-sample.ts';
import { planOfNode } from '#agent/tools/limits/load-plan.ts';
import { stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { type MemoryQosStatus, mostAffectedContainers } from './memory-qos.rules.ts';

interface AgentFacts {
  readonly isRunning: boolean;
  readonly state?: ReportedAgentState;
  readonly pods?: readonly OverviewPod[];
}

/**
 * The setup and the counts of values come from the running agent if it answers. Protected memory and throttling are read from the
 * cgroup tree.
 */
export function readMemoryQosStatus(node: LoadedNode, agent: AgentFacts): MemoryQosStatus {
  const { root, layout, machine } = node;
  const setup = agent.state?.memoryQosSetup ?? memoryQosSetupOf(node);
  if (root?.cgroups.inodeOf(layout.kubepods) === undefined) return { setup };
  const sampled = { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes };
  const { protection, keepFree } = agent.state ?? {};
  const snapshot = readCgroupSnapshot(root.cgroups, { layout, reserved: [], workingSets: false });
  const counts = setup.enabled ? valueCounts(node, agent) : undefined;
  return {
    setup,
    values: counts && { asPlanned: counts.keep, toWrite: counts.write },
    protected: readProtectedMemory(root.cgroups, snapshot, node),
    leftover: leftoverOf(node, agent),
    protection,
    keepFree: keepFree?.keptBytes === undefined ? undefined : keepFree,
    keptFreeBytes: keepFree?.keptBytes,
    ...(node.podSnapshot && mostAffectedContainers(readContainers(sampled, node.pods, 0), agent.pods)),
  };
}

function leftoverOf(node: LoadedNode, { state }: AgentFacts): MemoryQosStatus['leftover'] {
  const stateDirectory = stateDirectoryOf(node);
  if (state?.view.mode !== 'dry-run' || stateDirectory === undefined) return undefined;
  return node.root && readLeftoverValues(node.root, stateDirectory);
}

function valueCounts(
  node: LoadedNode,
  { isRunning, state }: AgentFacts,
): Readonly<Record<'keep' | 'write', number>> | undefined {
  if (state !== undefined) return state.memoryQos ?? undefined;
  if (node.podSnapshot === undefined) return undefined;
  try {
    return planOfNode({ ...node, hasAgent: isRunning && node.nodeqos.mode === 'enforce' }).plan.summary;
  } catch (error) {
    if (error instanceof Failure) return undefined;
    throw error;
  }
}
