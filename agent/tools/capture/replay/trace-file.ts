import { type FileHandle, open } from 'node:fs/promises';
import { EXIT, Failure } from '#agent/exit.ts';
import { failedRead } from '#agent/observe/files/input-file.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';

/** Some lines of a trace, in order. */
export interface TraceLines {
  readonly lines: readonly string[];
  /** The 1-based number of the first line. */
  readonly firstNumber: number;
  /** Whether the last line is unterminated: the file is still being written, or its writer was killed. */
  readonly isUnterminated: boolean;
  readonly bytesRead: number;
  /** The size of the file, or undefined for a pipe. */
  readonly totalBytes: number | undefined;
}

/**
 * Each chunk costs a round trip to the thread pool and a write of its results. A larger chunk than this would only raise peak
 * memory.
 */
const CHUNK_BYTES = 1 << 19;
/** About ten times the size of a line for a node with thousands of complete v1 Pods. */
const MAX_LINE_BYTES = 128 << 20;
/** Ends an endless stream of blank lines, which would otherwise be skipped for ever. */
const MAX_BLANK_LINES = 1_000_000;
const LINE_FEED = 10;
const GZIP_MAGIC = 0x1f8b;

/**
 * Streams a trace in constant memory. Throws Failure: 66 if it is missing or a directory, 77 if not permitted, 65 for an
 * overlong line, 74 for any other error.
 */
export async function* traceLines(file: string): AsyncGenerator<TraceLines> {
  const handle = await attempt(file, () => open(file, 'r'));
  try {
    const stats = await handle.stat();
    yield* linesOf(file, handle, stats.isFile() ? stats.size : undefined);
  } finally {
    await handle.close();
  }
}

async function* linesOf(
  file: string,
  handle: FileHandle,
  totalBytes: number | undefined,
): AsyncGenerator<TraceLines> {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  const rest = new PartialLine();
  let firstNumber = 1;
  let bytesRead = 0;
  let blankLines = 0;
  for (;;) {
    const { bytesRead: length } = await attempt(file, () => handle.read(chunk, 0, CHUNK_BYTES, null));
    if (length === 0) break;
    if (bytesRead === 0 && length > 1 && chunk.readUInt16BE(0) === GZIP_MAGIC) throw compressed(file);
    bytesRead += length;
    const lines = wholeLines(chunk.subarray(0, length), rest);
    if (rest.bytes > MAX_LINE_BYTES) throw tooLong(file, firstNumber + lines.length);
    blankLines = lines.every((line) => line.trim() === '') ? blankLines + lines.length : 0;
    if (blankLines > MAX_BLANK_LINES) {
      throw new Failure(
        EXIT.badData,
        `${file}:${firstNumber}: a million blank lines in a row; a trace has one observation per line`,
      );
    }
    if (lines.length > 0) yield { lines, firstNumber, isUnterminated: false, bytesRead, totalBytes };
    firstNumber += lines.length;
  }
  if (rest.bytes > 0)
    yield { lines: [rest.take()], firstNumber, isUnterminated: true, bytesRead, totalBytes };
}

/** The beginning of a line whose end was not read yet. */
class PartialLine {
  bytes = 0;
  #parts: Buffer[] = [];

  add(part: Buffer): void {
    if (part.length === 0) return;
    this.#parts.push(Buffer.from(part));
    this.bytes += part.length;
  }

  take(): string {
    const text = Buffer.concat(this.#parts).toString('utf8');
    this.#parts = [];
    this.bytes = 0;
    return text;
  }
}

function wholeLines(chunk: Buffer, rest: PartialLine): readonly string[] {
  const lines: string[] = [];
  let start = 0;
  for (;;) {
    const end = chunk.indexOf(LINE_FEED, start);
    if (end === -1) break;
    if (rest.bytes > 0) {
      rest.add(chunk.subarray(start, end));
      lines.push(rest.take());
    } else {
      lines.push(chunk.toString('utf8', start, end));
    }
    start = end + 1;
  }
  rest.add(chunk.subarray(start));
  return lines;
}

function compressed(file: string): Failure {
  return new Failure(
    EXIT.badData,
    `${file}: is compressed; unpack a trace with gunzip, or give a capture to another command with --root`,
  );
}

function tooLong(file: string, line: number): Failure {
  return new Failure(
    EXIT.badData,
    `${file}:${line}: the line is longer than 128 MB, so it cannot be an observation; a trace has one per line`,
  );
}

async function attempt<T>(file: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    if (code === 'ENOENT') throw new Failure(EXIT.noInput, `${file}: there is no such file; check the path`);
    throw failedRead(file, code, 'give a trace, as nodeqos record writes it');
  }
}
