import { isList, type PlainValue } from './plain-value.ts';

export type KeyPath = readonly (string | number)[];

/** A position in a text; line and column start at 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** The offset of a key or list item, with the nodes of its children. */
export interface PositionNode {
  readonly offset: number;
  readonly children: Map<string | number, PositionNode>;
}

/** A key that a map contains more than once; the position is that of the later one. */
export interface DuplicateKey extends Position {
  readonly path: KeyPath;
  /** The earlier one came from a merge (`<<`). That is valid YAML, which only the kubelet's strict decoder objects to. */
  readonly overridesMerge?: true;
}

/** One document of a file. */
export interface StructuredDocument {
  readonly value: PlainValue;
  /** The position of the key or list item at a path; undefined if it is missing or the text is too large. */
  positionOf(path: KeyPath): Position | undefined;
  readonly duplicates: readonly DuplicateKey[];
}

/** A document of a text that is too large to keep positions for. */
export function withoutPositions(value: PlainValue): StructuredDocument {
  return { value, positionOf: () => undefined, duplicates: [] };
}

/** The position of an offset, counted in UTF-16 units as editors do. */
export function positionAt(text: string, offset: number): Position {
  const before = text.slice(0, offset);
  const lineStart = before.lastIndexOf('\n') + 1;
  const line = before.split('\n').length;
  return { line, column: offset - lineStart + 1 };
}

/** A path as people write it: `evictionHard.memory.available`, `registerWithTaints[0].key`. */
export function formatPath(path: KeyPath): string {
  return path.reduce<string>(
    (text, part) => (typeof part === 'number' ? `${text}[${part}]` : text === '' ? part : `${text}.${part}`),
    '',
  );
}

/** Whether a value is nested deeper than `levels`; does not descend any further. */
export function isDeeperThan(value: PlainValue, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;
  if (isList(value)) return value.some((item) => isDeeperThan(item, levels - 1));
  for (const key in value) if (isDeeperThan(value[key] ?? null, levels - 1)) return true;
  return false;
}

/** The nesting limit. It exceeds the depth of any configuration or pod, and keeps recursive walks from overflowing the stack. */
export const DEEPEST_LEVEL = 500;

export const TOO_DEEP = `is nested more than ${DEEPEST_LEVEL} levels deep; check the program that wrote this file`;
