// What a journalled file would hold without nodeqos. That is its first value only as long as its pod keeps its size, and only if
// the kubelet had already written it.
import { compareLimits, kernelDefault, limitText, parseLimit } from '../tree/memory-files.ts';
import { isOwnValue, type JournalRecord } from './journal-record.ts';

/** The content to restore, and how it is known. `unknown` is a memory.high of `max`, since one for another size could stall. */
export interface Original {
  readonly text: string;
  readonly source: 'first' | 'present-size' | 'other-writer' | 'unknown';
}

const UNKNOWN: Original = { text: 'max\n', source: 'unknown' };

/** As of the record's last write. */
export function recordedOriginal({ before, ofKubelet, afterResize }: JournalRecord): Original {
  if (afterResize === null) return UNKNOWN;
  // A higher value is for a larger request than the pod list showed, or for other settings that the container started under.
  const keepsFirst = isAbove(before, ofKubelet);
  const value = afterResize ?? (keepsFirst ? undefined : ofKubelet);
  return value === undefined || value === limitText(before)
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
  const isSet = (value: string): boolean =>
    (parseLimit(value) ?? kernelDefault(file)) !== kernelDefault(file);
  const isForeign = !isOwnValue(record, text) && limitText(text) !== null;
  if (isResized(record, text, memoryMax)) {
    if (isForeign) return { text, source: 'other-writer' };
    return file === 'memory.high' && isSet(recorded.text) ? UNKNOWN : recorded;
  }
  // A new request or a new sum does not show in memory.max, but whoever set the original value then sets another.
  const isUpdate = isForeign && isSet(text) && isSet(recorded.text) && text !== record.before;
  return isUpdate ? { text, source: 'other-writer' } : recorded;
}

type Tracked = Pick<JournalRecord, 'memoryMax' | 'ofKubelet' | 'afterResize'>;

/** What a record knows of the original after a further write, whose `before` is the content that it replaces. */
export function trackOriginal(earlier: JournalRecord, write: JournalRecord): Tracked {
  const { memoryMax = earlier.memoryMax, ofKubelet } = write;
  const hasNewLimit = isResized(earlier, write.before, memoryMax);
  if (ofKubelet !== undefined) {
    const isStale =
      hasNewLimit || earlier.afterResize !== undefined || (earlier.ofKubelet ?? ofKubelet) !== ofKubelet;
    const raised =
      hasNewLimit || earlier.ofKubelet !== ofKubelet ? undefined : raisedValue(earlier, write.before);
    return { memoryMax, ofKubelet, afterResize: raised ?? (isStale ? ofKubelet : undefined) };
  }
  if (!hasNewLimit) return { memoryMax, ofKubelet: earlier.ofKubelet, afterResize: earlier.afterResize };
  const { text, source } = presentOriginal(earlier, write.before, memoryMax);
  if (source === 'first') return { memoryMax };
  return { memoryMax, afterResize: source === 'unknown' ? null : text.trimEnd() };
}

/** A larger request that the pod list does not show yet shows only in the higher value that the kubelet has written. */
function raisedValue(earlier: JournalRecord, found: string): string | undefined {
  const { text, source } = presentOriginal(earlier, found, undefined);
  const isRaised = source !== 'first' && text !== 'max\n' && isAbove(text, earlier.ofKubelet);
  return isRaised ? text.trimEnd() : undefined;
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
