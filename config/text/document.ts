import type { Finding, TextFile } from '../finding.ts';
import { isJsonTooDeep } from './json-list.ts';
import { type JsonScan, scanJson } from './json-scan.ts';
import { MAX_YAML_BYTES, startsLikeJson } from './limits.ts';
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
  | { readonly finding: Finding };

/** Larger JSON is not scanned again for positions, so its findings have none. */
const MAX_LENGTH_WITH_POSITIONS = 16 * 1024 * 1024;
/** A shorter JSON text is parsed quickly however it is nested. */
const DEPTH_CHECK_FROM = 1024 * 1024;
const LARGE_YAML =
  'is YAML of more than 64 MB, which takes too long and too much memory; give the same as JSON (kubectl get -o json)';
const BROKEN_LARGE_JSON =
  'is not valid JSON, though it starts like it, and is too large to be YAML (64 MB); it may be truncated or damaged, so recreate it';

/**
 * Reads the documents of a file: as JSON where it is JSON, else as YAML the way the
 * kubelet reads it. A text of blanks and comments has no documents. Integers come exactly; see PlainValue.
 */
export function readDocuments(input: TextFile): DocumentsReading {
  const text = input.text.startsWith('\ufeff') ? input.text.slice(1) : input.text;
  const isLikeJson = startsLikeJson(text);
  const json = isLikeJson ? parseJson(text) : undefined;
  if (json !== undefined) {
    return isDeeperThan(json, DEEPEST_LEVEL)
      ? { finding: { file: input.file, path: '', message: TOO_DEEP } }
      : { documents: [jsonDocument(text, json)] };
  }
  if (text.length > MAX_YAML_BYTES) {
    const ofJson = isLikeJson && isJsonTooDeep(text) ? TOO_DEEP : BROKEN_LARGE_JSON;
    return { finding: { file: input.file, path: '', message: isLikeJson ? ofJson : LARGE_YAML } };
  }
  const control = controlCharacter(text);
  if (control !== undefined) {
    return { finding: { file: input.file, ...control, path: '' } };
  }
  return readYamlDocuments({ file: input.file, text });
}

/** The first document of a file, where there is any, and the line at which something follows it. */
export type FirstDocumentReading =
  | { readonly document: StructuredDocument | undefined; readonly followedAt?: Position }
  | { readonly finding: Finding };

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
  if ('finding' in reading) {
    return reading;
  }
  const next = pieces.slice(own.length).find(({ text }) => !hasNoContent(text));
  const document = reading.documents[0];
  return next === undefined
    ? { document }
    : { document, followedAt: { line: next.linesBefore + 1, column: 1 } };
}

/** An integer that may exceed double precision. Can also match inside a string. */
const LONG_INTEGER = /[:[,\s-](?:9[0-9]{15}|[0-9]{17})/;

/**
 * Reads a text that has to be JSON, integers exactly; undefined if it is not JSON, or where its nesting would make
 * parsing expensive. A short text may still be nested deeper than DEEPEST_LEVEL.
 */
export function parseJson(text: string): PlainValue | undefined {
  const hasLongInteger = LONG_INTEGER.test(text);
  if ((hasLongInteger || text.length >= DEPTH_CHECK_FROM) && isJsonTooDeep(text)) return undefined;
  let value: PlainValue;
  try {
    value = JSON.parse(text) as PlainValue;
  } catch {
    return undefined;
  }
  return hasLongInteger ? scanJson(text, 'without-positions').value : value;
}

function jsonDocument(text: string, value: PlainValue): StructuredDocument {
  let scan: JsonScan | undefined;
  const scanOnce = (): JsonScan | undefined => {
    scan ??= text.length > MAX_LENGTH_WITH_POSITIONS ? undefined : scanJson(text, 'with-positions');
    return scan;
  };
  return {
    value,
    positionOf: (path) => positionIn(scanOnce()?.root, path, text),
    get duplicates(): readonly DuplicateKey[] {
      return (scanOnce()?.duplicates ?? []).map(({ path, offset }) => ({
        path,
        ...positionAt(text, offset),
      }));
    },
  };
}

function positionIn(root: PositionNode | undefined, path: KeyPath, text: string): Position | undefined {
  let node = root;
  for (const part of path) {
    node = node?.children.get(part);
  }
  return node === undefined ? undefined : positionAt(text, node.offset);
}

function controlCharacter(text: string): (Position & { message: string }) | undefined {
  const offset = text.search(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/);
  if (offset === -1) {
    return undefined;
  }
  const code = text.charCodeAt(offset).toString(16).toUpperCase().padStart(4, '0');
  return {
    ...positionAt(text, offset),
    message: `holds the control character U+${code}, so it is neither YAML nor JSON; give a text file`,
  };
}
