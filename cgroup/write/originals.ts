// What a journalled file would hold without nodeqos: every rule for what `reset` restores.
//
// That is the file's first value, until the kubelet sets another for a new size. This shows in two ways, of which either can come
// first: as its value in the file, and as a new size in the pod list. The later sign counts. But of the two values of a
// memory.high the higher counts, since only a value for a smaller size can lie below the request.
import { compareLimits, kernelDefault, limitText, parseLimit } from '../tree/memory-files.ts';
import { isOwnValue, type JournalRecord } from './journal-record.ts';

/** The content to restore, and how it is known. `unknown` is a memory.high of `max`, since one for another size could stall. */
export interface Original {
  readonly text: string;
  readonly source: 'first' | 'present-size' | 'other-writer' | 'unknown';
}

/** What the pod list says of a file's original, at the time of a write. */
export type ListedOriginal = Pick<JournalRecord, 'ofKubelet' | 'afterResize'>;

/** Where a record has its original from. */
type Origin =
  /** The file before the first write: no resize has shown since. */
  | { readonly from: 'first-write' }
  /** The file or the pod list after a resize. */
  | { readonly from: 'resize'; readonly value: string }
  /** There was a resize, and the value for the new size has not shown. */
  | { readonly from: 'nowhere' };

/** What a file and its memory.max show to have happened since the record's last write. */
type Change = 'none' | 'new-value' | 'new-size';

const UNKNOWN: Original = { text: 'max\n', source: 'unknown' };

/** During a resize the pod list is ahead of the cgroup, so the protection that a write replaces may be that of the old request. */
export function listedOriginal(
  file: JournalRecord['file'],
  ofKubelet: string | undefined,
  isResizing: boolean,
): ListedOriginal {
  return { ofKubelet, afterResize: isResizing && file !== 'memory.high' ? ofKubelet : undefined };
}

/** As of the record's last write. */
export function recordedOriginal(record: JournalRecord): Original {
  const { file, before, ofKubelet } = record;
  const origin = originOf(record);
  const withValue = (value: string | null): Original =>
    value === limitText(before)
      ? { text: before, source: 'first' }
      : { text: `${value}\n`, source: 'present-size' };
  switch (origin.from) {
    case 'first-write':
      return withValue(higherOf(limitText(before), ofKubelet));
    case 'resize':
      return withValue(file === 'memory.high' ? higherOf(origin.value, ofKubelet) : origin.value);
    case 'nowhere':
      return UNKNOWN;
  }
}

/** A higher value than the listed one is for a larger request, or for other settings that the container started under. */
function higherOf(known: string | null, listed: string | undefined): string | null {
  return isAbove(known, listed) ? known : (listed ?? known);
}

/** As of now, when the file holds `text` and its cgroup has this memory.max. */
export function presentOriginal(
  record: JournalRecord,
  text: string,
  memoryMax: string | undefined,
): Original {
  const recorded = recordedOriginal(record);
  switch (changeIn(record, text, memoryMax)) {
    case 'none':
      return recorded;
    case 'new-value':
      return { text, source: 'other-writer' };
    case 'new-size':
      return record.file === 'memory.high' && isSet(record, recorded.text) ? UNKNOWN : recorded;
  }
}

function changeIn(record: JournalRecord, text: string, memoryMax: string | undefined): Change {
  if (record.file === 'memory.oom.group' || record.isService === true) return 'none';
  const isForeign = !isOwnValue(record, text) && limitText(text) !== null;
  if (isResized(record, text, memoryMax)) return isForeign ? 'new-value' : 'new-size';
  return isForeign && replacesOriginal(record, text) ? 'new-value' : 'none';
}

/** A new request or a new sum does not show in memory.max, but whoever set the original value then sets another. */
function replacesOriginal(record: JournalRecord, text: string): boolean {
  const recorded = recordedOriginal(record);
  const hasSetter = recorded.source === 'unknown' || isSet(record, recorded.text);
  if (!hasSetter || !isSet(record, text)) return false;
  // systemd may write the first value again, so that counts only as the higher of two values of a memory.high.
  return text !== record.before || (record.file === 'memory.high' && isAbove(text, recorded.text));
}

/** What a record knows of the original after a further write, whose `before` is the content that it replaces. */
export function trackOriginal(
  earlier: JournalRecord,
  write: JournalRecord,
): ListedOriginal & Pick<JournalRecord, 'memoryMax'> {
  const { memoryMax = earlier.memoryMax } = write;
  const { ofKubelet = isResized(earlier, write.before, memoryMax) ? undefined : earlier.ofKubelet } = write;
  const byFile = originByFile(earlier, write, memoryMax);
  const origin = originByList(earlier, ofKubelet, byFile);
  return { memoryMax, ofKubelet, afterResize: storedOrigin(origin) };
}

function originByFile(earlier: JournalRecord, write: JournalRecord, memoryMax: string | undefined): Origin {
  const { text, source } = presentOriginal(earlier, write.before, memoryMax);
  if (source === 'unknown') return { from: 'nowhere' };
  if (source !== 'other-writer') return originOf(earlier);
  if (isSet(write, text) || write.ofKubelet === undefined) return { from: 'resize', value: text.trimEnd() };
  // systemd resets a file to its default at any time, so that says nothing of the kubelet's value.
  return write.file === 'memory.high' ? { from: 'nowhere' } : originOf(earlier);
}

/** A new size in the pod list is the later sign. A memory.high keeps a value that it has, since the higher of the two counts. */
function originByList(earlier: JournalRecord, listed: string | undefined, byFile: Origin): Origin {
  if (listed === undefined || earlier.ofKubelet === undefined || listed === earlier.ofKubelet) return byFile;
  return earlier.file === 'memory.high' && byFile.from !== 'nowhere'
    ? byFile
    : { from: 'resize', value: listed };
}

function originOf({ afterResize }: JournalRecord): Origin {
  if (afterResize === undefined) return { from: 'first-write' };
  return afterResize === null ? { from: 'nowhere' } : { from: 'resize', value: afterResize };
}

function storedOrigin(origin: Origin): JournalRecord['afterResize'] {
  if (origin.from === 'first-write') return undefined;
  return origin.from === 'nowhere' ? null : origin.value;
}

function isSet({ file }: JournalRecord, text: string): boolean {
  return (parseLimit(text) ?? kernelDefault(file)) !== kernelDefault(file);
}

/** Releases up to 0.4.0 recorded no memory.max. There, any change of a memory.high since the first write may have been a resize. */
function isResized(record: JournalRecord, text: string, memoryMax: string | undefined): boolean {
  if (memoryMax === undefined) return false;
  if (record.memoryMax !== undefined) return record.memoryMax !== memoryMax;
  const hasChanged = record.previous !== undefined || limitText(text) !== record.written;
  return hasChanged && record.file === 'memory.high' && typeof parseLimit(record.before) === 'bigint';
}

/** Whether the cgroup's limit has been raised since the record's last write. */
export function isOutgrown(record: Pick<JournalRecord, 'memoryMax'>, memoryMax: string | undefined): boolean {
  return isAbove(memoryMax, record.memoryMax);
}

/** Compares the contents of two limit files; false if either is unknown. */
export function isAbove(text: string | null | undefined, other: string | undefined): boolean {
  const [limit, otherLimit] = [parseLimit(text ?? ''), parseLimit(other ?? '')];
  return limit !== undefined && otherLimit !== undefined && compareLimits(limit, otherLimit) > 0;
}
