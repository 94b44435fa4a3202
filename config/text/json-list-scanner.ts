import { DEEPEST_LEVEL } from './position.ts';

const BATCH_BYTES = 32 * 1024;

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
/** What each byte adds to the depth. */
const NESTING = Int8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return Number('[{'.includes(character)) - Number(']}'.includes(character));
});

/** Finds where a JSON array can be cut into batches of whole items, chunk by chunk. Parsing the batches validates them. */
export class JsonListScanner {
  /** Offsets of the commas between batches, and at last of the closing bracket. */
  readonly cuts: number[] = [];
  #offset: number;
  #depth = 0;
  #isInString = false;
  /** 1 where the last chunk ended with the backslash of an escape. */
  #skip = 0;

  /** `offset` is that of the first byte after the opening bracket. */
  constructor(offset: number) {
    this.#offset = offset;
  }

  /** Takes the next bytes. */
  scan(chunk: Uint8Array): 'open' | 'closed' | 'too-deep' {
    let at = this.#isInString ? afterString(chunk, this.#skip) : 0;
    let depth = this.#depth;
    while (at < chunk.length) {
      const byte = chunk[at] ?? 0;
      if (byte === QUOTE) {
        at = afterString(chunk, at + 1);
        continue;
      }
      depth += NESTING[byte] ?? 0;
      if (depth > DEEPEST_LEVEL) return 'too-deep';
      if (depth < 0) {
        this.cuts.push(this.#offset + at);
        return 'closed';
      }
      if (depth === 0 && byte === COMMA) this.#cutIfDue(this.#offset + at);
      at += 1;
    }
    this.#depth = depth;
    this.#isInString = at > chunk.length;
    this.#skip = at - chunk.length - 1;
    this.#offset += chunk.length;
    return 'open';
  }

  #cutIfDue(offset: number): void {
    if (offset - (this.cuts.at(-1) ?? 0) >= BATCH_BYTES) this.cuts.push(offset);
  }
}

/** Just after the closing quote; beyond the end of the chunk if the string goes on. */
function afterString(chunk: Uint8Array, start: number): number {
  let at = start;
  for (; at < chunk.length; at += 1) {
    const byte = chunk[at];
    if (byte === QUOTE) break;
    if (byte === BACKSLASH) at += 1;
  }
  return at + 1;
}
