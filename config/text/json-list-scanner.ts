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
    let at = this.#isInString ? this.#afterString(chunk, this.#skip) : 0;
    while (at < chunk.length) {
      const byte = chunk[at] ?? 0;
      if (byte === QUOTE) {
        at = this.#afterString(chunk, at + 1);
        continue;
      }
      this.#depth += NESTING[byte] ?? 0;
      if (this.#depth > DEEPEST_LEVEL) return 'too-deep';
      if (this.#depth < 0) {
        this.cuts.push(this.#offset + at);
        return 'closed';
      }
      if (byte === COMMA && this.#depth === 0) this.#cutIfDue(this.#offset + at);
      at += 1;
    }
    this.#offset += chunk.length;
    return 'open';
  }

  #cutIfDue(offset: number): void {
    if (offset - (this.cuts.at(-1) ?? 0) >= BATCH_BYTES) this.cuts.push(offset);
  }

  #afterString(chunk: Uint8Array, start: number): number {
    let at = start;
    while (at < chunk.length && chunk[at] !== QUOTE) at += chunk[at] === BACKSLASH ? 2 : 1;
    this.#isInString = at >= chunk.length;
    this.#skip = at - chunk.length;
    return at + 1;
  }
}
