// Determines a journalled file's original: the value that it would have without nodeqos, which `reset` restores.
//
// The original is the file's value before nodeqos' first write, until the pod is resized and the kubelet sets another. There are
// two kinds of evidence for that, which can come in either order: the kubelet's value in the file, and a new size in the pod list.
// The later evidence wins. For memory.high the higher of the two values wins instead, since only a value for a smaller size can lie
// below the request.
import { compareLimits, kernelDefault, limitText, parseLimit } from '../tree/memory-files.ts';
import { isOwnValue, type JournalRecord } from './journal-record.ts';

/**
 * The content to restore, and how it is known. `unknown` restores a memory.high to `max`, since a value for another size could
 * stall the container.
 */
export interface Original {
  readonly text: string;
  readonly source: 'first' | 'present-size' | 'other-writer' | 'unknown';
}

/** The evidence that the pod list gives about a file's original, at the time of a write. */
export type ListedOriginal = Pick<JournalRecord, 'ofKubelet' | 'afterResize'>;

/** The source of a record's original. */
type Origin =
  /** The file's content before the first write. No resize has been seen since. */
  | { readonly from: 'first-write' }
  /** The file or the pod list after a resize. */
  | { readonly from: 'resize'; readonly value: string }
  /** There was a resize, but the value for the new size has not been seen. */
  | { readonly from: 'nowhere' };

/** The change since the record's last write, as detected from the file and its cgroup's memory.max. */
type Change = 'none' | 'new-value' | 'new-size';

const UNKNOWN: Original = { text: 'max\n', source: 'unknown' };

/**
 * The original according to the pod list. During a resize the list is ahead of the cgroup, so the protection in the file may be for
 * the old request, and the kubelet's new value is recorded instead.
 */
export function listedOriginal(
  file: JournalRecord['file'],
  ofKubelet: string | undefined,
  isResizing: boolean,
): ListedOriginal {
  return { ofKubelet, afterResize: isResizing && file !== 'memory.high' ? ofKubelet : undefined };
}

/** The original as of the record's last write. */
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

/**
 * The higher of two values. A known value above the listed one is for a larger request, or for other settings that the container
 * started under.
 */
function higherOf(known: string | null, listed: string | undefined): string | null {
  return isAbove(known, listed) ? known : (listed ?? known);
}

/** The original as of now, given that the file contains `text` and its cgroup has this memory.max. */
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

/**
 * Whether another writer's value is the new original. A new request or sum does not show in memory.max, but the program that set
 * the original value then sets another.
 */
function replacesOriginal(record: JournalRecord, text: string): boolean {
  const recorded = recordedOriginal(record);
  const hasSetter = recorded.source === 'unknown' || isSet(record, recorded.text);
  if (!hasSetter || !isSet(record, text)) return false;
  // systemd may write the first value again, so accept that value only for a memory.high, and only if it is higher than the
  // recorded one.
  return text !== record.before || (record.file === 'memory.high' && isAbove(text, recorded.text));
}

/** Updates a record's knowledge of the original for a further write, whose `before` is the content that it replaces. */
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
  // systemd can reset a file to its default at any time, so a default value says nothing about the kubelet's value.
  return write.file === 'memory.high' ? { from: 'nowhere' } : originOf(earlier);
}

/**
 * Applies a new size in the pod list, which counts as the later evidence. A memory.high keeps any value known from the file, since
 * `recordedOriginal` takes the higher of the two.
 */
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

/**
 * Whether memory.max has changed since the last write. Releases up to 0.4.0 did not record it, so for their records any change of a
 * memory.high since the first write counts as a possible resize.
 */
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
