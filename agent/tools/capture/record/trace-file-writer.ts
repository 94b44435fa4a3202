import {
  closeSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  openSync,
  statSync,
  unlinkSync,
  write,
  writeSync,
} from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { EXIT, Failure } from '#agent/exit.ts';
import { outputFailure } from '../write-failure.ts';

/** A trace that is being written, whole lines only. */
export class TraceFileWriter {
  /** The number of lines written. */
  lines = 0;
  readonly #path: string;
  readonly #descriptor: number;
  readonly #isRegular: boolean;
  #bytes = 0;

  private constructor(path: string, descriptor: number) {
    this.#path = path;
    this.#descriptor = descriptor;
    this.#isRegular = fstatSync(descriptor).isFile();
  }

  /**
   * Creates the file with mode 0600. Throws Failure: 64 if it is not empty and `replace` is not set, 66 if its directory
   * is missing, 77 without permission, 74 for other system errors.
   */
  static open(path: string, replace: boolean): TraceFileWriter {
    try {
      if (!replace && isNonEmptyFile(path)) {
        throw new Failure(EXIT.usage, `${path} already exists; --force replaces it`);
      }
      return new TraceFileWriter(path, openPrivate(path));
    } catch (error) {
      throw failureOf(path, error);
    }
  }

  /** Appends a line, all of it or nothing. Throws Failure 74. */
  async append(line: string): Promise<void> {
    const bytes = Buffer.from(line);
    try {
      for (let written = 0; written < bytes.length; ) {
        // Write to a pipe asynchronously, so that a full pipe does not block the thread that handles signals.
        written += this.#isRegular
          ? writeSync(this.#descriptor, bytes, written)
          : (await promisify(write)(this.#descriptor, bytes, written)).bytesWritten;
      }
    } catch (error) {
      // A full disk can leave a partial line, so cut the file back to the last whole one.
      if (this.#isRegular) ftruncateSync(this.#descriptor, this.#bytes);
      throw failureOf(this.#path, error);
    }
    this.#bytes += bytes.length;
    this.lines += 1;
  }

  /** Syncs and closes the file. */
  close(): void {
    if (this.#isRegular) fsyncSync(this.#descriptor);
    closeSync(this.#descriptor);
  }
}

/**
 * Opens a file that only its owner can read. An existing file or symlink is replaced, since it would keep its mode, owner and open
 * readers. Pipes, devices and descriptors that the shell opened are written to directly.
 */
function openPrivate(path: string): number {
  const isStream =
    /^\/(?:dev\/(?:std|fd\/)|proc\/)/.test(resolve(path)) ||
    statSync(path, { throwIfNoEntry: false })?.isFile() === false;
  if (isStream) return openSync(path, 'w', 0o600);
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) unlinkSync(path);
  return openSync(path, 'wx', 0o600);
}

/** False for pipes and devices, which have no contents to overwrite. */
function isNonEmptyFile(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats?.isFile() === true && stats.size > 0;
}

function failureOf(path: string, error: unknown): unknown {
  return error instanceof Error && 'code' in error
    ? outputFailure(path, String(error.code), 'node.trace')
    : error;
}
