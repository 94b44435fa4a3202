import type { Diagnostic, TextFile } from '../diagnostic.ts';
import { isJsonTooDeep, jsonMapBounds } from './json-list.ts';
import { type JsonScan, scanJson } from './json-scan.ts';
import { MAX_YAML_BYTES, startsLikeJson } from './limits.ts';
import { codePoint } from './odd-spaces.ts';
import {
  clusterInfoDump,
  explainSyntaxError,
  oddSpaceInSyntax,
  strayLine,
  withoutPullReport,
} from './paste-errors.ts';
import type { PlainValue } from './plain-value.ts';
import {
  DEEPEST_LEVEL,
  type DuplicateKey,
  isDeeperThan,
  type KeyPath,
  type Position,
  type PositionNode,
  positionAt,
  type StructuredDocument,
  TOO_DEEP,
} from './position.ts';
import { readYamlDocuments } from './yaml.ts';
import { splitDocuments } from './yaml-split.ts';

export type { KeyPath, StructuredDocument } from './position.ts';

/** The documents of a file, or its first parse error. */
export type DocumentsReading =
  | { readonly documents: readonly StructuredDocument[] }
  | { readonly diagnostic: Diagnostic };

/** Larger JSON is not scanned again for positions, so its diagnostics have none. */
const MAX_LENGTH_WITH_POSITIONS = 16 * 1024 * 1024;
/** A shorter JSON text is parsed quickly however it is nested. */
const DEPTH_CHECK_FROM = 1024 * 1024;
const LARGE_YAML = 'exceeds the limit of 64 MB for YAML; convert it to JSON';
const BROKEN_LARGE_JSON =
  'looks like JSON but is not valid JSON, and exceeds the limit of 64 MB for YAML; it may be truncated or damaged, so recreate it';

/**
 * Reads the documents of a file: as JSON if it is valid JSON, otherwise as YAML the way the kubelet reads it. A text with only
 * whitespace and comments has no documents. Integers keep their exact value; see PlainValue.
 */
export function readDocuments(input: TextFile): DocumentsReading {
  const text = withoutByteOrderMark(input.text);
  const isLikeJson = startsLikeJson(text);
  const json = isLikeJson ? parseJson(text) : undefined;
  if (json !== undefined) {
    return isDeeperThan(json, DEEPEST_LEVEL)
      ? { diagnostic: { file: input.file, path: '', message: TOO_DEEP } }
      : { documents: [jsonDocument(text, json)] };
  }
  if (text.length > MAX_YAML_BYTES) {
    const ofJson = isLikeJson && isJsonTooDeep(text) ? TOO_DEEP : BROKEN_LARGE_JSON;
    return { diagnostic: { file: input.file, path: '', message: isLikeJson ? ofJson : LARGE_YAML } };
  }
  const control = controlCharacter(text);
  if (control !== undefined) return { diagnostic: { file: input.file, ...control, path: '' } };
  // A lone carriage return is a line break to the kubelet's parser, but not to ours.
  const yaml = { ...input, text: text.replaceAll(/\r(?!\n)/g, '\n') };
  const reading = readYamlDocuments(yaml);
  if ('diagnostic' in reading)
    return { diagnostic: explainSyntaxError(yaml, secondJsonDocument(yaml) ?? reading.diagnostic) };
  // A stray line before compact JSON, or before a document marker, is valid YAML: one string.
  const diagnostic = typeof reading.documents[0]?.value === 'string' ? strayLine(yaml) : undefined;
  return diagnostic === undefined ? reading : { diagnostic };
}

/**
 * `readDocuments` for Kubernetes objects, which may also be JSON documents one after another (`>>`, `jq '.items[]'`). The readers
 * of these objects ignore unknown fields, so this rejects a key that an unusual space character has moved to another level.
 */
export function readObjectDocuments(raw: TextFile): DocumentsReading {
  const input = { ...raw, text: withoutPullReport(withoutByteOrderMark(raw.text)) };
  const dump = clusterInfoDump(input);
  if (dump !== undefined) return { diagnostic: dump };
  const stream = readJsonStream(input);
  if (stream !== undefined) return stream;
  const reading = readDocuments(input);
  if ('diagnostic' in reading) return reading;
  // Skip the checks for JSON: it can have unusual spaces only in strings, and may be too large for the YAML lexer.
  const isJson = startsLikeJson(input.text) && !/^ *[^\S \t\r\n]/m.test(input.text);
  const diagnostic = isJson
    ? undefined
    : (oddSpaceInSyntax(input, 'keys') ?? missingSeparator(input.file, reading.documents));
  return diagnostic === undefined ? reading : { diagnostic };
}

/** Detects YAML objects joined with `cat` or `>>`. They parse as one map, in which the last object would replace the others. */
function missingSeparator(file: string, documents: readonly StructuredDocument[]): Diagnostic | undefined {
  for (const { duplicates } of documents) {
    const repeated = duplicates.filter(
      ({ path, overridesMerge }) => path.length === 1 && overridesMerge !== true,
    );
    const isRepeated = (key: string): boolean => repeated.some(({ path }) => path[0] === key);
    if (isRepeated('kind') && (isRepeated('metadata') || isRepeated('items'))) {
      const message =
        'a second object starts here, and would replace the first; put a line with --- between them';
      return { file, line: repeated[0]?.line, column: repeated[0]?.column, path: '', message };
    }
  }
  return undefined;
}

function secondJsonDocument({ file, text }: TextFile): Diagnostic | undefined {
  const [first, second] = jsonMapBounds(text);
  if (second === undefined || parseJson(text.slice(0, first?.[1])) === undefined) return undefined;
  const message = 'a second JSON document starts here; save it again with > instead of >>';
  return { file, ...positionAt(text, second[0]), path: '', message };
}

function withoutByteOrderMark(text: string): string {
  return text.startsWith('\ufeff') ? text.slice(1) : text;
}

/** Several times the objects of the largest cluster. */
const MAX_STREAM_DOCUMENTS = 1_000_000;

/** Reads JSON maps that follow one another. Returns undefined unless the text starts with two of them. */
function readJsonStream(input: TextFile): DocumentsReading | undefined {
  const { file, text } = input;
  // This quick test lets most single documents skip the bracket matching.
  if (!/\}\s*\{/.test(text)) return undefined;
  const [, second] = jsonMapBounds(text);
  if (second === undefined) return undefined;
  const documents: StructuredDocument[] = [];
  let readTo = 0;
  for (const [start, end] of jsonMapBounds(text)) {
    if (documents.length === MAX_STREAM_DOCUMENTS) {
      return { diagnostic: { file, path: '', message: 'contains more than a million documents; split it' } };
    }
    const value = parseJson(text.slice(start, end));
    if (value === undefined) break;
    if (isDeeperThan(value, DEEPEST_LEVEL)) return { diagnostic: { file, path: '', message: TOO_DEEP } };
    documents.push(jsonDocument(text, value, start, end));
    readTo = end;
  }
  const rest = text.slice(readTo).search(/\S/);
  if (rest === -1) return { documents };
  // If not even the first map parses, this may be one document with a missing quote, which also upsets the bracket matching.
  if (documents.length === 0) return undefined;
  const message = `document ${documents.length + 1} is not valid JSON; it may be cut off or damaged, so recreate it`;
  const position = text.length > MAX_LENGTH_WITH_POSITIONS ? {} : positionAt(text, readTo + rest);
  return { diagnostic: explainSyntaxError(input, { file, ...position, path: '', message }) };
}

/** The first document of a file, if any, and the position of any further content. */
export type FirstDocumentReading =
  | { readonly document: StructuredDocument | undefined; readonly nextDocumentAt?: Position }
  | { readonly diagnostic: Diagnostic };

/** Whether the text has only whitespace, comments and at most a document marker. */
function hasNoContent(text: string): boolean {
  return !/^[ \t]*[^ \t#\r\n]/m.test(text.startsWith('---') ? text.slice(3) : text);
}

/**
 * Reads only the first document of a configuration or manifest, as the kubelet does. The rest is not parsed and need not
 * be YAML.
 */
export function readFirstDocument(input: TextFile): FirstDocumentReading {
  // Oversized YAML is rejected before splitting; JSON of any size is a single document.
  const pieces =
    input.text.length > MAX_YAML_BYTES ? [{ text: input.text, linesBefore: 0 }] : splitDocuments(input.text);
  const [first, second] = pieces;
  // Text before the first marker is a document only if it has content.
  const isPrefix = first !== undefined && !first.text.startsWith('---') && hasNoContent(first.text);
  const own = pieces.slice(0, isPrefix && second !== undefined ? 2 : 1);
  const reading = readDocuments({ file: input.file, text: own.map(({ text }) => text).join('') });
  if ('diagnostic' in reading) return reading;
  const next = pieces.slice(own.length).find(({ text }) => !hasNoContent(text));
  const document = reading.documents[0];
  return next === undefined
    ? { document }
    : { document, nextDocumentAt: { line: next.linesBefore + 1, column: 1 } };
}

/**
 * A pre-check for LONG_INTEGER. It repeats the class instead of using {16}, which lets V8 skip ahead and take a tenth of the
 * time.
 */
const SIXTEEN_DIGITS = new RegExp('[0-9]'.repeat(16));
/** An integer that may exceed double precision. Can also match inside a string. */
const LONG_INTEGER = /[:[,\s-](?:9[0-9]{15}|[0-9]{17})/;

/**
 * Parses JSON and keeps integers exact. Returns undefined if the text is not JSON, or if its nesting would make parsing
 * expensive. A short text may still be nested deeper than DEEPEST_LEVEL.
 */
export function parseJson(text: string): PlainValue | undefined {
  const hasLongInteger = SIXTEEN_DIGITS.test(text) && LONG_INTEGER.test(text);
  if ((hasLongInteger || text.length >= DEPTH_CHECK_FROM) && isJsonTooDeep(text)) return undefined;
  let value: PlainValue;
  try {
    value = JSON.parse(text) as PlainValue;
  } catch {
    return undefined;
  }
  return hasLongInteger ? scanJson(text, 'without-positions').value : value;
}

/** The document between `start` and `end`, with positions in the whole text. */
function jsonDocument(text: string, value: PlainValue, start = 0, end = text.length): StructuredDocument {
  let scan: JsonScan | undefined;
  const scanOnce = (): JsonScan | undefined => {
    scan ??=
      text.length > MAX_LENGTH_WITH_POSITIONS
        ? undefined
        : scanJson(text.slice(start, end), 'with-positions');
    return scan;
  };
  return {
    value,
    positionOf: (path) => positionIn(scanOnce()?.root, path, text, start),
    get duplicates(): readonly DuplicateKey[] {
      return (scanOnce()?.duplicates ?? []).map(({ path, offset }) => ({
        path,
        ...positionAt(text, start + offset),
      }));
    },
  };
}

function positionIn(
  root: PositionNode | undefined,
  path: KeyPath,
  text: string,
  start: number,
): Position | undefined {
  let node = root;
  for (const part of path) {
    node = node?.children.get(part);
  }
  return node === undefined ? undefined : positionAt(text, start + node.offset);
}

function controlCharacter(text: string): (Position & { message: string }) | undefined {
  const offset = text.search(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/);
  if (offset === -1) return undefined;
  return { ...positionAt(text, offset), message: controlMessage(text, offset) };
}

function controlMessage(text: string, offset: number): string {
  const next = text.slice(offset, offset + 16);
  if (/^(?:\u0000[ -~\r\n]){6}/.test(next))
    return 'looks like UTF-16 without a byte order mark; save it as UTF-8';
  const remedy = /^\u001b\[[\d;]+m/.test(next) ? 'save the output again without colours' : 'use a text file';
  return `contains the control character ${codePoint(next)}, so it is neither YAML nor JSON; ${remedy}`;
}
