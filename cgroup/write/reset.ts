import { compareBytewise } from '../byte-order.ts';
import type { QosLevel } from '../memory-qos/model.ts';
import type { PlanEntry } from '../plan/diff.ts';
import { type Change, inWriteOrder } from '../plan/write-order.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { parsePodCgroup } from '../tree/layout.ts';
import { type LimitRead, targetKey } from '../tree/limit-port.ts';
import {
  formatLimit,
  isOptionalFile,
  kernelDefault,
  limitText,
  MEMORY_FILES,
  parseLimit,
} from '../tree/memory-files.ts';
import type { LimitWrite, Prepared } from './apply.ts';
import { type Journal, type JournalRecord, ownerField } from './journal.ts';

/** A value that `reset` writes. */
export interface ResetWrite extends LimitWrite {
  /** The current value without newline; null if it is invalid or unreadable. */
  readonly current: string | null;
  readonly reason: string;
}

/** The result of comparing the journal with the current files. */
export interface Restorations {
  /** In write order; unreadable files are included as failed. */
  readonly writes: readonly Prepared<ResetWrite>[];
  /** Records that can be dropped: the file already has its original value or is gone. */
  readonly done: readonly JournalRecord[];
  /** How many of `done` already have their original value. */
  readonly unchanged: number;
  /** Files that another writer changed since; they are restored anyway. */
  readonly changedByOthers: readonly JournalRecord[];
}

/**
 * Decides what `reset` does with each record: restore the original value if the cgroup is the same and the file differs.
 * Later changes by other writers are overwritten and reported, so that the node returns to its state before nodeqos.
 * `reads` is keyed by `targetKey`. A value that systemd may have stored is restored through systemd even if the file
 * matches, or the next daemon-reload would bring it back. All others are written directly, regardless of the current
 * setting.
 */
export function restorations(journal: Journal, reads: ReadonlyMap<string, LimitRead>): Restorations {
  const writes: Prepared<ResetWrite>[] = [];
  const done: JournalRecord[] = [];
  const changedByOthers: JournalRecord[] = [];
  let unchanged = 0;
  for (const [key, record] of journal.records) {
    const read = reads.get(key);
    if (read?.kind === 'failed') {
      const write = restoration(record, null);
      writes.push({ kind: 'over', result: { write, outcome: 'failed', error: read.error, code: read.code } });
    } else if (read?.kind !== 'read' || read.inode !== record.inode) {
      done.push(record);
    } else if (read.text === record.before && record.writer === undefined) {
      done.push(record);
      unchanged += 1;
    } else {
      const write = restoration(record, limitText(read.text));
      const target = { ...record, writer: record.writer ?? 'cgroupfs' };
      writes.push({ kind: 'ready', write, target, text: record.before });
      if (limitText(read.text) !== record.written && read.text !== record.before) {
        changedByOthers.push(record);
      }
    }
  }
  return { writes: inWriteOrder(writes, changeOfPrepared), done, unchanged, changedByOthers };
}

function restoration(record: JournalRecord, current: string | null): ResetWrite {
  const { cgroup, file, inode, before } = record;
  const desired = limitText(before) ?? before.trimEnd();
  return {
    cgroup,
    file,
    inode,
    current,
    desired,
    reason: "the value before nodeqos' first write",
    ...ownerField(record.owner),
  };
}

function changeOfPrepared(prepared: Prepared<ResetWrite>): Change {
  return changeOf(prepared.kind === 'ready' ? prepared.write : prepared.result.write);
}

/** An unknown or invalid value counts as the kernel's default. */
function changeOf({ cgroup, file, current, desired }: ResetWrite): Change {
  const fallback = kernelDefault(file);
  return { cgroup, file, from: parseLimit(current ?? '') ?? fallback, to: parseLimit(desired) ?? fallback };
}

/**
 * The writes of `reset --neutral`, in write order: the kernel's defaults (min and low 0, high `max`) for every existing
 * file that differs or is unreadable. `reads` is keyed by `targetKey`.
 */
export function neutralWrites(
  cgroups: readonly string[],
  reads: ReadonlyMap<string, LimitRead>,
): readonly ResetWrite[] {
  const writes = cgroups.flatMap((cgroup) =>
    MEMORY_FILES.flatMap((file): ResetWrite[] => {
      const read = reads.get(targetKey({ cgroup, file }));
      const desired = formatLimit(kernelDefault(file));
      const reason = "the kernel's value for a new cgroup";
      if (read?.kind === 'failed') return [{ cgroup, file, current: null, desired, reason }];
      if (read?.kind !== 'read' || limitText(read.text) === desired) return [];
      return [{ cgroup, file, inode: read.inode, current: limitText(read.text), desired, reason }];
    }),
  );
  return inWriteOrder(writes, changeOf);
}

/**
 * The records that `reset --neutral` restores. Optional files have no neutral value: the kernel's defaults would give every
 * container unlimited swap and turn off its group OOM kill.
 */
export function optionalRecords({ bootId, records }: Journal): Journal {
  return { bootId, records: new Map([...records].filter(([, { file }]) => isOptionalFile(file))) };
}

/** The cgroups at and below `top`, in bytewise order, and the directories among them that could not be listed. */
export function cgroupsAtAndBelow(
  tree: FileTree,
  top: string,
): { readonly cgroups: readonly string[]; readonly unlisted: readonly string[] } {
  const cgroups: string[] = [];
  const unlisted: string[] = [];
  const waiting = [top];
  for (let cgroup = waiting.pop(); cgroup !== undefined; cgroup = waiting.pop()) {
    const directory = cgroup;
    const listing = tree.readDirectory(directory);
    if (listing.kind === 'read') {
      cgroups.push(directory);
      waiting.push(...listing.directories.map((name) => `${directory}/${name}`));
    } else if (listing.kind === 'failed' && listing.code !== 'ENODEV') {
      cgroups.push(directory);
      unlisted.push(directory);
    }
  }
  return { cgroups: cgroups.sort(compareBytewise), unlisted: unlisted.sort(compareBytewise) };
}

/** A `reset` write as a plan entry. Level and class come from the cgroup path; the pod is null unless the journal names it. */
export function resetEntry(write: ResetWrite): PlanEntry {
  const { level, qosClass } = levelOf(write.cgroup);
  return {
    level,
    namespace: null,
    pod: null,
    uid: null,
    container: null,
    ...write.owner,
    qosClass,
    cgroup: write.cgroup,
    file: write.file,
    current: write.current,
    desired: write.desired,
    action: 'write',
    reason: write.reason,
  };
}

interface CgroupLevel {
  readonly level: QosLevel;
  readonly qosClass: PlanEntry['qosClass'];
}

function levelOf(cgroup: string): CgroupLevel {
  const parts = cgroup.split('/');
  for (let length = parts.length; length > 0; length -= 1) {
    const pod = parsePodCgroup(parts.slice(0, length).join('/'));
    if (pod !== undefined) {
      return { level: length === parts.length ? 'pod' : 'container', qosClass: pod.qosClass };
    }
  }
  const name = parts.at(-1) ?? '';
  if (name === 'burstable' || name.endsWith('kubepods-burstable.slice')) {
    return { level: 'qos', qosClass: 'Burstable' };
  }
  if (name === 'besteffort' || name.endsWith('kubepods-besteffort.slice')) {
    return { level: 'qos', qosClass: 'BestEffort' };
  }
  return { level: 'node', qosClass: null };
}
