import { readJournalFile } from '../../../cgroup/disk/journal-file.ts';
import { podWarning, type Warning, warning } from '../../../cgroup/warning.ts';
import { type Journal, pruneJournal } from '../../../cgroup/write/journal.ts';
import { raisedFromBytes, temporaryRecords } from '../../../cgroup/write/temporary.ts';
import { ownerName } from '../../decide/pods/pod.ts';
import type { LoadedNode } from '../../inputs/load-node.ts';
import { stateDirectoryIn } from '../../observe/agent/state-directory.ts';
import { humanBytes } from '../../text/human.ts';

/** The journal of this boot, from which a plan takes the original values of removed overrides. A plan also works without it. */
export function journalForPlan({ root, nodeqos, machine, policy }: LoadedNode): {
  readonly journal?: Journal;
  readonly warnings?: readonly Warning[];
} {
  const directory = root && stateDirectoryIn(root, nodeqos.stateDir);
  if (root === undefined || directory === undefined) return {};
  const read = readJournalFile(directory);
  if (read.kind === 'read') {
    const journal = pruneJournal(read.reading.journal, machine.bootId ?? null, (cgroup) =>
      root.cgroups.inodeOf(cgroup),
    );
    return { journal, warnings: reliefWarnings(journal) };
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

/** A plan has the formula's value also where the agent has raised it. */
function reliefWarnings(journal: Journal): readonly Warning[] {
  return temporaryRecords(journal).flatMap((record) => {
    const { owner } = record;
    const plannedBytes = raisedFromBytes(record);
    if (plannedBytes === undefined || owner === undefined) return [];
    const pod = ownerName(owner);
    const name = owner.container === null ? pod : `${pod} (${owner.container})`;
    const message = `${name} is relieved: it stalled under a memory.high of ${humanBytes(plannedBytes)}, so nodeqos run keeps a higher one than this plan until it fits again`;
    return [podWarning('high-relieved', pod, message)];
  });
}
