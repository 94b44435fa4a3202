import { accessSync, constants, readdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { foreignOwnerRemedy } from '#agent/observe/agent/state-directory.ts';
import { isSharedDirectory, isWritableByOthers } from '#cgroup/disk/directories.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { DEFAULT_SOCKETS } from '#cgroup/tree/runtimes.ts';
import type { OwnUser, SocketFacts, StateDirectoryFacts } from '../rules/facts.ts';

/**
 * Returns undefined if a path is writable, else the errno name. access(2) checks the real user and ignores capabilities, so EACCES
 * is disregarded if `hasDacOverride` is set. Nothing is opened.
 */
export function writeAccessError(path: string, hasDacOverride: boolean): string | undefined {
  return accessError(path, constants.W_OK, hasDacOverride);
}

/** Like `writeAccessError`, for reading. */
export function readAccessError(path: string, hasDacOverride: boolean): string | undefined {
  return accessError(path, constants.R_OK, hasDacOverride);
}

function accessError(path: string, mode: number, hasDacOverride: boolean): string | undefined {
  try {
    accessSync(path, mode);
    return undefined;
  } catch (error) {
    const code = errorCode(error);
    return code === 'EACCES' && hasDacOverride ? undefined : code;
  }
}

/** Whether nodeqos could use or create this state directory. Nothing is created. */
export function probeStateDirectory(path: string, hasDacOverride: boolean): StateDirectoryFacts {
  const what = kindOf(path);
  if (what === 'folder')
    return {
      path,
      state: stateOf(writeAccessError(path, hasDacOverride), 'writable'),
      ...riskOf(path),
      ownerRemedy: foreignOwnerRemedy(path),
    };
  if (what === 'other') return { path, state: 'no-folder' };
  if (what !== 'missing') return { path, state: { code: what.code } };
  let nearest = dirname(path);
  while (kindOf(nearest) === 'missing' && nearest !== dirname(nearest)) nearest = dirname(nearest);
  return { path, state: stateOf(writeAccessError(nearest, hasDacOverride), 'to-be-made') };
}

/** A different owner alone is no risk: root may be checking the service user's directory. */
function riskOf(path: string): Pick<StateDirectoryFacts, 'risk'> {
  try {
    const directory = statSync(path);
    if (isWritableByOthers(directory)) return { risk: 'writable-by-others' };
    const hasLinks = readdirSync(path, { withFileTypes: true }).some((entry) => entry.isSymbolicLink());
    return hasLinks && isSharedDirectory(directory) ? { risk: 'foreign-links' } : {};
  } catch {
    // The directory is unreadable, which `state` already reports.
    return {};
  }
}

function stateOf(
  whyUnavailable: string | undefined,
  otherwise: 'writable' | 'to-be-made',
): 'writable' | 'to-be-made' | { readonly code: string } {
  return whyUnavailable === undefined ? otherwise : { code: whyUnavailable };
}

function kindOf(path: string): 'folder' | 'other' | 'missing' | { readonly code: string } {
  try {
    const found = statSync(path, { throwIfNoEntry: false });
    if (found === undefined) return 'missing';
    return found.isDirectory() ? 'folder' : 'other';
  } catch (error) {
    const code = errorCode(error);
    return code === 'ENOTDIR' ? 'missing' : { code };
  }
}

/** Numbers of capabilities that nodeqos can use (linux/capability.h). */
const CAPABILITIES = [
  ['CAP_DAC_OVERRIDE', 1n],
  ['CAP_KILL', 5n],
  ['CAP_SYS_RESOURCE', 24n],
] as const;

/** The effective user and capabilities of this process by /proc/self/status; undefined if it is missing. */
export function readOwnUser(files: Pick<FileTree, 'readFile'>): OwnUser | undefined {
  const text = textOf(files, 'proc/self/status');
  const [, uid] = /^Uid:\t\d+\t(\d+)\t/m.exec(text) ?? [];
  const [, hex] = /^CapEff:\t([0-9a-f]+)$/m.exec(text) ?? [];
  if (uid === undefined || hex === undefined) return undefined;
  const effective = BigInt(`0x${hex}`);
  const capabilities = CAPABILITIES.filter(([, bit]) => (effective & (1n << bit)) !== 0n);
  return { uid: Number(uid), capabilities: capabilities.map(([name]) => name) };
}

/** A candidate runtime socket, and where its path comes from. */
export type NamedSocket = Pick<SocketFacts, 'path' | 'runtime' | 'from'>;

const DEFAULT_CANDIDATES: readonly NamedSocket[] = DEFAULT_SOCKETS.map((socket) => ({
  ...socket,
  from: 'usual-place',
}));

/**
 * Checks which sockets exist and whether this user has the write permission needed to connect. No connection is made. The
 * `configured` sockets come first, followed by any default paths that are not among them.
 */
export function runtimeSockets(
  configured: readonly NamedSocket[],
  hasDacOverride: boolean,
): readonly SocketFacts[] {
  const named = configured.map((socket) => ({
    ...socket,
    runtime: DEFAULT_CANDIDATES.find((one) => isSameSocket(one, socket))?.runtime ?? socket.runtime,
  }));
  const others = DEFAULT_CANDIDATES.filter((one) => !named.some((socket) => isSameSocket(one, socket)));
  return [...named, ...others].map((socket) => ({
    ...socket,
    state: socketState(socket.path, hasDacOverride),
  }));
}

/** /var/run is a link to /run. */
function isSameSocket(a: NamedSocket, b: NamedSocket): boolean {
  return a.path.replace(/^\/var(?=\/run\/)/, '') === b.path.replace(/^\/var(?=\/run\/)/, '');
}

function socketState(path: string, hasDacOverride: boolean): SocketFacts['state'] {
  try {
    const found = statSync(path, { throwIfNoEntry: false });
    if (found === undefined) return 'missing';
    if (!found.isSocket()) return 'no-socket';
    return writeAccessError(path, hasDacOverride) === undefined ? 'open' : 'denied';
  } catch (error) {
    const code = errorCode(error);
    return code === 'ENOTDIR' ? 'missing' : 'denied';
  }
}
