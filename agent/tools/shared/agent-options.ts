// Compares a command's options with those of the running agent, which its lock file records. Without this, a command could answer
// for settings that the agent does not use.
import { accessSync, constants, statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { ConfigurationFiles, NodeParams } from '#agent/inputs/params.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { listed } from '#agent/text/sentences.ts';
import { type LockStatus, readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';
import { defined } from '#config/text/defined.ts';

/** The settings that a command has read, and the files that it read them from. */
type ReadNode = Pick<NodeSetup, 'root' | 'nodeqos' | 'files'>;

const FILE_OPTIONS = [
  ['nodeqos', '--config'],
  ['kubelet', '--kubelet-config'],
  ['kubeletDropIns', '--kubelet-config-dir'],
] as const;

const PLAN_OPTIONS = [
  ['throttlingFactor', '--throttling-factor'],
  ['reservationPolicy', '--reservation-policy'],
  ['protection', '--protection'],
] as const;

/** The agent's options that this command lacks and can use; undefined if there are none. */
export function adoptableOptions(node: ReadNode, own: ConfigurationFiles): ConfigurationFiles | undefined {
  const files = otherFiles(node, own).filter(({ path }) => isReadable(path));
  const options = {
    ...Object.fromEntries(files.map(({ key, path }) => [key, path])),
    ...defined({ profile: otherProfile(node, own) }),
  };
  return Object.keys(options).length === 0 ? undefined : options;
}

/** Warns about each configuration file and profile that the running agent uses and this command does not. */
export function agentOptionWarnings(node: ReadNode, own: ConfigurationFiles): readonly Warning[] {
  const ofFiles = otherFiles(node, own).map(({ option, path }) => {
    const remedy = isReadable(path)
      ? `add ${option} ${path} to match it`
      : `that cannot be read from here, so give a copy with ${option}, or run this where the agent runs`;
    const message = `the running agent reads its settings from ${path}, and this answer does not; ${remedy}`;
    return warning('agent-settings-differ', message);
  });
  const profile = otherProfile(node, own);
  if (profile === undefined) return ofFiles;
  const message = `the running agent uses a different profile; add --profile ${profile} to match it`;
  return [...ofFiles, warning('agent-profile-differs', message)];
}

/** Like `agentOptionWarnings`, for the options that change only the plan. */
export function agentPlanWarnings(node: ReadNode, { policy }: NodeParams): readonly Warning[] {
  const lock = lockOf(node);
  const options = PLAN_OPTIONS.flatMap(([key, option]) => {
    const value = lock?.kind === 'taken' ? lock.policy?.[key] : undefined;
    return value === undefined || policy[key] !== undefined ? [] : `${option} ${value}`;
  });
  const message = `the running agent plans other values; add ${listed(options)} to match it`;
  return options.length === 0 ? [] : [warning('agent-settings-differ', message)];
}

/**
 * Warns if a stopped agent used another profile, since the cgroup values that it wrote are still in place. `last` is that profile,
 * from the audit log.
 */
export function stoppedAgentWarnings(node: ReadNode, last: Profile | undefined): readonly Warning[] {
  if (last === undefined || last === node.nodeqos.profile || lockOf(node)?.kind !== 'free') return [];
  const message = `the agent that last ran here was started with the profile ${last}, and this answer is for the profile ${node.nodeqos.profile}; add --profile ${last} to match it`;
  return [warning('agent-profile-differs', message)];
}

function otherProfile(node: ReadNode, own: ConfigurationFiles): Profile | undefined {
  const lock = own.profile === undefined ? lockOf(node) : undefined;
  return lock?.kind === 'taken' && lock.profile !== node.nodeqos.profile ? lock.profile : undefined;
}

interface AgentFile {
  readonly key: (typeof FILE_OPTIONS)[number][0];
  readonly option: string;
  readonly path: string;
}

/**
 * The configuration files that the running agent uses but this command did not read. A file is left out if the command was given
 * its own file for the same option.
 */
function otherFiles(node: ReadNode, own: ConfigurationFiles): readonly AgentFile[] {
  const lock = lockOf(node);
  const read = Object.values(node.files).flatMap((file: string | undefined) => (file ? resolve(file) : []));
  return FILE_OPTIONS.flatMap(([key, option]) => {
    const path = lock?.kind === 'taken' ? lock.files?.[key] : undefined;
    return path === undefined || own[key] !== undefined || read.includes(path) ? [] : { key, option, path };
  });
}

/** Paths that refer to a different file in each process. */
const PER_PROCESS = /^\/(?:dev\/(?:stdin$|fd\/)|proc\/self\/)/;

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    const stat = statSync(path);
    return !PER_PROCESS.test(path) && (stat.isFile() || stat.isDirectory());
  } catch {
    return false;
  }
}

function lockOf({ root, nodeqos }: Pick<ReadNode, 'root' | 'nodeqos'>): LockStatus | undefined {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  return directory === undefined ? undefined : readLockStatus(directory);
}
