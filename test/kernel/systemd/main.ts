// Runs as a service of the machine with systemd.

import type { KernelCase } from '../guest/result.ts';
import { serveCases } from '../guest/serve-cases.ts';
import { SYSTEMD_GROUPS } from './cases.ts';
import { run } from './commands.ts';

const JOURNAL_LINES = '60';

/** What the services of the machine wrote is in the journal, which is gone with the machine: a case that fails shows its end. */
function withJournal(one: KernelCase): KernelCase {
  return {
    name: one.name,
    run: async (notes) => {
      const since = `--since=@${Math.floor(Date.now() / 1000)}`;
      try {
        await one.run(notes);
      } catch (error) {
        const why = error instanceof Error ? (error.stack ?? error.message) : String(error);
        const settings = ['-o', 'short-monotonic', '--no-hostname', since, '-n', JOURNAL_LINES];
        const journal = await run('journalctl', ...settings);
        throw new Error(`${why}\n--- the end of the journal\n${journal.stdout}`);
      }
    },
  };
}

await serveCases(SYSTEMD_GROUPS.flat().map(withJournal));
