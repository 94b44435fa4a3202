import { existsSync, statSync } from 'node:fs';
import type { NodeRoot } from '../node/root.ts';

export const DEFAULT_STATE_DIRECTORY = '/var/lib/nodeqos';

/** Resolves `stateDir` inside the root; undefined for a capture, which has no state. */
export function stateDirectoryIn(
  { stateDirectory, capture }: NodeRoot,
  stateDir: string,
): string | undefined {
  if (stateDirectory === undefined || capture !== undefined) return undefined;
  return `${stateDirectory.slice(0, -DEFAULT_STATE_DIRECTORY.length)}${stateDir}`;
}

/** The path of the stop file in a state directory, if an operator has created it. */
export function findStopFile(stateDirectory: string): string | undefined {
  const path = `${stateDirectory}/stop-evictions`;
  return existsSync(path) ? path : undefined;
}

/** Whether this user could tell that it exists: the state directory may be root's alone. */
export function canSeeStopFile(stateDirectory: string): boolean {
  try {
    statSync(`${stateDirectory}/.`, { throwIfNoEntry: false });
    return true;
  } catch {
    return false;
  }
}
