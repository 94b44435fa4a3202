import * as z from 'zod';
import { digits, lenient } from '#config/text/json-schemas.ts';
import { isCgroupPath, type PinnedLimitTarget } from '../tree/limit-port.ts';
import { limitText, WRITABLE_FILES } from '../tree/memory-files.ts';

/**
 * A limit file that nodeqos wrote, or was about to write when it died. `before` is the exact content before the first
 * write, kept for the life of the cgroup; `written` is the last value written. `writer` is `systemd` if any write may
 * have gone through it, in which case the unit property must be restored too; absent means direct writes.
 */
export type JournalRecord = PinnedLimitTarget & Readonly<Omit<z.output<typeof RECORD>, 'writer'>>;

/** The pod of a cgroup; `container` is null for the pod's own. */
export type CgroupOwner = Readonly<z.output<typeof OWNER>>;

export const OWNER = z.object({
  namespace: z.string(),
  pod: z.string(),
  container: z.string().nullable().catch(null),
});

const LIMIT = z.string().regex(/^(?:max|[0-9]+)$/);

/** One line of the journal file. `owner` is only for display, so a damaged owner is not an error. */
export const RECORD = z.object({
  cgroup: z.string().refine(isCgroupPath),
  file: z.enum(WRITABLE_FILES),
  inode: digits(/^[0-9]{1,20}$/),
  before: z.string(),
  written: z.string(),
  /** The content just before the last write, if not `before`: the file still has it if that write never happened. */
  previous: z.string().optional(),
  writer: z.literal('systemd').optional(),
  /** Lets `reset`, which reads no pods, name them. */
  owner: lenient(OWNER),
  /** Set while `written` is temporary: the limit to put back. A later record without this field ends the temporary value. */
  restoreTo: lenient(z.string()),
  /** `written` is the first value of a flood limit. The later ones have no record, so any value in the file counts as that limit. */
  isFloodLimit: lenient(z.literal(true)),
  /** The memory.low of system services. Its `before` is the last value that someone else left there. */
  isService: lenient(z.literal(true)),
  /** The cgroup's memory.max at the last write, for detecting a resize. */
  memoryMax: lenient(LIMIT),
  /** The value that a running kubelet with Memory QoS would set for the pod's size at the last write. */
  ofKubelet: lenient(LIMIT),
  /** The value to restore in place of `before` since the pod was resized; null if that is not known. */
  afterResize: lenient(LIMIT.nullable()),
});

/** The `owner` field for a value that names a pod, such as a plan entry. */
export function ownerField(
  value: Partial<Record<keyof CgroupOwner, string | null>> | undefined,
): Pick<JournalRecord, 'owner'> {
  const { namespace, pod, container = null } = value ?? {};
  return typeof namespace === 'string' && typeof pod === 'string'
    ? { owner: { namespace, pod, container } }
    : {};
}

/** Whether a file with this content holds a value of nodeqos. That is `previous` if the last write never happened. */
export function isOwnValue({ written, previous, isFloodLimit }: JournalRecord, text: string): boolean {
  return isFloodLimit === true || [written, previous?.trimEnd()].includes(text.trimEnd());
}

/** Whether a file with this content still holds the last write. That is stricter than `isOwnValue`: `previous` may be another writer's. */
export function holdsLastWrite({ written, isFloodLimit }: JournalRecord, text: string): boolean {
  return isFloodLimit === true || written.trimEnd() === text.trimEnd();
}

/** Whether a file with this value, in canonical form, is as it was before the record's last write. */
export function isValueBeforeWrite({ previous, before }: JournalRecord, value: string | null): boolean {
  return value === limitText(previous ?? before);
}
