import { closeSync, constants, existsSync, fsyncSync, openSync, writeFileSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { makeDirectories } from './directories.ts';
import { errorCode, systemErrorMessage } from './system-error.ts';

/** A failed operation on a state file: an errno name and a message. */
export interface StateFailure {
  readonly code: string;
  readonly message: string;
}

/** Durably creates the state directory if it is missing, with mode 0700, since its content is later written to cgroups. */
export function makeStateDirectory(directory: string): StateFailure | undefined {
  // Check first, because on a stalled filesystem even a no-op mkdir blocks, and the whole agent with it.
  if (existsSync(`${directory}/.`)) return undefined;
  return stateFailure(directory, () => {
    const first = makeDirectories(directory, 0o700);
    if (first !== undefined) {
      for (let made = directory; made.length >= first.length; made = dirname(made)) {
        syncDirectory(dirname(made));
      }
    }
  });
}

/** Makes the names in a directory durable: a file that was renamed into it survives a power cut only after this. */
function syncDirectory(directory: string): void {
  const fd = openSync(directory, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Runs an operation on `path` and returns its system error, if any. */
export function stateFailure(path: string, act: () => void): StateFailure | undefined {
  try {
    act();
    return undefined;
  } catch (error) {
    const code = errorCode(error);
    return { code, message: systemErrorMessage(path, code) };
  }
}

const CREATE_FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | constants.O_NOFOLLOW;
const APPEND_FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_NOFOLLOW;

/** Writes a file in place, with mode 0600, without waiting for the disk. */
export function overwriteFile(path: string, text: string): StateFailure | undefined {
  return stateFailure(path, () => {
    const fd = openSync(path, CREATE_FLAGS, 0o600);
    try {
      writeFileSync(fd, text);
    } finally {
      closeSync(fd);
    }
  });
}

/**
 * Replaces a file by writing a new one, with mode 0600, and renaming it. Does not block the event loop. Rejects with the system
 * error, leaving the old file intact.
 */
export async function replaceAtomically(path: string, text: string, { syncs = false } = {}): Promise<void> {
  const fresh = `${path}.new`;
  try {
    const file = await open(fresh, CREATE_FLAGS, 0o600);
    try {
      await file.writeFile(text);
      if (syncs) await file.sync();
    } finally {
      await file.close();
    }
    await rename(fresh, path);
  } catch (error) {
    // The cleanup may fail for the same reason; report the original error.
    await rm(fresh, { force: true }).catch(() => undefined);
    throw error;
  }
}

/** Replaces a file in `directory` so that the change survives a power cut: both the file and the directory are synced. */
export async function replaceDurably(directory: string, path: string, text: string): Promise<void> {
  await replaceAtomically(path, text, { syncs: true });
  const names = await open(directory, 'r');
  try {
    await names.sync();
  } finally {
    await names.close();
  }
}

/**
 * Appends to a file. A partial write on a full disk is truncated away, so the file stays valid. Rejects with the system
 * error.
 */
export async function appendWhole(path: string, text: string, { syncs = false } = {}): Promise<void> {
  const file = await open(path, APPEND_FLAGS);
  try {
    const { size } = await file.stat();
    try {
      await file.writeFile(text);
      if (syncs) await file.sync();
    } catch (error) {
      await file.truncate(size);
      throw error;
    }
  } finally {
    await file.close();
  }
}

/** Runs an operation on `path` and returns its system error, if any. */
export async function failureOf(path: string, act: () => Promise<void>): Promise<StateFailure | undefined> {
  try {
    await act();
    return undefined;
  } catch (error) {
    const code = errorCode(error);
    return { code, message: systemErrorMessage(path, code) };
  }
}
