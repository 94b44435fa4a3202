import { existsSync, statSync } from 'node:fs';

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
