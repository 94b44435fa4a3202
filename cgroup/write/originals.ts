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
export function recordedOriginal({ file, before, ofKubelet, afterResize }: JournalRecord): Original {
  if (afterResize === null) return UNKNOWN;
  const known = afterResize ?? limitText(before);
  // A higher first value is for a larger request than the pod list showed, or for other settings that the container started under.
  const takesListed = (file === 'memory.high' || afterResize === undefined) && !isAbove(known, ofKubelet);
  const value = takesListed ? (ofKubelet ?? known) : known;
  return value === limitText(before)
    ? { text: before, source: 'first' }
    : { text: `${value}\n`, source: 'present-size' };
}

/** As of now, when the file holds `text` and its cgroup has this memory.max. */
export function presentOriginal(
  record: JournalRecord,
  text: string,
  memoryMax: string | undefined,
): Original {
  const recorded = recordedOriginal(record);
  const { file } = record;
  if (file === 'memory.oom.group' || record.isService === true) return recorded;
  const isForeign = !isOwnValue(record, text) && limitText(text) !== null;
  if (isResized(record, text, memoryMax)) {
    if (isForeign) return { text, source: 'other-writer' };
    return file === 'memory.high' && isSet(record, recorded.text) ? UNKNOWN : recorded;
  }
  // A new request or a new sum does not show in memory.max, but whoever set the original value then sets another. The first value
  // is no news, since systemd may write it again.
  const isNews = text !== record.before || (file === 'memory.high' && isAbove(text, recorded.text));
  const isUpdate =
    isForeign && isNews && isSet(record, text) && (isSet(record, recorded.text) || recorded === UNKNOWN);
  return isUpdate ? { text, source: 'other-writer' } : recorded;
}

/** What a record knows of the original after a further write, whose `before` is the content that it replaces. */
export function trackOriginal(
  earlier: JournalRecord,
  write: JournalRecord,
): ListedOriginal & Pick<JournalRecord, 'memoryMax'> {
  const { memoryMax = earlier.memoryMax } = write;
  const { ofKubelet = isResized(earlier, write.before, memoryMax) ? undefined : earlier.ofKubelet } = write;
  const { text, source } = presentOriginal(earlier, write.before, memoryMax);
  // systemd resets a file to its default at any time, so that says nothing of the kubelet's value.
  const isSeen = source === 'other-writer' && (isSet(write, text) || write.ofKubelet === undefined);
  const isLost = source === 'unknown' || (source === 'other-writer' && write.file === 'memory.high');
  const fromFile = isSeen ? text.trimEnd() : isLost ? null : earlier.afterResize;
  const isListedAnew = ofKubelet !== undefined && ofKubelet !== (earlier.ofKubelet ?? ofKubelet);
  const takesListed = isListedAnew && (write.file !== 'memory.high' || fromFile === null);
  return { memoryMax, ofKubelet, afterResize: takesListed ? ofKubelet : fromFile };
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
