import { parseQuantity, type Quantity, ZERO } from '#config/numbers/quantity.ts';
import type { KeyPath } from '#config/text/document.ts';
import {
  asInteger,
  asRecord,
  isList,
  type PlainRecord,
  type PlainValue,
  typeName,
  valueAt,
} from '#config/text/plain-value.ts';

/** An invalid field. Readers throw it internally and return it to their callers as a value. */
export class InvalidFieldError extends Error {
  readonly path: KeyPath;

  constructor(path: KeyPath, message: string) {
    super(message);
    this.name = 'InvalidFieldError';
    this.path = path;
  }
}

/** A value's position: a path, or a key under a parent. Paths are built lazily, since most are never needed. */
type FieldPlace = KeyPath | { readonly above: FieldPlace; readonly key: string | number };

function pathOf(place: FieldPlace): KeyPath {
  return 'above' in place ? [...pathOf(place.above), place.key] : place;
}

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;

const NOTHING: ReadonlyMap<string, never> = new Map<string, never>();

/** Interns the resource maps of one input: the pods of a cluster have few distinct requests. */
export class SharedAmounts {
  readonly #root: AmountsTrie = {};

  /** Returns the cached map for the same strings, else calls `read`. */
  of(record: PlainRecord, read: () => ReadonlyMap<string, Quantity>): ReadonlyMap<string, Quantity> {
    let trie = this.#root;
    for (const name of Object.keys(record)) {
      const value = record[name];
      if (typeof value !== 'string') return read();
      trie = branch(branch(trie, name), value);
    }
    trie.amounts ??= read();
    return trie.amounts;
  }
}

/** Keyed by names and values in turn, which is cheaper than building one key from them. */
interface AmountsTrie {
  amounts?: ReadonlyMap<string, Quantity>;
  next?: Map<string, AmountsTrie>;
}

function branch(trie: AmountsTrie, key: string): AmountsTrie {
  trie.next ??= new Map();
  let below = trie.next.get(key);
  if (below === undefined) {
    below = {};
    trie.next.set(key, below);
  }
  return below;
}

/**
 * A map in a Kubernetes object, read as the API reads JSON: null equals absent, and a wrong type is rejected, never
 * converted. Every getter throws InvalidFieldError with the field's path.
 */
export class ObjectFields {
  readonly #record: PlainRecord | undefined;
  readonly #place: FieldPlace;
  readonly #amounts: SharedAmounts | undefined;

  /** `amounts` is shared with all nested maps: a large input repeats the same requests. */
  constructor(value: PlainValue | undefined, path: FieldPlace = [], amounts?: SharedAmounts) {
    const record = asRecord(value);
    if (record === undefined && value !== undefined && value !== null) {
      throw new InvalidFieldError(pathOf(path), `expected a map, found ${typeName(value)}`);
    }
    this.#place = path;
    this.#record = record;
    this.#amounts = amounts;
  }

  get path(): KeyPath {
    return pathOf(this.#place);
  }

  has(key: string): boolean {
    return this.#present(key) !== undefined;
  }

  /** The value as it is, for a field of several shapes; undefined if it is absent or null. */
  plain(key: string): PlainValue | undefined {
    return this.#present(key);
  }

  /** The text, or undefined if it is absent, null or empty: the API does not tell those apart. */
  text(key: string): string | undefined {
    const value = this.#present(key);
    if (value === undefined || value === '') {
      return undefined;
    }
    if (typeof value !== 'string') {
      throw this.#invalid(key, `expected a string, found ${typeName(value)}`);
    }
    return value;
  }

  /** True or false, or undefined if it is absent. */
  flag(key: string): boolean | undefined {
    const value = this.#present(key);
    if (value !== undefined && typeof value !== 'boolean') {
      throw this.#invalid(key, `expected true or false, found ${typeName(value)}`);
    }
    return value;
  }

  /** A signed integer of `bits` bits, or undefined if absent. */
  integer(key: string, bits: 32 | 64): bigint | undefined {
    const value = this.#present(key);
    if (value === undefined) {
      return undefined;
    }
    const integer = asInteger(value);
    if (integer === undefined || BigInt.asIntN(bits, integer) !== integer) {
      throw this.#invalid(key, `expected a whole number of ${bits} bits, found ${shown(value)}`);
    }
    return integer;
  }

  /** An RFC 3339 time in Unix milliseconds, or undefined if absent. */
  timeMs(key: string): number | undefined {
    const text = this.text(key);
    if (text === undefined) return undefined;
    const timeMs = RFC_3339.test(text) ? Date.parse(text) : Number.NaN;
    if (!Number.isNaN(timeMs)) return timeMs;
    throw this.#invalid(key, `${JSON.stringify(text)} is not a time such as 2026-03-01T10:00:00Z`);
  }

  /** The map below a key, empty if it is absent. */
  map(key: string): ObjectFields {
    return new ObjectFields(this.#present(key), { above: this.#place, key }, this.#amounts);
  }

  /** The maps of the list below a key, none if it is absent. An item that is null is an empty map. */
  maps(key: string): readonly ObjectFields[] {
    const items = this.items(key);
    if (items.length === 0) return [];
    const above = { above: this.#place, key };
    return items.map((item, at) => new ObjectFields(item, { above, key: at }, this.#amounts));
  }

  /** The items of the list below a key as they are, none if it is absent. */
  items(key: string): readonly PlainValue[] {
    const value = this.#present(key) ?? [];
    if (!isList(value)) {
      throw this.#invalid(key, `expected a list, found ${typeName(value)}`);
    }
    return value;
  }

  /** The texts of the list below a key, none if it is absent. */
  textItems(key: string): readonly string[] {
    return this.items(key).map((item, at) => {
      if (typeof item === 'string') return item;
      throw new InvalidFieldError([...this.path, key, at], `expected a string, found ${typeName(item)}`);
    });
  }

  /** A map of strings, such as labels. */
  texts(key: string): ReadonlyMap<string, string> {
    const below = this.map(key);
    const names = below.keys();
    if (names.length === 0) return NOTHING;
    const texts = new Map<string, string>();
    for (const name of names) texts.set(name, below.text(name) ?? '');
    return texts;
  }

  /**
   * A map of quantities, such as requests. As in the API, each is a string (trimmed), a number, or null for zero, and
   * cannot be negative.
   */
  quantities(key: string): ReadonlyMap<string, Quantity> {
    const below = this.map(key);
    if (below.#record === undefined) return NOTHING;
    const read = (): ReadonlyMap<string, Quantity> => {
      const names = below.keys();
      return names.length === 0
        ? NOTHING
        : new Map(names.map((name) => [name, below.quantity(name) ?? ZERO]));
    };
    return this.#amounts === undefined ? read() : this.#amounts.of(below.#record, read);
  }

  /** A quantity that is not negative, or undefined if it is absent or null. */
  quantity(key: string): Quantity | undefined {
    const value = this.#present(key);
    if (value === undefined) {
      return undefined;
    }
    if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'bigint') {
      throw this.#invalid(key, `expected a quantity such as 512Mi, found ${typeName(value)}`);
    }
    const quantity = parseQuantity(String(value).trim());
    if (!quantity.ok) {
      throw this.#invalid(key, quantity.message);
    }
    if (quantity.value.unscaled < 0n) {
      throw this.#invalid(key, `${String(value).trim()} is negative; it must be 0 or more`);
    }
    return quantity.value;
  }

  keys(): readonly string[] {
    return this.#record === undefined ? [] : Object.keys(this.#record);
  }

  #present(key: string): PlainValue | undefined {
    return valueAt(this.#record, key) ?? undefined;
  }

  #invalid(key: string, message: string): InvalidFieldError {
    return new InvalidFieldError([...this.path, key], message);
  }
}

/** A number as it was written, any other value by its type. */
export function shown(value: PlainValue): string {
  return typeof value === 'number' || typeof value === 'bigint' ? String(value) : typeName(value);
}
