import { asList, asRecord, type PlainRecord, valueAt } from './plain-value.ts';
import { DEEPEST_LEVEL } from './position.ts';

/** A JSON List split into its envelope and the source text of each item. */
export interface JsonListPieces {
  /** The envelope, with `items` empty. */
  readonly frame: PlainRecord;
  /** Delimited by bracket matching only; parsing validates them. */
  readonly items: Iterable<string>;
}

/**
 * Splits a List without parsing it whole, which for a large one would keep millions of values alive at once. Returns
 * undefined unless the text is a map with one `items` list of maps; the caller then parses it whole to get the error. If
 * pieces are returned, the text is valid JSON provided that every item is.
 */
export function splitJsonList(text: string): JsonListPieces | undefined {
  const head = /^\s*\{/.exec(text)?.[0];
  const opening = head === undefined ? undefined : openingOfItems(text, head.length);
  if (opening === undefined) return undefined;
  const bounds = itemBounds(text, opening + 1);
  if (bounds === undefined) return undefined;
  const frame = parsedRecord(`${text.slice(0, opening)}[]${text.slice(bounds.end)}`);
  // A second list of that name would have replaced the first one.
  const isOnlyOne = !text.slice(bounds.end).includes('"items"');
  return frame === undefined || asList(valueAt(frame, 'items'))?.length !== 0 || !isOnlyOne
    ? undefined
    : { frame, items: slices(text, bounds.items) };
}

/** The bounds of the maps that follow each other from the start of a text, by bracket matching only. */
export function* jsonMapBounds(text: string): Generator<readonly [number, number]> {
  const opening = /\s*\{/y;
  while (opening.test(text)) {
    const start = opening.lastIndex - 1;
    const end = endOfValue(text, start);
    yield [start, end];
    opening.lastIndex = end;
  }
}

function* slices(text: string, items: readonly (readonly [number, number])[]): Generator<string> {
  for (const [start, end] of items) yield text.slice(start, end);
}

function parsedRecord(text: string): PlainRecord | undefined {
  if (isJsonTooDeep(text)) return undefined;
  try {
    return asRecord(JSON.parse(text) as PlainRecord);
  } catch {
    return undefined;
  }
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;
const OPEN_MAP = 0x7b;
const CLOSE_MAP = 0x7d;

/** Where the list `items` of the outermost map opens; `start` is just after the map's bracket. */
function openingOfItems(text: string, start: number): number | undefined {
  for (let at = start; at < text.length; at += 1) {
    switch (text.charCodeAt(at)) {
      case QUOTE: {
        const end = endOfString(text, at);
        const opening = /^"items"\s*:\s*\[/.exec(text.slice(at, Math.min(end + 100, text.length)));
        if (opening !== null) return at + opening[0].length - 1;
        at = end - 1;
        break;
      }
      case OPEN_LIST:
      case OPEN_MAP:
        at = endOfValue(text, at) - 1;
        break;
      case CLOSE_MAP:
        return undefined;
    }
  }
  return undefined;
}

interface ItemBounds {
  readonly items: readonly (readonly [number, number])[];
  /** Just after the list. */
  readonly end: number;
}

/** The bounds of the comma-separated maps in a list; `start` is just after its opening bracket. */
function itemBounds(text: string, start: number): ItemBounds | undefined {
  const items: (readonly [number, number])[] = [];
  let isItemDue = true;
  for (let at = start; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === CLOSE_LIST) return isItemDue && items.length > 0 ? undefined : { items, end: at + 1 };
    if (code === OPEN_MAP && isItemDue) {
      const end = endOfValue(text, at);
      items.push([at, end]);
      at = end - 1;
      isItemDue = false;
    } else if (code === COMMA && !isItemDue) {
      isItemDue = true;
    } else if (!isBlank(code)) {
      return undefined;
    }
  }
  return undefined;
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;
}

/** Just after the list or map that opens at `start`; the end of the text where it does not close. */
function endOfValue(text: string, start: number): number {
  let depth = 0;
  for (let at = start; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfString(text, at) - 1;
    } else if (code === OPEN_MAP || code === OPEN_LIST) {
      depth += 1;
    } else if (code === CLOSE_MAP || code === CLOSE_LIST) {
      depth -= 1;
      if (depth === 0) return at + 1;
    }
  }
  return text.length;
}

/** Whether the brackets of a JSON text nest too deeply, found without building any value. */
export function isJsonTooDeep(text: string): boolean {
  let depth = 0;
  for (let at = 0; at < text.length && depth <= DEEPEST_LEVEL; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at) - 1;
    else if (code === OPEN_MAP || code === OPEN_LIST) depth += 1;
    else if (code === CLOSE_MAP || code === CLOSE_LIST) depth -= 1;
  }
  return depth > DEEPEST_LEVEL;
}

/** Just after the string that opens at `start`; the end of the text where it does not close. */
function endOfString(text: string, start: number): number {
  for (let at = start + 1; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) return at + 1;
    if (code === BACKSLASH) at += 1;
  }
  return text.length;
}
