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
import { EXIT, Failure } from '../exit.ts';
import { outputFailure } from './write-failure.ts';

/** A trace that is being written, whole lines only. */
export class TraceFileWriter {
  /** How many lines are in it. */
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
   * Makes the file, which only its owner may read. Throws Failure: 64 where something is in it already and `replace` is not
   * given, 66 where its folder is missing, 77 where it may not be written, 74 for what else the system says.
   */
  static open(path: string, replace: boolean): TraceFileWriter {
    try {
      if (!replace && holdsSomething(path)) {
        throw new Failure(EXIT.usage, `${path} is already there; --force replaces it`);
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
        // A pipe that nobody reads blocks, and must not block the thread that handles signals.
        written += this.#isRegular
          ? writeSync(this.#descriptor, bytes, written)
          : (await promisify(write)(this.#descriptor, bytes, written)).bytesWritten;
      }
    } catch (error) {
      // A full disk takes the beginning of a line and then no more.
      if (this.#isRegular) ftruncateSync(this.#descriptor, this.#bytes);
      throw failureOf(this.#path, error);
    }
    this.#bytes += bytes.length;
    this.lines += 1;
  }

  /** Closes the file with all that was appended on the disk. */
  close(): void {
    if (this.#isRegular) fsyncSync(this.#descriptor);
    closeSync(this.#descriptor);
  }
}

/**
 * A file that is there, or a link to one, is replaced by a new file: it would keep its mode, its owner and its readers. Pipes,
 * devices and descriptors that the shell opened are written to as they are.
 */
function openPrivate(path: string): number {
  const isStream =
    /^\/(?:dev\/(?:std|fd\/)|proc\/)/.test(resolve(path)) ||
    statSync(path, { throwIfNoEntry: false })?.isFile() === false;
  if (isStream) return openSync(path, 'w', 0o600);
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) unlinkSync(path);
  return openSync(path, 'wx', 0o600);
}

/** Pipes and devices hold nothing that could be lost. */
function holdsSomething(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats?.isFile() === true && stats.size > 0;
}

function failureOf(path: string, error: unknown): unknown {
  return error instanceof Error && 'code' in error
    ? outputFailure(path, String(error.code), 'node.trace')
    : error;
}
