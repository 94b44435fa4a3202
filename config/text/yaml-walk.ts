import { type Alias, isAlias, isMap, isScalar, isSeq, type Node, type Scalar, type YAMLMap } from 'yaml';
import { type Parsed, parsed, refused } from '../result.ts';
import { isList, isRecord, type PlainValue } from './plain-value.ts';
import { DEEPEST_LEVEL, type KeyPath, TOO_DEEP } from './position.ts';

/** More alias expansion than any legitimate document needs; a billion-laughs document far exceeds it. */
const MAX_ALIASED_VALUES = 100_000;

/** A fatal error in a document, with its offset. */
export class YamlProblem {
  readonly message: string;
  readonly offset: number;

  constructor(message: string, node: Node) {
    this.message = message;
    this.offset = node.range?.[0] ?? 0;
  }
}

interface Anchored {
  readonly node: Node;
  /** Absent while the node itself is still being read. */
  value?: PlainValue;
  size: number;
}

/** Converts the nodes of one document into plain values. */
export class YamlWalk {
  readonly duplicates: { readonly path: KeyPath; readonly offset: number; readonly overridesMerge?: true }[] =
    [];
  readonly #anchors = new Map<string, Anchored>();
  readonly #targets = new Map<Alias, Node>();
  /** For each map with a merge, the keys that only the merge has set so far. */
  readonly #mergedKeys = new Map<object, Set<string>>();
  #size = 0;
  #aliased = 0;

  /** The node that an alias stands for; only after the walk. */
  targetOf(alias: Alias): Node | undefined {
    return this.#targets.get(alias);
  }

  valueOf(node: unknown, path: KeyPath): PlainValue | YamlProblem {
    this.#size += 1;
    if (isAlias(node)) return this.#aliasValue(node);
    if (!isScalar(node) && !isMap(node) && !isSeq(node)) return null;
    if (path.length > DEEPEST_LEVEL) return new YamlProblem(TOO_DEEP, node);
    const anchored: Anchored | undefined = node.anchor === undefined ? undefined : { node, size: this.#size };
    if (anchored !== undefined && node.anchor !== undefined) {
      this.#anchors.set(node.anchor, anchored);
    }
    const value = this.#ownValue(node, path);
    if (anchored !== undefined && !(value instanceof YamlProblem)) {
      anchored.value = value;
      anchored.size = this.#size - anchored.size + 1;
    }
    return value;
  }

  #ownValue(node: Node, path: KeyPath): PlainValue | YamlProblem {
    if (isScalar(node)) return scalarValue(node);
    if (isMap(node)) return this.#mapValue(node, path);
    const list: PlainValue[] = [];
    for (const [index, item] of (isSeq(node) ? node.items : []).entries()) {
      const value = this.valueOf(item, [...path, index]);
      if (value instanceof YamlProblem) return value;
      list.push(value);
    }
    return list;
  }

  #mapValue(map: YAMLMap, path: KeyPath): PlainValue | YamlProblem {
    // Without a prototype a key such as __proto__ is a key like any other.
    const record = Object.create(null) as Record<string, PlainValue>;
    for (const { key, value: node } of map.items) {
      const problem = isMergeKey(key)
        ? this.#merge(record, node, path, key)
        : this.#addPair(record, key, node, { path, map });
      if (problem !== undefined) return problem;
    }
    return record;
  }

  #addPair(
    record: Record<string, PlainValue>,
    keyNode: unknown,
    node: unknown,
    { path, map }: { path: KeyPath; map: YAMLMap },
  ): YamlProblem | undefined {
    const target = isAlias(keyNode) ? this.#anchors.get(keyNode.source)?.node : keyNode;
    const key = isScalar(target) ? keyText(target) : undefined;
    if (key === undefined) {
      return new YamlProblem(
        'a key must be a string, a number or a boolean',
        isScalar(keyNode) ? keyNode : map,
      );
    }
    const value = this.valueOf(node, [...path, key]);
    if (value instanceof YamlProblem) return value;
    this.#set(record, key, value, { path, offset: isScalar(keyNode) ? (keyNode.range?.[0] ?? 0) : 0 });
    return undefined;
  }

  #set(
    record: Record<string, PlainValue>,
    key: string,
    value: PlainValue,
    { path, offset }: { path: KeyPath; offset: number },
  ): void {
    if (Object.hasOwn(record, key)) {
      const overridesMerge = this.#mergedKeys.get(record)?.delete(key) === true;
      this.duplicates.push({ path: [...path, key], offset, ...(overridesMerge && { overridesMerge }) });
    }
    record[key] = value;
  }

  /** go-yaml v2 merges at the key's position: it overrides earlier keys, and in a list the first map wins. */
  #merge(
    record: Record<string, PlainValue>,
    node: unknown,
    path: KeyPath,
    key: Scalar,
  ): YamlProblem | undefined {
    const source = this.valueOf(node, [...path, '<<']);
    if (source instanceof YamlProblem) return source;
    const maps = isList(source) ? [...source].reverse() : [source];
    const keysBefore = new Set(Object.keys(record));
    const mergedKeys = this.#mergedKeys.get(record) ?? new Set();
    this.#mergedKeys.set(record, mergedKeys);
    for (const map of maps) {
      if (!isRecord(map)) return new YamlProblem('the merge key << needs a map, or a list of maps', key);
      for (const [name, value] of Object.entries(map)) {
        if (keysBefore.has(name)) {
          this.duplicates.push({ path: [...path, name], offset: key.range?.[0] ?? 0 });
        } else {
          mergedKeys.add(name);
        }
        record[name] = value;
      }
    }
    return undefined;
  }

  /** Resolves an alias. Error messages omit its name, which may be an unquoted password. */
  #aliasValue(alias: Alias): PlainValue | YamlProblem {
    const anchored = this.#anchors.get(alias.source);
    if (anchored === undefined) {
      return new YamlProblem(
        'this alias refers to an undefined anchor; define the anchor first, or quote a string that starts with *',
        alias,
      );
    }
    if (anchored.value === undefined) {
      return new YamlProblem('this alias is inside its own anchor; replace it with its value', alias);
    }
    this.#targets.set(alias, anchored.node);
    this.#size += anchored.size;
    this.#aliased += anchored.size;
    return this.#aliased > MAX_ALIASED_VALUES
      ? new YamlProblem('its aliases expand excessively; replace them with their values', alias)
      : anchored.value;
  }
}

function isMergeKey(key: unknown): key is Scalar {
  return isScalar(key) && key.type === 'PLAIN' && key.value === '<<';
}

function scalarValue(node: Scalar): PlainValue | YamlProblem {
  // The failsafe schema yields strings, and null for what is not written.
  const text = typeof node.value === 'string' ? node.value : '';
  if (node.tag !== undefined) {
    const tagged = taggedScalar(node.tag, text);
    return tagged.ok ? tagged.value : new YamlProblem(tagged.message, node);
  }
  if (node.type !== 'PLAIN') return text;
  const plain = plainScalar(text);
  return plain.ok ? plain.value : new YamlProblem(plain.message, node);
}

/** A key as JSON has it: strings as they are, numbers and booleans printed; undefined for null, which no key can be. */
export function keyText(key: Scalar): string | undefined {
  const value = scalarValue(key);
  switch (typeof value) {
    case 'string':
      return value;
    case 'number':
    case 'bigint':
    case 'boolean':
      return String(value);
    default:
      return undefined;
  }
}

type YamlScalar = null | boolean | number | bigint | string;

const WORDS: ReadonlyMap<string, null | boolean> = new Map([
  ...['y', 'Y', 'yes', 'Yes', 'YES', 'true', 'True', 'TRUE', 'on', 'On', 'ON'].map(
    (word) => [word, true] as const,
  ),
  ...['n', 'N', 'no', 'No', 'NO', 'false', 'False', 'FALSE', 'off', 'Off', 'OFF'].map(
    (word) => [word, false] as const,
  ),
  ...['', '~', 'null', 'Null', 'NULL'].map((word) => [word, null] as const),
]);
const NO_NUMBER = /^(?:\.nan|\.NaN|\.NAN|[+-]?\.(?:inf|Inf|INF))$/;
const FLOAT = /^[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?$/;
const UINT64_MAX = 18446744073709551615n;
const INT64_MIN = -9223372036854775808n;
const CORE_TAG = 'tag:yaml.org,2002:';

/**
 * Resolves an untagged plain scalar in YAML 1.1 as go-yaml v2 reads it: yes and off are booleans, 010 is 8, 1_000 is
 * 1000, 1:30 is a string, and so is a date, since JSON has none. Not-a-number and infinity are rejected: JSON has none
 * either.
 */
function plainScalar(text: string): Parsed<YamlScalar> {
  const word = WORDS.get(text);
  if (word !== undefined) return parsed(word);
  if (NO_NUMBER.test(text)) return refused(`${text} is not a finite number`);
  return parsed(/^[-+.0-9]/.test(text) ? (numberIn(text) ?? text) : text);
}

function numberIn(text: string): number | bigint | undefined {
  const bare = text.startsWith('.') ? text : text.replaceAll('_', '');
  const integer = text.startsWith('.') ? undefined : integerIn(bare);
  if (integer !== undefined) return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
  const float = FLOAT.test(bare) ? Number(bare) : Number.NaN;
  return Number.isFinite(float) ? float + 0 : undefined;
}

/** An integer in Go's notation with base 0, where it fits 64 bits: 0x, 0o, 0b and a leading 0 name the base. */
function integerIn(text: string): bigint | undefined {
  const match = /^([-+]?)(0[xX][0-9a-fA-F]+|0[oO][0-7]+|0[bB][01]+|0[0-7]*|[1-9][0-9]*)$/.exec(text);
  const [, sign = '', digits = ''] = match ?? [];
  if (match === null) return undefined;
  const octal = /^0[0-7]+$/.test(digits) ? `0o${digits.slice(1)}` : digits;
  const magnitude = BigInt(octal.toLowerCase());
  const value = sign === '-' ? -magnitude : magnitude;
  return value >= INT64_MIN && value <= UINT64_MAX ? value : undefined;
}

/** Resolves a tagged scalar. A custom tag leaves the string unchanged, as in go-yaml. */
function taggedScalar(tag: string, text: string): Parsed<YamlScalar> {
  const kind = tag.startsWith(CORE_TAG) ? tag.slice(CORE_TAG.length) : '';
  if (!['int', 'float', 'bool', 'null'].includes(kind)) {
    return kind === 'binary' ? refused('!!binary is not supported; use a plain string') : parsed(text);
  }
  const plain = plainScalar(text);
  if (plain.ok && kindsOf(plain.value).includes(kind)) return plain;
  return refused(`this value does not match its tag !!${kind}`);
}

function kindsOf(value: YamlScalar): readonly string[] {
  if (value === null) return ['null'];
  switch (typeof value) {
    case 'boolean':
      return ['bool'];
    case 'string':
      return [];
    default:
      return Number.isInteger(Number(value)) ? ['int', 'float'] : ['float'];
  }
}
