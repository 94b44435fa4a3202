import { compareBytewise } from '#cgroup/byte-order.ts';
import type { QosLevel } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { inWriteOrder } from '#cgroup/plan/write-order.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { parsePodCgroup } from '#cgroup/tree/layout.ts';
import { type LimitRead, targetKey } from '#cgroup/tree/limit-port.ts';
import { formatLimit, kernelDefault, limitText, MEMORY_FILES } from '#cgroup/tree/memory-files.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import { changeOf, type ResetWrite, type Restorations } from '#cgroup/write/reset.ts';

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

export function restoreWarnings({
  changedByOthers,
  lifted,
}: Pick<Restorations, 'changedByOthers' | 'lifted'>): readonly Warning[] {
  return [...changedByOthers.map(changedByOther), ...lifted.map(liftedWarning)];
}

function changedByOther(record: JournalRecord): Warning {
  const outcome = record.isService === true ? 'it is left as it is' : 'the original value is restored anyway';
  const message = `${record.cgroup}/${record.file} was changed by another writer since nodeqos wrote it; ${outcome}`;
  return { ...warning('changed-by-others', message), cgroup: record.cgroup };
}

function liftedWarning({ cgroup }: JournalRecord): Warning {
  const message = `${cgroup}/memory.high gets max, because its pod may have been resized and the old value could stall it; a kubelet that throttles sets it again when the container restarts`;
  return { ...warning('original-not-known', message), cgroup };
}
