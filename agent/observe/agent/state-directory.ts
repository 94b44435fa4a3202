import { existsSync, readFileSync, statSync } from 'node:fs';
import { rootRelative } from '#cgroup/tree/file-tree.ts';
import type { NodeRoot } from '../node/root.ts';

export const DEFAULT_STATE_DIRECTORY = '/var/lib/nodeqos';

/** Resolves `stateDir` inside the root; undefined for a capture, which has no state. */
export function stateDirectoryIn({ kind, capture, files }: NodeRoot, stateDir: string): string | undefined {
  if (kind === 'archive' || capture !== undefined) return undefined;
  return files.nameOf(rootRelative(stateDir));
}

/**
 * The file in which the systemd service's agent records its `stateDir` for `reset --after-stop`, since nodeqos.yaml can change or
 * break while the agent runs. systemd keeps the runtime directory until that command has ended. Undefined outside the service.
 */
export function stateDirNotePath(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const [directory = ''] = env['RUNTIME_DIRECTORY']?.split(':') ?? [];
  return directory === '' ? undefined : `${directory}/state-dir`;
}

/** The `stateDir` that the agent recorded at `stateDirNotePath`; undefined if there is no such record. */
export function notedStateDir(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const path = stateDirNotePath(env);
  try {
    return (path && readFileSync(path, 'utf8')) || undefined;
  } catch {
    return undefined;
  }
}

/** The path of the stop file in a state directory, if an operator has created it. */
export function findStopFile(stateDirectory: string): string | undefined {
  const path = `${stateDirectory}/stop-evictions`;
  return existsSync(path) ? path : undefined;
}

/** Whether this user can check for the stop file. The state directory may be accessible only to root. */
export function canSeeStopFile(stateDirectory: string): boolean {
  try {
    statSync(`${stateDirectory}/.`, { throwIfNoEntry: false });
    return true;
  } catch {
    return false;
  }
}

/**
 * The remedy if root cannot use a state directory because another user owns it. The systemd service leaves the directory owned by its
 * own user, and the DaemonSet has no CAP_DAC_OVERRIDE.
 */
export function foreignOwnerRemedy(stateDirectory: string): string | undefined {
  try {
    const { uid } = statSync(stateDirectory);
    return uid === 0 || process.geteuid?.() !== 0
      ? undefined
      : `it belongs to user ${uid}, as after the systemd service; stop that service, and run chown -R root: ${stateDirectory} on the node`;
  } catch {
    return undefined;
  }
}
