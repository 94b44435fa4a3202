import { entryKey, type PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { isBelow, isProtectionFile } from '#cgroup/tree/memory-files.ts';
import type { WriteBackoff } from '#cgroup/write/backoff.ts';
import type { DriftState } from '#cgroup/write/drift.ts';

const GRACE_MS = 60_000;

/** A memory.min or memory.low that is below its desired value. */
export interface ProtectionShortfall {
  readonly entry: PlanEntry;
  /** The file's path, as `targetKey` gives it. */
  readonly key: string;
  readonly sinceMs: number;
}

/** Tracks how long each memory.min or memory.low has been too low, except those of system services. */
export class Shortfalls {
  #open = new Map<string, ProtectionShortfall>();

  /** Updates the shortfalls from the files that differ from their desired values. */
  update(differing: readonly PlanEntry[], atMs: number): void {
    const before = this.#open;
    this.#open = new Map();
    for (const entry of differing.filter(({ isService }) => isService !== true)) {
      const { cgroup, file, current, desired } = entry;
      if (cgroup === null || !isProtectionFile(file) || !isBelow(current, desired)) continue;
      const key = targetKey({ cgroup, file });
      const known = before.get(key);
      // Restart the timer if the file has reached its previous target. It is then keeping up with a target that rises.
      const sinceMs = known !== undefined && isBelow(current, known.entry.desired) ? known.sinceMs : atMs;
      this.#open.set(key, { entry, key, sinceMs });
    }
  }

  /**
   * Rereads the files between reconciliations, and forgets those that have reached their desired value. Otherwise a file that
   * another writer resets before every reconciliation would seem never to have been repaired.
   */
  recheck(tree: Pick<FileTree, 'readFile'>): void {
    for (const [key, { entry }] of this.#open) {
      const read = tree.readFile(key);
      if (read.kind === 'read' && !isBelow(read.text, entry.desired)) this.#open.delete(key);
    }
  }

  /** The shortfalls that have lasted for a minute, parents first. */
  overdue(atMs: number): readonly ProtectionShortfall[] {
    return [...this.#open.values()].filter(({ sinceMs }) => atMs - sinceMs >= GRACE_MS);
  }
}

/** The possible reasons why a value is not in force. Files are identified by `targetKey`. */
export interface WriteObstacles {
  /** The lock, the mount or the journal is unavailable. */
  readonly lacksAccess: boolean;
  readonly backoff: WriteBackoff;
  readonly drift: DriftState;
  readonly paused: ReadonlySet<string>;
}

/** The failure message for protection that has stayed too low. It has no amounts, because every change of the text is logged. */
export function shortfallText({ entry, key }: ProtectionShortfall, obstacles: WriteObstacles): string {
  return `not in force for over a minute, beginning with ${fileName(entry)}: ${causeOf(key, obstacles, true)}; nodeqos plan shows all that is missing`;
}

/**
 * Says which value keeps the protection from being in force, and why. Values rise and pods start all the time, so a write that is
 * merely waiting counts only if it is overdue, or if kubepods has no protection at all.
 */
export function unwrittenText(
  differing: readonly PlanEntry[],
  overdue: readonly ProtectionShortfall[],
  obstacles: WriteObstacles,
): string | undefined {
  const isMissing = (entry: PlanEntry): boolean => {
    const { file, isService, action, current, desired, level } = entry;
    if (!isProtectionFile(file) || isService === true || action !== 'write') return false;
    // If the write is blocked and the file cannot be read either, assume that it has no protection.
    if (blockerOf(entryKey(entry), obstacles) !== undefined) return isBelow(current ?? '0', desired);
    const isContested = obstacles.drift.histories.has(entryKey(entry));
    return current === '0' && desired !== '0' && (level === 'node' || isContested);
  };
  const first = overdue[0]?.entry ?? differing.find(isMissing);
  return (
    first &&
    `${fileName(first)} does not have its planned value, because ${causeOf(entryKey(first), obstacles, overdue.length > 0)}`
  );
}

function fileName({ file, cgroup, namespace, pod }: PlanEntry): string {
  return `${file} of ${pod === null ? (cgroup ?? '') : `${namespace ?? ''}/${pod}`}`;
}

function blockerOf(key: string, { lacksAccess, backoff, paused }: WriteObstacles): string | undefined {
  if (lacksAccess) return 'the lock, the journal or a writable cgroup mount is not available';
  if (paused.has(key)) return 'another writer keeps lowering it, so its repairs are paused';
  return backoff.blocker !== undefined || backoff.targets.has(key) ? 'it cannot be written' : undefined;
}

function causeOf(key: string, obstacles: WriteObstacles, isOverdue: boolean): string {
  const blocker = blockerOf(key, obstacles);
  if (blocker !== undefined) return blocker;
  if (!obstacles.drift.histories.has(key)) return 'its write is still waiting';
  return isOverdue ? 'another writer undoes every repair at once' : 'another writer has just reset it';
}
