import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { type LockStatus, readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';

/** The `--profile` that the running agent was started with, unless nodeqos.yaml has the same one. */
export function differingAgentProfile(node: NodeSetup): Profile | undefined {
  const lock = lockOf(node);
  return lock?.kind === 'taken' && lock.profile !== node.nodeqos.profile ? lock.profile : undefined;
}

function lockOf({ root, nodeqos }: NodeSetup): LockStatus | undefined {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  return directory === undefined ? undefined : readLockStatus(directory);
}

/** What an agent wrote outlasts it, so its profile still explains the values. `last` is from the audit log. */
export function stoppedAgentWarnings(node: NodeSetup, last: Profile | undefined): readonly Warning[] {
  if (last === undefined || last === node.nodeqos.profile || lockOf(node)?.kind !== 'free') return [];
  const message = `the agent that last ran here was started with the profile ${last}, and this answer is for the profile ${node.nodeqos.profile}; add --profile ${last} to match it`;
  return [warning('agent-profile-differs', message)];
}

export function agentProfileWarnings(profile: Profile | undefined): readonly Warning[] {
  if (profile === undefined) return [];
  const message = `the running agent uses a different profile; add --profile ${profile} to match it`;
  return [warning('agent-profile-differs', message)];
}
