import { DEEPEST_LEVEL } from './position.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
/** What each character adds to the depth. */
const NESTING = Int8Array.from({ length: 256 }, (_, code) => {
  const character = String.fromCharCode(code);
  return Number('[{'.includes(character)) - Number(']}'.includes(character));
});

/**
 * Finds where a JSON list can be cut into batches of whole items, chunk by chunk and by bracket matching only. Parsing the
 * batches validates them. Offsets count characters, so they count bytes where a file is decoded as Latin-1.
 */
export class JsonListScanner {
  /** Offsets of the commas between batches, and at last of the closing bracket. */
  readonly cuts: number[] = [];
  /** Whether what has been scanned nests deeper than DEEPEST_LEVEL. */
  isTooDeep = false;
  readonly #batchLength: number;
  #offset: number;
  #depth = 0;
  #isInString = false;
  /** 1 where the last chunk ended with the backslash of an escape. */
  #skip = 0;

  /** `offset` is that of the first character after the opening bracket. A batch ends once it has `batchLength`. */
  constructor(offset: number, batchLength: number) {
    this.#offset = offset;
    this.#batchLength = batchLength;
  }

  /** Takes the next piece of the text. */
  scan(chunk: string): 'open' | 'closed' {
    let at = this.#isInString ? afterString(chunk, this.#skip) : 0;
    let depth = this.#depth;
    while (at < chunk.length) {
      const code = chunk.charCodeAt(at);
      if (code === QUOTE) {
        at = afterString(chunk, at + 1);
        continue;
      }
      depth += NESTING[code] ?? 0;
      if (depth > DEEPEST_LEVEL) this.isTooDeep = true;
      if (depth < 0) {
        this.cuts.push(this.#offset + at);
        return 'closed';
      }
      if (depth === 0 && code === COMMA) this.#cutIfDue(this.#offset + at);
      at += 1;
    }
    this.#depth = depth;
    this.#isInString = at > chunk.length;
    this.#skip = at - chunk.length - 1;
    this.#offset += chunk.length;
    return 'open';
  }

  #cutIfDue(offset: number): void {
    if (offset - (this.cuts.at(-1) ?? 0) >= this.#batchLength) this.cuts.push(offset);
  }
}

/** Just after the closing quote; beyond the end of the chunk if the string goes on. */
function afterString(chunk: string, start: number): number {
  let at = start;
  for (; at < chunk.length; at += 1) {
    const code = chunk.charCodeAt(at);
    if (code === QUOTE) break;
    if (code === BACKSLASH) at += 1;
  }
  return at + 1;
}
