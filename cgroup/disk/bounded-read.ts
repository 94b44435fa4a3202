import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { MAX_JSON_BYTES, MAX_YAML_BYTES, startsLikeJson } from '#config/text/limits.ts';
import { errorCode } from './system-error.ts';

const CHUNK_BYTES = 64 * 1024;

/** Reads a file as `readToEnd` does. With the default flags, it does not block if the file is a FIFO. */
export function readTextFile(
  path: string,
  flags: number = constants.O_RDONLY | constants.O_NONBLOCK,
): string {
  const descriptor = openSync(path, flags);
  try {
    return readToEnd(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Returns the text of an open file, of which `head` has been read already. Throws system errors, and EFBIG if the file exceeds the
 * size limit of its format (JSON or YAML). A regular file is rejected by its size, and a pipe or device once that much has arrived.
 */
export function readToEnd(descriptor: number, head: Buffer = Buffer.alloc(0), read: Read = readSome): string {
  let chunk = readChunk(descriptor, read);
  // Join the chunks before decoding, since a character may span two of them.
  const start = Buffer.concat([head, chunk]);
  const text = decode(start);
  if (chunk.length < CHUNK_BYTES) return text;
  const limitBytes = startsLikeJson(text) && !text.includes('\0') ? MAX_JSON_BYTES : MAX_YAML_BYTES;
  if (fstatSync(descriptor).size > limitBytes) throw tooLarge();
  const chunks: Buffer[] = [start];
  for (let bytes = start.length; chunk.length === CHUNK_BYTES; ) {
    chunk = readChunk(descriptor, read);
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > limitBytes) throw tooLarge();
  }
  return decode(Buffer.concat(chunks));
}

/** Reads standard input as `readToEnd` does. It uses descriptor 0, because /dev/stdin cannot be opened if it is a socket. */
export function readStandardInput(): string {
  return readToEnd(0, undefined, readWaiting);
}

/** Decodes UTF-8, or UTF-16 if there is a byte order mark, as in a file that Windows PowerShell's `>` has written. */
function decode(bytes: Buffer): string {
  const mark = bytes.length < 2 ? undefined : bytes.readUInt16LE(0);
  if (mark !== 0xfeff && mark !== 0xfffe) return bytes.toString('utf8');
  const units = bytes.subarray(2, bytes.length - (bytes.length % 2));
  return (mark === 0xfeff ? units : Buffer.from(units).swap16()).toString('utf16le');
}

/**
 * A shared read buffer. Most files are kernel files of a few KiB that are read at every tick, so only the bytes read are copied
 * out.
 */
const scratch = Buffer.allocUnsafe(CHUNK_BYTES);

/** Reads one full chunk, even from a pipe that returns little at a time. The result is shorter only at the end of the file. */
function readChunk(descriptor: number, read: Read): Buffer {
  let filled = 0;
  while (filled < CHUNK_BYTES) {
    const length = read(descriptor, filled);
    if (length === 0) break;
    filled += length;
  }
  return Buffer.from(scratch.subarray(0, filled));
}

/** Reads into `scratch` from `offset` on, and returns the number of bytes. */
type Read = (descriptor: number, offset: number) => number;

function readSome(descriptor: number, offset: number): number {
  return readSync(descriptor, scratch, offset, CHUNK_BYTES - offset, null);
}

const RETRY_MS = 10;

/** Retries on EAGAIN, since an inherited descriptor may be non-blocking. */
function readWaiting(descriptor: number, offset: number): number {
  for (;;) {
    try {
      return readSome(descriptor, offset);
    } catch (error) {
      if (errorCode(error) !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}

function tooLarge(): Error {
  return Object.assign(new Error('the file is larger than the limit of its format'), { code: 'EFBIG' });
}
