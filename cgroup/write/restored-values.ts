import type { DesiredValue } from '../memory-qos/model.ts';
import { serviceOwner } from '../memory-qos/services.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { type Limit, parseLimit } from '../tree/memory-files.ts';
import { type Journal } from './journal.ts';
import { isOwnValue, type JournalRecord } from './journal-record.ts';
import { recordedOriginal } from './originals.ts';
import { optionalRecords } from './reset.ts';

/**
 * Adds the original value of each optional file or service that nodeqos no longer manages, as after an annotation was removed. The
 * files in `left` are left alone, and so is a container that is not in `desired`, since the pod list may be incomplete. Returns
 * `desired` itself if there is nothing to add.
 */
export function withRestoredValues(
  desired: readonly DesiredValue[],
  journal: Journal | undefined,
  tree: FileTree | undefined,
  left: readonly DesiredValue[] = [],
): readonly DesiredValue[] {
  if (journal === undefined || tree === undefined) return desired;
  const records = [...optionalRecords(journal).records.values()];
  if (records.length === 0) return desired;
  const owners = new Map(desired.map((value) => [value.cgroup, value]));
  const managed = new Set(
    [...desired, ...left].map(({ cgroup, file }) => targetKey({ cgroup: cgroup ?? '', file })),
  );
  const restored = records.flatMap((record): readonly DesiredValue[] => {
    const owner = record.isService === true ? serviceOwner(record.cgroup) : owners.get(record.cgroup);
    if (owner === undefined || managed.has(targetKey(record))) return [];
    const original = valueToRestore(record, tree);
    if (original === undefined) return [];
    const reason = 'no longer configured, so the original value is restored';
    return [{ ...owner, file: record.file, desired: original, reason, needsRequest: undefined }];
  });
  return restored.length === 0 ? desired : [...desired, ...restored];
}

/**
 * The original value, but only while the file still contains nodeqos' value. Any other value is the runtime's or the
 * administrator's.
 */
function valueToRestore(record: JournalRecord, tree: FileTree): Limit | undefined {
  const read = tree.readFile(targetKey(record));
  if (read.kind !== 'read' || tree.inodeOf(record.cgroup) !== record.inode) return undefined;
  const { text } = recordedOriginal(record);
  return isOwnValue(record, read.text) && read.text !== text ? parseLimit(text) : undefined;
}
