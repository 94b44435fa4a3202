import { EXIT, Failure } from '#agent/exit.ts';
import type { ListFile } from '#agent/observe/files/list-file.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { parseJson, readObjectDocuments, type StructuredDocument } from '#config/text/document.ts';
import { splitJsonList } from '#config/text/json-list.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import { withoutPositions } from '#config/text/position.ts';

/** A document and, if it is a List that is parsed item by item, its items. */
export interface SnapshotDocument {
  readonly document: StructuredDocument;
  readonly items?: Iterable<PlainValue>;
}

/** An item of a split list is not JSON, so the file has to be parsed as a whole. */
export class InvalidListItem extends Error {}

/** From this size on, a JSON List is parsed item by item. */
const LARGE_TEXT = 1024 * 1024;

/**
 * The documents of a file; large JSON Lists are parsed item by item. Positions are computed only for errors, since that
 * takes as long as parsing. Throws Failure 65 for text that is neither JSON nor YAML; iterating over items throws
 * InvalidListItem.
 */
export function snapshotDocuments(input: ListFile, how: 'by-pieces' | 'whole'): readonly SnapshotDocument[] {
  if (input.items !== undefined) {
    return [{ document: withoutPositions(parseJson(input.text) ?? null), items: input.items }];
  }
  let placed: StructuredDocument | undefined;
  const positionOf: StructuredDocument['positionOf'] = (path) => {
    placed ??= documentsOf(input)[0];
    return placed?.positionOf(path);
  };
  const list = how === 'whole' || input.text.length < LARGE_TEXT ? undefined : splitJsonList(input.text);
  if (list !== undefined) {
    return [
      { document: { value: list.frame, duplicates: [], positionOf }, items: parsedItems(list.items, input) },
    ];
  }
  const value = /^\s*[[{]/.test(input.text) ? parseJson(input.text) : undefined;
  return value === undefined
    ? documentsOf(input).map((document) => ({ document }))
    : [{ document: { value, duplicates: [], positionOf } }];
}

function* parsedItems(texts: Iterable<string>, whole: TextFile): Generator<PlainValue> {
  let parsed = 0;
  for (const text of texts) {
    const value = parseJson(text);
    if (value === undefined) throw new InvalidListItem();
    yield value;
    parsed += text.length;
    whole.onProgress?.(parsed / whole.text.length);
  }
}

/** The documents of a file with their positions. Throws Failure 65. */
export function documentsOf(input: TextFile): readonly StructuredDocument[] {
  const reading = readObjectDocuments(input);
  if ('diagnostic' in reading) throw new Failure(EXIT.badData, formatDiagnostic(reading.diagnostic));
  return reading.documents;
}

/** How to get a snapshot: the usual hint in errors. */
export const SNAPSHOT_HINT = 'create a snapshot with: kubectl get nodes,pods,pdb,priorityclasses -A -o json';
