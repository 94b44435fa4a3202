import { constants } from 'node:fs';
import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { linkFlag, makeDirectories } from '#cgroup/disk/directories.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';

/** An append-only file with size-based rotation. */
export interface RotatedFile {
  readonly file: string;
  /** The file is rotated before a line would exceed this size. A single line may be larger. */
  readonly maxBytes: bigint;
  /** How many rotated files are kept: FILE.1 is the latest. */
  readonly keep: number;
}

/** The result of an append. */
export interface Appended {
  /** How many lines were written completely, counting from the first. */
  readonly written: number;
  /** The errno code, if some lines could not be written. */
  readonly failed?: string;
  /** The errno code, if rotation failed. The file then keeps growing. */
  readonly notRotated?: string;
}

/**
 * Appends newline-terminated lines, each completely or not at all, even on a full disk. The file is reopened every time, so
 * it may be moved, deleted or mounted over; a missing one is created with mode 0600. Devices and pipes are written to but
 * never rotated.
 */
export async function appendLines(target: RotatedFile, lines: readonly string[]): Promise<Appended> {
  const progress: Progress = { written: 0 };
  try {
    while (progress.written < lines.length) await appendSome(target, lines, progress);
    return progress;
  } catch (error) {
    return { ...progress, failed: errorCode(error) };
  }
}

interface Progress {
  written: number;
  notRotated?: string;
}

/** Appends as many lines as fit, or rotates the file if none does. */
async function appendSome(target: RotatedFile, lines: readonly string[], progress: Progress): Promise<void> {
  const handle = await openForAppending(target.file);
  try {
    const size = await repairedSize(handle);
    const grows = size === undefined || progress.notRotated !== undefined;
    const bytesLeft = grows ? Infinity : Number(target.maxBytes) - size;
    const batch = linesThatFit(lines.slice(progress.written), bytesLeft, size);
    if (batch.length > 0) {
      await writeWhole(handle, batch.join(''), size);
      progress.written += batch.length;
      return;
    }
  } finally {
    await handle.close();
  }
  const code = await rotate(target);
  if (code !== undefined) progress.notRotated = code;
}

/** The leading lines that fit into `bytesLeft`. An empty file takes one line of any length. */
function linesThatFit(
  lines: readonly string[],
  bytesLeft: number,
  size: number | undefined,
): readonly string[] {
  let left = bytesLeft;
  const fitting: string[] = [];
  for (const line of lines) {
    left -= Buffer.byteLength(line);
    if (left < 0 && (size !== 0 || fitting.length > 0)) break;
    fitting.push(line);
  }
  return fitting;
}

/** With O_NONBLOCK, a pipe without a reader fails with ENXIO instead of blocking forever. */
const APPENDING = constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK;

async function openForAppending(file: string): Promise<FileHandle> {
  const isPlain = await isRegularOrMissing(file);
  // A regular file is also read: its last line may have been torn by a power cut.
  const flags = APPENDING | (isPlain ? constants.O_RDWR : constants.O_WRONLY);
  try {
    return await open(file, flags | linkFlag(await stat(dirname(file))), 0o600);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
    makeDirectories(dirname(file), 0o700);
    return open(file, flags | constants.O_NOFOLLOW, 0o600);
  }
}

async function isRegularOrMissing(file: string): Promise<boolean> {
  try {
    return (await stat(file)).isFile();
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return true;
    throw error;
  }
}

/** Repairs a torn last line and returns the size of a regular file; undefined for anything else. */
async function repairedSize(handle: FileHandle): Promise<number | undefined> {
  const stats = await handle.stat();
  if (!stats.isFile()) return undefined;
  const { size } = stats;
  if (size === 0 || (await readAt(handle, size - 1, 1)) === '\n') return size;
  const start = Math.max(0, size - MAX_TAIL_BYTES);
  const tail = await readAt(handle, start, size - start);
  const torn = tail.slice(tail.lastIndexOf('\n') + 1);
  if (!torn.startsWith(OWN_LINE)) {
    // Never truncate what another program wrote.
    await writeWhole(handle, '\n', size);
    return size + 1;
  }
  const whole = size - Buffer.byteLength(torn, 'latin1');
  await handle.truncate(whole);
  return whole;
}

const MAX_TAIL_BYTES = 1 << 20;
const OWN_LINE = '{"time":"';

async function readAt(handle: FileHandle, position: number, length: number): Promise<string> {
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, position);
  return buffer.toString('latin1', 0, bytesRead);
}

/** Writes the whole text, or rolls back a partial write. */
async function writeWhole(handle: FileHandle, text: string, size: number | undefined): Promise<void> {
  const bytes = Buffer.from(text);
  try {
    for (let done = 0; done < bytes.length; ) {
      done += (await handle.write(bytes, done)).bytesWritten;
    }
  } catch (error) {
    // If the rollback fails too, the next open repairs the torn line.
    if (size !== undefined) await handle.truncate(size).catch(() => undefined);
    throw error;
  }
}

/**
 * FILE becomes FILE.1, FILE.1 becomes FILE.2, and so on; files beyond `keep` are removed. Returns the errno code on
 * failure.
 */
async function rotate({ file, keep }: RotatedFile): Promise<string | undefined> {
  try {
    for (let beyond = Math.max(keep, 1); await removeIfExists(`${file}.${beyond}`); beyond += 1);
    for (let place = keep; place > 1; place -= 1)
      await renameIfExists(`${file}.${place - 1}`, `${file}.${place}`);
    if (keep === 0) await removeIfExists(file);
    else await renameIfExists(file, `${file}.1`);
    return undefined;
  } catch (error) {
    return errorCode(error);
  }
}

async function removeIfExists(file: string): Promise<boolean> {
  try {
    await rm(file);
    return true;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}

async function renameIfExists(from: string, to: string): Promise<void> {
  try {
    await rename(from, to);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
}
