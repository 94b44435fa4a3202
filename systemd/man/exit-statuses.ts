import { EXIT } from '#agent/exit.ts';
import { roffText, taggedParagraph } from './roff.ts';

/** The meaning of each exit status. The type makes a missing status a compile error. */
const MEANINGS: Readonly<Record<keyof typeof EXIT, string>> = {
  ok: 'Success.',
  no: 'The answer is no: a configuration that is not valid (check), something to write (plan --check), nothing to patch (advise -o patch), no place for the pod (preempt, admit).',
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

/** The exit statuses, in order (sysexits.h(3head)). */
export function exitStatuses(): readonly { readonly status: number; readonly meaning: string }[] {
  return Object.entries(EXIT).map(([name, status]) => ({
    status,
    meaning: MEANINGS[name as keyof typeof EXIT],
  }));
}

/** One paragraph per exit status. */
export function exitStatusParagraphs(): string {
  return exitStatuses()
    .map(({ status, meaning }) => taggedParagraph(`.B ${status}`, roffText(meaning)))
    .join('');
}
