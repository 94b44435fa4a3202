import { closeSync, constants, openSync, readSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';

const CHUNK_BYTES = 64 * 1024;
const MAX_LINE_LENGTH = 1024 * 1024;

/**
 * Yields the lines of a file with their line breaks, and holds only one chunk of the file in memory. An overlong line is yielded in
 * pieces. Throws system errors. Does not block if the file is a FIFO.
 */
export function* readLines(path: string): Generator<string, void> {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    const decoder = new StringDecoder();
    let rest = '';
    for (let length = readSync(descriptor, chunk); length > 0; length = readSync(descriptor, chunk)) {
      const lines = (rest + decoder.write(chunk.subarray(0, length))).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) yield `${line}\n`;
      if (rest.length > MAX_LINE_LENGTH) {
        yield rest;
        rest = '';
      }
    }
    rest += decoder.end();
    if (rest !== '') yield rest;
  } finally {
    closeSync(descriptor);
  }
}
