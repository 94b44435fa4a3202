import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { MAX_JSON_BYTES, MAX_YAML_BYTES, startsLikeJson } from '../../config/text/limits.ts';

const CHUNK_BYTES = 64 * 1024;

/** Reads a file as `readToEnd` does. With the default flags a FIFO in its place is not waited for. */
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
 * The text of an open file, of which `head` has been read already. Throws what the system throws, and EFBIG above the size
 * limit of its format: for a regular file before it is read, for a pipe or a device once that much has arrived.
 */
export function readToEnd(descriptor: number, head: Buffer = Buffer.alloc(0)): string {
  let chunk = readChunk(descriptor);
  // Joined as bytes, since a character may span two chunks.
  const start = Buffer.concat([head, chunk]);
  const text = start.toString('utf8');
  if (chunk.length < CHUNK_BYTES) return text;
  const limitBytes = startsLikeJson(text) && !start.includes(0) ? MAX_JSON_BYTES : MAX_YAML_BYTES;
  if (fstatSync(descriptor).size > limitBytes) throw tooLarge();
  const chunks: Buffer[] = [start];
  for (let bytes = start.length; chunk.length === CHUNK_BYTES; ) {
    chunk = readChunk(descriptor);
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > limitBytes) throw tooLarge();
  }
  return Buffer.concat(chunks).toString('utf8');
}

/** Most files that get here are kernel files of a few KiB, read at every tick: only what was read is allocated. */
const scratch = Buffer.allocUnsafe(CHUNK_BYTES);

/** Short only at the end of the file, however little a pipe hands out at once. */
function readChunk(descriptor: number): Buffer {
  let filled = 0;
  while (filled < CHUNK_BYTES) {
    const length = readSync(descriptor, scratch, filled, CHUNK_BYTES - filled, null);
    if (length === 0) break;
    filled += length;
  }
  return Buffer.from(scratch.subarray(0, filled));
}

function tooLarge(): Error {
  return Object.assign(new Error('the file is larger than the limit of its format'), { code: 'EFBIG' });
}
