import { likelyWord } from '#agent/text/near-names.ts';
import type { KeyPath } from '#config/text/document.ts';
import { InvalidFieldError, type ObjectFields } from '../files/fields.ts';

/** Something wrong in a manifest. */
export interface ManifestProblem {
  readonly path: KeyPath;
  readonly message: string;
  /** The API accepts the value, but it is almost certainly unintended. */
  readonly isAccepted?: true;
  /** The known name that an unknown one is close to. */
  readonly meant?: string;
  /** An unknown field that looks neither misspelt nor misplaced, so a newer release may have it. */
  readonly mayBeNew?: true;
  /** The RuntimeClass whose overhead the manifest lacks. The problem goes away if the input contains that class. */
  readonly uncountedRuntimeClass?: string;
}

/** Checks the field `key`, which is present, for the Kubernetes release `minor`. May throw InvalidFieldError. */
export type ManifestFieldCheck = (
  owner: ObjectFields,
  key: string,
  minor: number,
) => readonly ManifestProblem[];

/** The API server's validation rules for one map of a manifest: its fields, their values, and how they relate. */
export interface ManifestSchema {
  /** The fields that affect nodeqos' results, each with the check for its value, its map, or its list of maps. */
  readonly fields: Readonly<Record<string, ManifestFieldCheck | ManifestSchema | readonly [ManifestSchema]>>;
  /** The names of all other fields, separated by white space. Their values are not checked. */
  readonly others?: string;
  /** Further unchecked fields, each with the first minor release that has it. */
  readonly added?: Readonly<Record<string, number>>;
  readonly required?: readonly string[];
  /** Maps keys that people write here by mistake to the intended paths. */
  readonly meant?: Readonly<Record<string, string>>;
  /** Relates the fields to each other, once each is valid. May throw InvalidFieldError. */
  readonly rule?: (object: ObjectFields, minor: number) => readonly ManifestProblem[];
}

/** The mistakes in a map and below it, by the rules of the release `minor`. Throws nothing. */
export function problemsIn(
  object: ObjectFields,
  schema: ManifestSchema,
  minor: number,
  above?: ManifestSchema,
): readonly ManifestProblem[] {
  const found = object.keys().flatMap((key) => {
    if (minor >= (own(schema.added ?? {}, key) ?? Infinity)) return [];
    if (!isKnown(key, schema)) {
      const meant = pathBelow(key, schema) ?? likely(key, namesOf(schema));
      const mayBeNew = (meant === undefined && !(above && isKnown(key, above))) || undefined;
      return [
        { path: [...object.path, key], message: unknownField(key, meant, schema, above), meant, mayBeNew },
      ];
    }
    return object.has(key) ? catchingInvalidField(() => problemsOfField(object, key, schema, minor)) : [];
  });
  // Report no missing field after another error: a misspelt field is also missing, and one message is enough.
  if (found.some(({ isAccepted }) => isAccepted !== true)) return found;
  const missing = schema.required?.find((key) => isBlank(object, key));
  if (missing !== undefined)
    return [...manifestError(object, missing, 'this field is required; add it'), ...found];
  return [...catchingInvalidField(() => schema.rule?.(object, minor) ?? []), ...found];
}

function problemsOfField(
  object: ObjectFields,
  key: string,
  schema: ManifestSchema,
  minor: number,
): readonly ManifestProblem[] {
  const field = own(schema.fields, key);
  if (field === undefined) return [];
  if (typeof field === 'function') return field(object, key, minor);
  if ('fields' in field) return problemsIn(object.map(key), field, minor, schema);
  return object.maps(key).flatMap((item) => problemsIn(item, field[0], minor, schema));
}

/** Runs a check, and converts an InvalidFieldError into a problem. */
export function catchingInvalidField(check: () => readonly ManifestProblem[]): readonly ManifestProblem[] {
  try {
    return check();
  } catch (error) {
    if (error instanceof InvalidFieldError) return [{ path: error.path, message: error.message }];
    throw error;
  }
}

function isBlank(object: ObjectFields, key: string): boolean {
  const value = object.plain(key) ?? '';
  return value === '' || (Array.isArray(value) && value.length === 0);
}

function own<T>(record: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined;
}

const NAMES = new WeakMap<ManifestSchema, readonly string[]>();

function namesOf(schema: ManifestSchema): readonly string[] {
  const names = NAMES.get(schema) ?? [...Object.keys(schema.fields), ...(schema.others?.match(/\S+/g) ?? [])];
  NAMES.set(schema, names);
  return names;
}

function isKnown(key: string, schema: ManifestSchema): boolean {
  return namesOf(schema).includes(key);
}

function unknownField(
  key: string,
  meant: string | undefined,
  schema: ManifestSchema,
  above?: ManifestSchema,
): string {
  if (above !== undefined && isKnown(key, above) && meant?.toLowerCase() !== key.toLowerCase())
    return 'unknown field here; it belongs one level up, so indent it less';
  if (meant !== undefined) return `unknown field; did you mean ${meant}?`;
  const names = namesOf(schema);
  return names.length <= 8
    ? `unknown field; there are ${names.join(', ')}`
    : 'unknown field; remove it, also if only a newer Kubernetes knows it';
}

/** The correct path of a key that was written at too high a level. */
function pathBelow(key: string, schema: ManifestSchema): string | undefined {
  if (isKnown(key, schema)) return key;
  const paths = Object.entries(schema.fields).flatMap(([name, field]) => {
    const below = 'fields' in field ? pathBelow(key, field) : undefined;
    return below === undefined ? [] : [`${name}.${below}`];
  });
  return own(schema.meant ?? {}, key) ?? paths.sort((a, b) => a.split('.').length - b.split('.').length)[0];
}

/** `likelyWord`, at a bounded cost. */
export function likely(typed: string, words: readonly string[]): string | undefined {
  return likelyWord(typed.slice(0, 64), words);
}

/** One mistake at a field, or none without a message. */
export function manifestError(
  owner: ObjectFields,
  key: string,
  message: string | false | undefined,
): readonly ManifestProblem[] {
  return typeof message === 'string' ? [{ path: [...owner.path, key], message }] : [];
}

/** Like `manifestError`, for a value that the API accepts but that is probably unintended. */
export function manifestWarning(
  owner: ObjectFields,
  key: string,
  message: string | false | undefined,
): readonly ManifestProblem[] {
  return manifestError(owner, key, message).map((one) => ({ ...one, isAccepted: true }));
}

/** Checks a string field. `problemOf` returns an error message for an invalid value. */
export function text(problemOf: (value: string) => string | undefined): ManifestFieldCheck {
  return (owner, key) => {
    const value = owner.text(key);
    return manifestError(owner, key, value === undefined ? undefined : problemOf(value));
  };
}

/** Like `text`, but an empty string is checked too, instead of counting as absent. */
export function textIncludingEmpty(problemOf: (value: string) => string | undefined): ManifestFieldCheck {
  return (owner, key) => manifestError(owner, key, problemOf(owner.text(key) ?? ''));
}

/** Like `text`, for a list of strings. */
export function texts(problemOf: (value: string) => string | undefined): ManifestFieldCheck {
  return (owner, key) => owner.textItems(key).flatMap((value) => manifestError(owner, key, problemOf(value)));
}

/** A `problemOf` for `text` and `texts` that accepts only these words. */
export function oneOf(...words: readonly string[]): (value: string) => string | undefined {
  return (value) => {
    if (words.includes(value)) return undefined;
    const meant = likely(value, words);
    const remedy = meant === undefined ? `there are ${words.join(', ')}` : `did you mean ${meant}?`;
    return `${JSON.stringify(value)} is not valid; ${remedy}`;
  };
}

export function integer(lowest: number, highest?: number): ManifestFieldCheck {
  const range = highest === undefined ? `${lowest} or more` : `a number from ${lowest} to ${highest}`;
  return (owner, key) => {
    const value = Number(owner.integer(key, 32));
    return manifestError(owner, key, (value < lowest || value > (highest ?? value)) && `write ${range}`);
  };
}

/** Reports each item that duplicates an earlier one, at its field `key`. Items without an identity are never duplicates. */
export function repeated(
  items: readonly ObjectFields[],
  key: string,
  identityOf = (item: ObjectFields): string | undefined => item.text(key),
): readonly ManifestProblem[] {
  const seen = new Set<string>();
  return items.flatMap((item) => {
    const identity = identityOf(item);
    if (identity === undefined) return [];
    const isRepeated = seen.has(identity);
    seen.add(identity);
    return manifestError(item, key, isRepeated && `${identity} is defined twice; change or remove one`);
  });
}
