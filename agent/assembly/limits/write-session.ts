import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { liveCgroups } from '#agent/observe/node/machine.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { isInCgroupFilesystem } from '#cgroup/disk/directories.ts';
import { type JournalFile, openJournalFile } from '#cgroup/disk/journal-file.ts';
import { acquireLock, type Lock } from '#cgroup/disk/lock-file.ts';
import { type CgroupMount, closeMount, openMount } from '#cgroup/disk/mount.ts';
import { isFullOrReadOnly, isPermission } from '#cgroup/disk/system-error.ts';
import type { LimitFiles } from '#cgroup/tree/limit-port.ts';
import { type NodeLimits, nodeLimits, type WriterSetting } from './limit-writer.ts';

/** The cgroup mount and the state directory of a writable root. */
export interface WritablePaths {
  readonly cgroupMountPath: string;
  readonly stateDirectory: string;
}

/** The resources that a command holds while it writes. */
export interface WriteSession {
  readonly files: LimitFiles;
  readonly journal: JournalFile;
  /** Whether SIGINT or SIGTERM has been received. */
  interrupted(): boolean;
}

/** The command that writes. */
export interface WritingCommand {
  readonly command: string;
  readonly io: Pick<Io, 'signal' | 'signals'>;
  /** `memoryQos.writer`. */
  readonly limitWriter: WriterSetting;
  /**
   * If set, the command continues without a lock when the disk is full or read-only and no live owner is known, and this
   * is called with the reason. Otherwise the command fails.
   */
  readonly withoutLock?: (reason: string) => void;
}

/**
 * Resolves `stateDir` inside the root. Throws Failure 64 for a capture: writing to it would change no node and falsify the
 * capture.
 */
export function writablePaths(root: NodeRoot, stateDir: string): WritablePaths {
  const { cgroupMountPath } = root;
  const stateDirectory = stateDirectoryIn(root, stateDir);
  if (cgroupMountPath === undefined || stateDirectory === undefined) {
    throw new Failure(
      EXIT.usage,
      `${root.name} is a captured node, which cannot be written to; use plan on it`,
    );
  }
  return { cgroupMountPath, stateDirectory };
}

/** Throws Failure 65. */
export function rejectStateInMount(root: NodeRoot, { stateDirectory, cgroupMountPath }: WritablePaths): void {
  if (!isInCgroupFilesystem(stateDirectory, cgroupMountPath)) return;
  const reason = `is in the cgroup filesystem (mounted at ${cgroupMountPath}), where a new directory is a new cgroup`;
  const remedy = isInCgroupFilesystem(root.name, cgroupMountPath)
    ? `any stateDir of nodeqos.yaml lies below --root, so move the cgroups to ${root.files.nameOf('sys/fs/cgroup')}, and leave out --cgroup-root`
    : 'choose a path outside the mount in nodeqos.yaml';
  throw new Failure(EXIT.badData, `stateDir: ${stateDirectory} ${reason}; ${remedy}`);
}

/** Opens the journal of a root; changes nothing yet. Throws Failure 65 for one that cannot be trusted, 74, 77. */
export function openJournal(root: NodeRoot, paths: WritablePaths): JournalFile {
  const opening = openJournalFile(paths.stateDirectory, liveCgroups(root));
  switch (opening.kind) {
    case 'open':
      return opening.journal;
    case 'damaged':
      throw new Failure(EXIT.badData, opening.message);
    case 'failed':
      throw new Failure(statusOf(opening.code), opening.message);
  }
}

/**
 * Acquires the lock, opens the journal and the mount, and calls `act`. Releases everything afterwards, after a signal too.
 * Throws Failure: 75 if the lock is held, 69, 65, 74, 77.
 */
export async function withWriteSession<T>(
  root: NodeRoot,
  paths: WritablePaths,
  writer: WritingCommand,
  act: (session: WriteSession) => Promise<T>,
): Promise<T> {
  rejectStateInMount(root, paths);
  writer.io.signals?.catch();
  const release = lockFor(writer, acquireLock(paths.stateDirectory, writer.command, Date.now()));
  process.once('exit', release);
  try {
    const mount = mountOf(root, paths);
    let limits: NodeLimits | undefined;
    try {
      const journal = openJournal(root, paths);
      limits = await nodeLimits({
        root,
        mount,
        writer: () => writer.limitWriter,
        journal: () => journal.journal,
      });
      return await act({ files: limits.files, journal, interrupted: () => writer.io.signal.aborted });
    } finally {
      limits?.close();
      closeMount(mount);
    }
  } finally {
    release();
    process.removeListener('exit', release);
  }
}

/** Returns the function that releases the lock. Throws Failure if it was not acquired and the writer requires it. */
function lockFor({ withoutLock }: WritingCommand, lock: Lock): () => void {
  switch (lock.kind) {
    case 'taken':
      return () => {
        lock.release();
      };
    case 'busy':
      throw new Failure(EXIT.tryAgain, lock.message);
    case 'failed':
      if (withoutLock === undefined || !isFullOrReadOnly(lock.code)) {
        throw new Failure(statusOf(lock.code), lock.message);
      }
      withoutLock(lock.message);
      return () => undefined;
  }
}

/** Opens the cgroup mount without taking the lock. The caller closes it. Throws Failure 69. */
export function mountOf(root: NodeRoot, paths: WritablePaths): CgroupMount {
  const mount = openMount(paths.cgroupMountPath, root.kind !== 'host' || root.isFake);
  if (!mount.ok) {
    throw new Failure(EXIT.unavailable, mount.message);
  }
  return mount.value;
}

/** The exit status for an errno code. */
export function statusOf(code: string): ExitStatus {
  return isPermission(code) ? EXIT.notPermitted : EXIT.ioError;
}

/**
 * The exit status for the errno codes of failed writes: 0 if there are none, 77 if all are permission errors and nothing
 * was written, else 74.
 */
export function statusOfFailures(codes: readonly (string | undefined)[], hasWritten: boolean): ExitStatus {
  if (codes.length === 0) return EXIT.ok;
  return !hasWritten && codes.every(isPermission) ? EXIT.notPermitted : EXIT.ioError;
}
