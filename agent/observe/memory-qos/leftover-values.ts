import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import { type LeftoverValues, leftoverValues } from '#cgroup/write/leftovers.ts';
import { liveCgroups } from '../node/machine.ts';
import type { NodeRoot } from '../node/root.ts';

/** Compares the journal with the cgroup tree. It only reads, so it needs no lock. */
export function readLeftoverValues(root: NodeRoot, stateDirectory: string): LeftoverValues {
  const read = readJournalFile(stateDirectory, liveCgroups(root));
  if (read.kind === 'read') return leftoverValues(read.reading.journal, root.cgroups);
  return read.kind === 'missing' ? { count: 0 } : { error: read.message };
}
