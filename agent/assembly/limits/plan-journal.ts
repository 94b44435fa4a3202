import { readJournalFile } from '../../../cgroup/disk/journal-file.ts';
import { type Warning, warning } from '../../../cgroup/warning.ts';
import type { Journal } from '../../../cgroup/write/journal.ts';
import type { LoadedNode } from '../../inputs/load-node.ts';
import { stateDirectoryIn } from './state-directory.ts';

/** The journal of this boot, from which a plan takes the original values of removed overrides. A plan also works without it. */
export function journalForPlan({ root, nodeqos, machine, policy }: LoadedNode): {
  readonly journal?: Journal;
  readonly warnings?: readonly Warning[];
} {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  if (directory === undefined) return {};
  const read = readJournalFile(directory);
  if (read.kind === 'read') {
    const { journal } = read.reading;
    return journal.bootId === (machine.bootId ?? null) ? { journal } : {};
  }
  if (read.kind === 'missing' || policy.overrides === undefined) return {};
  return {
    warnings: [
      warning(
        'journal-not-read',
        `the plan does not show what removed overrides would restore: ${read.message}`,
      ),
    ],
  };
}
