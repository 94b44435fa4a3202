import type { FileTree } from '../tree/file-tree.ts';
import type { Journal } from './journal.ts';
import { holdsLastWrite, type JournalRecord } from './journal-record.ts';
import { presentOriginal } from './originals.ts';
import { memoryMaxOf } from './resizes.ts';

/** The values of nodeqos that are still in their files and that `reset` would change, or why that is not known. */
export type LeftoverValues = { readonly count: number } | { readonly error: string };

/**
 * Counts the files that still hold a value of nodeqos. A value does not count if the file would have it without nodeqos too, as when
 * the kubelet sets the same one. The journal must have no stale records.
 */
export function leftoverValues(journal: Journal, tree: FileTree): LeftoverValues {
  let count = 0;
  for (const record of journal.records.values()) {
    const path = `${record.cgroup}/${record.file}`;
    const read = tree.readFile(path);
    // ENODEV: the cgroup was removed during the read.
    if (read.kind === 'failed' && read.code !== 'ENODEV')
      return { error: `${tree.nameOf(path)} cannot be read (${read.code})` };
    if (read.kind === 'read' && isLeftover(record, read.text, tree)) count += 1;
  }
  return { count };
}

function isLeftover(record: JournalRecord, text: string, tree: FileTree): boolean {
  if (!holdsLastWrite(record, text)) return false;
  const original = presentOriginal(record, text, memoryMaxOf(record.cgroup, tree));
  return original.text.trimEnd() !== text.trimEnd();
}
