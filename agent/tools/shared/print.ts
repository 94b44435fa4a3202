import Table from 'cli-table3';
import { wrapLines } from '#agent/cli/console/wrap.ts';
import type { Io, Screen } from '#agent/io.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { visible } from '#agent/text/visible.ts';
import { wrapText } from './wrap-text.ts';
import { yamlText } from './yaml-text.ts';

export type OutputFormat = 'table' | 'json' | 'yaml';

/** Prints a document in the given format; `table` is called only for that format. */
export function printDocument(io: Io, format: OutputFormat, document: object, table: () => string): void {
  if (format === 'table') printText(io, table());
  else io.out(format === 'json' ? `${jsonText(document, 2)}\n` : yamlText(document));
}

/** Wraps a text to the screen with a hanging indent, and escapes its control characters. */
export function paragraph(text: string, { columns }: Pick<Screen, 'columns'>, indent = 2): string {
  return `${wrapText(visible(text), columns, indent)}\n`;
}

/** Prints human-readable text, and wraps its long lines on a terminal. */
export function printText(io: Io, text: string): void {
  io.out(io.isTerminal ? wrapLines(text, io.columns) : text);
}

/** How a table is laid out. */
export interface TableLayout {
  /** The columns that are aligned to the right. */
  readonly right?: readonly number[];
  /** The column of names. If the table is wider than a terminal, each row is broken after it. Nothing is ever cut. */
  readonly fit?: { readonly column: number; readonly screen: Screen };
}

/**
 * Draws a borderless table, left-aligned by default. Control characters in cells are escaped, so that a pod name cannot
 * move the cursor.
 */
export function drawTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { right = [], fit }: TableLayout = {},
): string {
  const cells = [head, ...rows].map((row) => row.map(visible));
  const lines = alignedLines(cells, right);
  const isTooWide =
    fit?.screen.isTerminal === true && lines.some(({ length }) => length > fit.screen.columns);
  return `${(isTooWide ? brokenLines(cells, right, fit.column) : lines).join('\n')}\n`;
}

type Cells = readonly (readonly string[])[];

/**
 * Splits each row into two lines after `column`, aligning each half separately. If `column` is the last, it starts the second line.
 */
function brokenLines(cells: Cells, right: readonly number[], column: number): readonly string[] {
  const at = Math.max(1, Math.min(column + 1, (cells[0]?.length ?? 0) - 1));
  const first = alignedLines(
    cells.map((row) => row.slice(0, at)),
    right,
  );
  const second = alignedLines(
    cells.map((row) => row.slice(at)),
    right.map((one) => one - at),
  );
  const indent = ' '.repeat(column === 1 ? (first[0] ?? '').lastIndexOf('  ') + 4 : 2);
  return first
    .flatMap((line, row) => [line, `${indent}${second[row] ?? ''}`])
    .filter((line) => line.trim() !== '');
}

function alignedLines(cells: Cells, right: readonly number[]): readonly string[] {
  const [head = []] = cells;
  const table = new Table({
    head: [...head],
    chars: EMPTY_FRAME,
    style: { 'padding-left': 0, 'padding-right': 2, head: [], border: [] },
    colAligns: head.map((_, column) => (right.includes(column) ? 'right' : 'left')),
  });
  table.push(...cells.slice(1).map((row) => [...row]));
  return table
    .toString()
    .split('\n')
    .map((line) => line.trimEnd());
}

const EMPTY_FRAME = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '',
};
