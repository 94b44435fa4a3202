import { existsSync } from 'node:fs';

/** The path of the stop file in a state directory, if an operator has created it. */
export function findStopFile(stateFolder: string): string | undefined {
  const path = `${stateFolder}/stop-evictions`;
  return existsSync(path) ? path : undefined;
}
