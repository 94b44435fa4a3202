import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  renameSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { Observation } from '#agent/model/observation.ts';
import { linkFlag, makeDirectories } from '#cgroup/disk/directories.ts';
import { codeOf } from '#cgroup/disk/system-error.ts';
import { type TraceLine, traceLine } from './trace-line.ts';

const TAIL_STEP_BYTES = 1 << 20;
/** Enough bytes to read the `atMs` field with which every line begins. */
const HEAD_BYTES = 64;
const LINE_FEED = 10;

export interface TraceRingOptions {
  /** The file that is being written. Older observations are in FILE.1. */
  readonly file: string;
  /** The maximum size of both files together. */
  readonly maxBytes: bigint;
}

/**
 * The latest observations, for `replay`: a file that is rotated at half the allowed size. Each file starts with a full
 * observation, so that it can be read alone, and holds only complete lines, even if the writer was killed in the middle of
 * one.
 */
export class TraceRing {
  readonly #file: string;
  readonly #maxFileBytes: number;
  #open: OpenTrace | undefined;
  #before: TraceLine | undefined;

  constructor({ file, maxBytes }: TraceRingOptions) {
    this.#file = file;
    this.#maxFileBytes = Number(maxBytes / 2n);
  }

  /** Appends an observation. Disk errors are returned as a message and not thrown; the next call tries again. */
  write(observation: Observation): string | undefined {
    try {
      return this.#write(observation);
    } catch (error) {
      this.close();
      const code = codeOf(error);
      if (code === undefined) throw error;
      return `${this.#file}: this observation is not in the trace, since writing it failed (${code})`;
    }
  }

  /** Closes the file; the next write opens it again. */
  close(): void {
    const open = this.#open;
    this.#open = undefined;
    this.#before = undefined;
    if (open === undefined) return;
    try {
      closeSync(open.descriptor);
    } catch {
      // Ignore the error: the data is already written, and the descriptor is released even if close fails.
    }
  }

  #write(observation: Observation): string | undefined {
    let open = this.#opened();
    let line = traceLine(observation, this.#before);
    const isFull = open.bytes + Buffer.byteLength(line.text) > this.#maxFileBytes;
    // Also rotate if time has stepped back, as monotonic time does at a reboot, since such a trace cannot be replayed.
    if (open.bytes > 0 && (isFull || open.lastMs > observation.atMs)) {
      this.close();
      renameSync(this.#file, `${this.#file}.1`);
      open = this.#opened();
      line = traceLine(observation, undefined);
    }
    const bytes = Buffer.from(line.text);
    if (bytes.length > this.#maxFileBytes) {
      return `${this.#file}: one observation of ${bytes.length} bytes does not fit into half of trace.maxBytes; raise it`;
    }
    appendWhole(open, bytes);
    open.lastMs = observation.atMs;
    this.#before = line;
    return undefined;
  }

  /** Continues an existing file, dropping a torn last line. */
  #opened(): OpenTrace {
    if (this.#open !== undefined) {
      if (fstatSync(this.#open.descriptor).nlink > 0) return this.#open;
      // The file was unlinked, so further writes would be lost.
      this.close();
    }
    makeDirectories(dirname(this.#file), 0o750);
    const flags =
      constants.O_RDWR | constants.O_APPEND | constants.O_CREAT | linkFlag(statSync(dirname(this.#file)));
    const open: OpenTrace = {
      descriptor: openSync(this.#file, flags, 0o600),
      bytes: 0,
      lastMs: Number.NEGATIVE_INFINITY,
    };
    this.#open = open;
    const { size } = fstatSync(open.descriptor);
    // An oversized file is rotated by the next write, so there is no need to search it for its last line.
    open.bytes = size;
    if (size > this.#maxFileBytes) return open;
    open.bytes = afterLineBreak(open.descriptor, size);
    if (open.bytes < size) ftruncateSync(open.descriptor, open.bytes);
    open.lastMs = lastTime(open);
    return open;
  }
}

interface OpenTrace {
  readonly descriptor: number;
  bytes: number;
  /** The time of the last line. */
  lastMs: number;
}

/** Appends all the bytes, or none. */
function appendWhole(open: OpenTrace, bytes: Buffer): void {
  try {
    for (let written = 0; written < bytes.length; ) {
      written += writeSync(open.descriptor, bytes, written);
    }
  } catch (error) {
    rollBack(open);
    throw error;
  }
  open.bytes += bytes.length;
}

/** Removes the partial line that a full disk has accepted. If this fails, the next open repairs the file. */
function rollBack({ descriptor, bytes }: OpenTrace): void {
  try {
    ftruncateSync(descriptor, bytes);
  } catch {
    // Ignore this error, since the caller throws the write's error, which is more useful.
  }
}

/** The offset just after the last line break before `end`, or 0 if there is none. */
function afterLineBreak(descriptor: number, end: number): number {
  const step = Buffer.allocUnsafe(TAIL_STEP_BYTES);
  for (let until = end; until > 0; ) {
    const start = Math.max(0, until - step.length);
    const length = readSync(descriptor, step, 0, until - start, start);
    const at = step.subarray(0, length).lastIndexOf(LINE_FEED);
    if (at !== -1) return start + at + 1;
    until = start;
  }
  return 0;
}

/** Reads `atMs` from the start of the file's last line. */
function lastTime({ descriptor, bytes }: OpenTrace): number {
  if (bytes === 0) return Number.NEGATIVE_INFINITY;
  const head = Buffer.alloc(HEAD_BYTES);
  const length = readSync(descriptor, head, 0, HEAD_BYTES, afterLineBreak(descriptor, bytes - 1));
  const time = /^\{"atMs":(-?[0-9.e+]+)/.exec(head.toString('latin1', 0, length))?.[1];
  // A file without that field is not a trace. Infinity makes the next write rotate it away.
  return time === undefined ? Number.POSITIVE_INFINITY : Number(time);
}
