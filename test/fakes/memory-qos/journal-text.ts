import { type JournalReading, type LiveCgroups, parseJournal } from '#cgroup/write/journal.ts';
import type { Parsed } from '#config/result.ts';

export function parseJournalText(text: string, live: LiveCgroups): Parsed<JournalReading> {
  return parseJournal('journal.jsonl', text.split(/(?<=\n)/).values(), live);
}
