import type { Io } from '#agent/io.ts';
import { isJournalStream } from '#agent/report/log/journal-stream.ts';
import { visible } from '#agent/text/visible.ts';

/** Caps the warnings remembered for deduplication, because warnings name pods, and an agent sees new pods for months. */
const MAX_REMEMBERED_WARNINGS = 4096;

/** Logs the warnings of a process, without repeats. `write` takes a line for stderr. */
export function warningLog(
  env: Io['env'],
  write: (line: string) => void,
): Pick<Io, 'warn' | 'expireWarnings' | 'dateWarnings'> {
  let given = new Set<string>();
  let givenBefore = new Set<string>();
  let isDated = false;
  const expireWarnings = (): void => {
    givenBefore = given;
    given = new Set();
  };
  return {
    expireWarnings,
    dateWarnings: () => {
      isDated = true;
    },
    warn: (message) => {
      if (given.has(message)) return;
      if (given.size >= MAX_REMEMBERED_WARNINGS) expireWarnings();
      given.add(message);
      if (givenBefore.has(message)) return;
      const time = isDated ? `${new Date().toISOString()} ` : '';
      const prefix = isJournalStream(env, 2) ? '<4>' : `${time}warning: `;
      write(`${prefix}${visible(message).replaceAll('\n', ' ')}\n`);
    },
  };
}
