import type { AgentView } from '#agent/model/agent-state.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

interface InspectedNode {
  readonly root: { readonly cgroups: FileTree; readonly capture?: unknown } | undefined;
  readonly layout: CgroupLayout;
  readonly nodeqos: NodeQosSettings;
}

/**
 * Whether the pods have a memory.low that no enforcing agent maintains, as after `apply` or a stop. `agent` is null if none is
 * running, and undefined if that is not known, as for a capture.
 */
export function hasUnattendedValues(
  { root, layout, nodeqos }: InspectedNode,
  agent: Pick<AgentView, 'mode'> | null | undefined,
): boolean {
  if (root === undefined || root.capture !== undefined || agent === undefined) return false;
  const isIdle = agent === null || !nodeqos.memoryQos.enabled || (agent.mode ?? nodeqos.mode) === 'dry-run';
  return isIdle && (parseLimit(textOf(root.cgroups, `${layout.kubepods}/memory.low`)) ?? 0n) !== 0n;
}
