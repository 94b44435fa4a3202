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
