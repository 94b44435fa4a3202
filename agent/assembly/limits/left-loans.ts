// Under `protect`, nodeqos 0.3.0 lent memory.min to pods, and left it in place when it was killed.

import { takeBack } from '#agent/act/memory-qos/take-back.ts';
import { Failure } from '#agent/exit.ts';
import type { UndoSettings } from '#agent/inputs/configuration.ts';
import { liveCgroups } from '#agent/observe/node/machine.ts';
import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import { readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { openLoans } from '#cgroup/write/loans.ts';
import type { AgentEnvironment } from '../agent/node/inputs.ts';
import { withWriteSession, writablePaths } from './write-session.ts';

const LEFT = 'a run that was killed has left memory.min lent to pods';
const DANGER = 'the kernel will OOM-kill a process rather than reclaim the page cache that it protects';

/** Takes such loans back. A dry run only warns. */
export async function takeBackLeftLoans(
  { root, io }: AgentEnvironment,
  settings: UndoSettings,
): Promise<void> {
  let isLeft = false;
  try {
    const paths = writablePaths(root, settings.stateDir);
    const read = readJournalFile(paths.stateDirectory, liveCgroups(root));
    if (read.kind !== 'read') return;
    const left = openLoans(read.reading.journal, root.cgroups);
    isLeft = left.length > 0;
    if (!isLeft || readLockStatus(paths.stateDirectory).kind === 'taken') return;
    if (settings.mode !== 'enforce') {
      io.warn(`${LEFT}, and ${DANGER}; enforce again, or run nodeqos reset`);
      return;
    }
    // By the way that they came: what systemd has stored, it writes again at its next reload.
    const limitWriter = left.some((loan) => loan.writer === 'systemd') ? 'auto' : 'cgroupfs';
    const writer = { command: 'run', io: { signal: io.signal }, limitWriter } as const;
    const failed = await withWriteSession(
      root,
      paths,
      { ...writer, withoutLock: () => undefined },
      async (session) => {
        const loans = openLoans(session.journal.journal, root.cgroups);
        const results = await takeBack(loans, session);
        return results.find(({ outcome }) => outcome === 'failed');
      },
    );
    io.warn(failed === undefined ? `${LEFT}; it is taken back now` : notTakenBack(failed.error ?? ''));
  } catch (error) {
    // Otherwise the start meets the same obstacle, and reports it.
    if (!(error instanceof Failure)) throw error;
    if (isLeft) io.warn(notTakenBack(error.message));
  }
}

function notTakenBack(why: string): string {
  return `${LEFT}, which cannot be taken back (${why}), and ${DANGER}; run nodeqos reset`;
}
