import { asList, asRecord, type PlainRecord, valueAt } from './plain-value.ts';
import { DEEPEST_LEVEL } from './position.ts';

/** The size limit for the fields before a List's items, and for those after them: apiVersion, kind, metadata. */
export const MAX_FRAME_BYTES = 64 * 1024;

/** A JSON List split into its envelope and the source text of each item. */
export interface JsonListPieces {
  /** The envelope, with `items` empty. */
  readonly frame: PlainRecord;
  /** Delimited by bracket matching only; parsing validates them. */
  readonly items: Iterable<string>;
}

/**
 * Splits a List without parsing it whole, which for a large one would keep millions of values alive at once. Returns
 * undefined unless the text is a map with one `items` list of one or more maps; the caller then parses it whole to get the error. If
 * pieces are returned, the text is valid JSON provided that every item is.
 */
export function splitJsonList(text: string): JsonListPieces | undefined {
  const start = startOfItems(text);
  if (start === undefined) return undefined;
  const scanner = new JsonListScanner(start, 0);
  if (scanner.scan(text.slice(start)) === 'open') return undefined;
  const { cuts } = scanner;
  const items = cuts.map((cut, index) => text.slice((cuts[index - 1] ?? start - 1) + 1, cut));
  const tail = text.slice(cuts.at(-1));
  // A second list of that name would replace the first.
  if (tail.includes('"items"') || !items.every((item) => /^\s*\{/.test(item))) return undefined;
  const frame = parsedRecord(text.slice(0, start) + tail);
  return frame !== undefined && asList(valueAt(frame, 'items'))?.length === 0 ? { frame, items } : undefined;
}

/** The offset just after the opening bracket of a List's items; undefined unless the first `items` key is at the top level. */
export function startOfItems(text: string): number | undefined {
  const head = /^\s*\{.*?"items"\s*:\s*\[/s.exec(text.slice(0, MAX_FRAME_BYTES))?.[0];
  return head === undefined || parsedRecord(`${head}]}`) === undefined ? undefined : head.length;
}

/** The bounds of the maps that follow each other from the start of a text, by bracket matching only. */
export function* jsonMapBounds(text: string): Generator<readonly [number, number]> {
  const opening = /\s*\{/y;
  while (opening.test(text)) {
    const start = opening.lastIndex - 1;
    const scanner = new JsonListScanner(start + 1, Infinity);
    scanner.scan(text.slice(start + 1));
    const end = (scanner.cuts[0] ?? text.length - 1) + 1;
    yield [start, end];
    opening.lastIndex = end;
  }
}

function parsedRecord(text: string): PlainRecord | undefined {
  if (isJsonTooDeep(text)) return undefined;
  try {
    return asRecord(JSON.parse(text) as PlainRecord);
  } catch {
    return undefined;
  }
}

/** Whether the brackets of a JSON text nest too deeply, found without building any value. */
export function isJsonTooDeep(text: string): boolean {
  const scanner = new JsonListScanner(0, Infinity);
  scanner.scan(text);
  return scanner.isTooDeep;
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
/** How each character changes the nesting depth, by character code. */
const NESTING = Int8Array.from({ length: 256 }, (_, code) => {
  const character = String.fromCharCode(code);
  return Number('[{'.includes(character)) - Number(']}'.includes(character));
});

/**
 * Finds where a JSON list can be cut into batches of whole items, chunk by chunk and by bracket matching only. Parsing the
 * batches validates them. Offsets count characters, so they count bytes where a file is decoded as Latin-1.
 */
export class JsonListScanner {
  /** The offsets of the commas between batches, followed by that of the closing bracket. */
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

/** The offset just after the closing quote; beyond the end of the chunk if the string continues in the next one. */
function afterString(chunk: string, start: number): number {
  let at = start;
  for (; at < chunk.length; at += 1) {
    const code = chunk.charCodeAt(at);
    if (code === QUOTE) break;
    if (code === BACKSLASH) at += 1;
  }
  return at + 1;
}
