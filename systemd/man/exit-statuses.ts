import { EXIT } from '../../agent/exit.ts';
import { taggedParagraph } from './roff.ts';

/** What each exit status means; the compiler names one that is missing. */
const MEANINGS: Readonly<Record<keyof typeof EXIT, string>> = {
  ok: 'Success.',
  no: 'The answer is no: a configuration that is not valid (check), something to write (plan \\-\\-check).',
  usage: 'Invalid command line.',
  badData: 'Invalid input: a configuration, a manifest, a trace, a journal.',
  noInput: 'An input is missing.',
  unavailable: 'A requirement is unavailable, such as cgroup v2.',
  bug: 'Internal error. NODEQOS_DEBUG=1 shows the stack trace.',
  ioError: 'A write failed or was not completed.',
  tryAgain: 'The lock is held: another nodeqos is writing on this node.',
  notPermitted: 'Permission denied; usually root is required.',
  badConfiguration: 'The agent does not start with this configuration.',
};

/** The list of exit statuses, in order (sysexits.h(3head)). */
export function exitStatusParagraphs(): string {
  return Object.entries(EXIT)
    .map(([name, status]) => taggedParagraph(`.B ${status}`, MEANINGS[name as keyof typeof EXIT]))
    .join('');
}
