import { existsSync } from 'node:fs';

/** The path of the stop file in a state directory, if an operator has created it. */
export function findStopFile(stateDirectory: string): string | undefined {
  const path = `${stateDirectory}/stop-evictions`;
  return existsSync(path) ? path : undefined;
}
