// The kubelet's /pods has neither selectors nor pages, and thousands of finished pods would not fit the agent's memory.
import { JsonListScanner, MAX_FRAME_BYTES, startOfItems } from '#config/text/json-list.ts';
import { type PlainValue, valueIn } from '#config/text/plain-value.ts';
import { BodyTooLarge } from '../transport.ts';

const MAX_POD_MB = 8;

/** Drops the finished pods from a PodList while it arrives. Everything else passes unchanged, for the parser to judge. */
export async function* withoutFinishedPods(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head = '';
  let items: ItemFilter | undefined;
  // Decode as Latin-1, which maps bytes to characters one to one, so it does not matter if a chunk ends inside a UTF-8 character.
  for await (const chunk of chunks) {
    if (items !== undefined) {
      yield Buffer.from(items.push(chunk.toString('latin1')), 'latin1');
      continue;
    }
    if (head.length < MAX_FRAME_BYTES) head += chunk.toString('latin1');
    const start = startOfItems(head);
    if (start === undefined) {
      yield chunk;
      continue;
    }
    items = new ItemFilter();
    yield Buffer.from(head.slice(-chunk.length, start) + items.push(head.slice(start)), 'latin1');
  }
}

/** Filters the text that follows the opening bracket of `items`. */
class ItemFilter {
  readonly #scanner = new JsonListScanner(0, 0);
  /** The beginning of an item whose end has not arrived yet, and its offset. */
  #pending = '';
  #offset = 0;
  #separator = '';
  #isClosed = false;

  /** Takes the next piece of text, and returns the text that can be passed on. Throws BodyTooLarge. */
  push(piece: string): string {
    if (this.#isClosed) return piece;
    this.#isClosed = this.#scanner.scan(piece) === 'closed';
    this.#pending += piece;
    let kept = '';
    let delimiter = '';
    for (const cut of this.#scanner.cuts.splice(0)) {
      const item = this.#pending.slice(0, cut - this.#offset);
      delimiter = this.#pending.charAt(item.length);
      this.#pending = this.#pending.slice(item.length + 1);
      this.#offset = cut + 1;
      if (!this.#scanner.isTooDeep && isFinishedPod(item)) continue;
      kept += this.#separator + item;
      this.#separator = ',';
    }
    if (this.#pending.length > MAX_POD_MB * 1024 * 1024) throw new BodyTooLarge(MAX_POD_MB);
    return this.#isClosed ? kept + delimiter + this.#pending : kept;
  }
}

function isFinishedPod(json: string): boolean {
  // This quick test saves parsing the running pods twice. A match still needs parsing, since it may come from a label.
  if (!/"phase":\s*"(?:Succeeded|Failed)"/.test(json)) return false;
  try {
    const phase = valueIn(JSON.parse(json) as PlainValue, ['status', 'phase']);
    return phase === 'Succeeded' || phase === 'Failed';
  } catch {
    return false;
  }
}
