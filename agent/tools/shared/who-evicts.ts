import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { kubeletEvidenceOf } from '#agent/inputs/kubelet-evidence.ts';
import { nobodyEvicts } from '#agent/text/verdict.ts';
import { readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { stateDirectoryOf } from './first-tick.ts';
import type { LoadedNode } from './load-node.ts';

/** Whether the node has a kubelet, and the policy has that kubelet's thresholds and order. */
export function isKubeletsPolicy(node: LoadedNode, policy: EvictionPolicy): boolean {
  const hasKubelet = (kubeletEvidenceOf(node) ?? node.summary) !== undefined;
  return hasKubelet && policy.hasOwnThresholds !== true && policy.evictsGrowingPod !== true;
}

/**
 * Whether neither an agent nor a kubelet is known to carry out the evictions that a command predicts. Asks the agent, if one holds
 * the lock.
 */
export async function areEvictionsHypothetical(node: LoadedNode, policy: EvictionPolicy): Promise<boolean> {
  const directory = stateDirectoryOf(node);
  const lock = directory === undefined ? undefined : readLockStatus(directory);
  if (directory === undefined || lock?.kind !== 'taken') return !isKubeletsPolicy(node, policy);
  const { findRunningAgent } = await import('./running-agent.ts');
  const found = await findRunningAgent(directory, lock.listen ?? node.nodeqos.listen);
  const agent = found.kind === 'answers' ? found.memory.view : found.kind === 'silent' ? found.view : null;
  return nobodyEvicts(agent, isKubeletsPolicy(node, policy));
}
