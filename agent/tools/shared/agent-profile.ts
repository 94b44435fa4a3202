import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';

/** The `--profile` that the running agent was started with, unless nodeqos.yaml has the same one. */
export function differingAgentProfile({ root, nodeqos }: NodeSetup): Profile | undefined {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  const lock = directory === undefined ? undefined : readLockStatus(directory);
  return lock?.kind === 'held' && lock.profile !== nodeqos.profile ? lock.profile : undefined;
}

export function agentProfileWarnings(profile: Profile | undefined): readonly Warning[] {
  if (profile === undefined) return [];
  const message = `the running agent uses a different profile; add --profile ${profile} to match it`;
  return [warning('agent-profile-differs', message)];
}
