import { Failure } from '#agent/exit.ts';
import { memoryQosSetupOf } from '#agent/inputs/node-setup.ts';
import type { ReportedAgentState } from '#agent/model/agent-state.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import { readContainers } from '#agent/observe/sizing/read-sample.ts';
import { planOfNode } from '#agent/tools/limits/load-plan.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { effectiveProtection } from '#cgroup/memory-qos/effective.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parsePodCgroup } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { type MemoryQosStatus, strainedContainers } from './memory-qos.rules.ts';

/** What is known of the running agent. */
interface AgentFacts {
  readonly isRunning: boolean;
  readonly state?: ReportedAgentState;
  readonly pods?: readonly OverviewPod[];
}

/** The agent knows its setup and its values. What is protected and throttled is read from the cgroup tree. */
export function readMemoryQosStatus(node: LoadedNode, agent: AgentFacts): MemoryQosStatus {
  const { root, layout, machine } = node;
  const setup = agent.state?.memoryQosSetup ?? memoryQosSetupOf(node);
  if (root?.cgroups.inodeOf(layout.kubepods) === undefined) return { setup };
  const sampled = { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes };
  const { protection, keepFree } = agent.state ?? {};
  const counts = setup.enabled ? valueCounts(node, agent) : undefined;
  return {
    setup,
    values: counts && { asPlanned: counts.keep, toWrite: counts.write },
    protected: {
      podsBytes: protectedPodBytes(root.cgroups, node),
      servicesBytes: protectedServiceBytes(root.cgroups, node),
    },
    protection,
    keepFree: keepFree?.keptBytes === undefined ? undefined : keepFree,
    keptFreeBytes: keepFree?.keptBytes,
    ...(node.podSnapshot && strainedContainers(readContainers(sampled, node.pods, 0), agent.pods)),
  };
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

/** Protection that a parent does not cover is not counted, nor a parent's surplus, which a pod only borrows. */
function protectedPodBytes(tree: FileTree, { layout, machine }: LoadedNode): bigint {
  const snapshot = readCgroupSnapshot(tree, { layout, reserved: [], workingSets: false });
  const options = { recursive: false, pageSizeBytes: machine.pageSizeBytes, planned: () => undefined };
  return effectiveProtection(snapshot, options)
    .filter(({ cgroup }) => parsePodCgroup(cgroup) !== undefined)
    .reduce((sum, { min, low }) => sum + greatest(min, low), 0n);
}

/** The top-level cgroups that hold no pods. */
function protectedServiceBytes(tree: FileTree, { layout }: LoadedNode): bigint {
  const listing = tree.readDirectory('');
  const groups = listing.kind === 'read' ? listing.directories : [];
  return groups
    .filter((cgroup) => cgroup !== layout.kubepods.split('/')[0])
    .reduce((sum, cgroup) => {
      const usedBytes = parseCounter(textOf(tree, `${cgroup}/memory.current`)) ?? 0n;
      const covered = ['memory.min', 'memory.low'].map((file) => {
        const limit = parseLimit(textOf(tree, `${cgroup}/${file}`)) ?? 0n;
        return limit === 'max' ? usedBytes : least(limit, usedBytes);
      });
      return sum + greatest(0n, ...covered);
    }, 0n);
}
