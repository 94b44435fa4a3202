import Table from 'cli-table3';
import { formatQuantity, quantityOf } from '../../../config/numbers/quantity.ts';
import { type Amount, type Signal } from '../../../config/signal.ts';
import type { Io, Screen } from '../../io.ts';
import { jsonText } from '../../text/json-text.ts';
import { visible } from '../../text/visible.ts';
import { yamlText } from './yaml-text.ts';

export type OutputFormat = 'table' | 'json' | 'yaml';

/** Prints JSON indented by two spaces, with bigints as exact integers and without undefined keys. */
function printJson(io: Io, document: object): void {
  io.out(`${jsonText(document, 2)}\n`);
}

/** Prints a document in the given format; `table` is called only for that format. */
export function printDocument(io: Io, format: OutputFormat, document: object, table: () => string): void {
  switch (format) {
    case 'json':
      printJson(io, document);
      return;
    case 'yaml':
      io.out(yamlText(document));
      return;
    case 'table':
      io.out(table());
  }
}

/** How a table is laid out. */
export interface TableLayout {
  /** The columns that are aligned to the right. */
  readonly right?: readonly number[];
  /** The column whose cells are cut in the middle where the table would be wider than a terminal. Nothing is cut in a pipe. */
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
  const cells = fitted(
    [head, ...rows].map((row) => row.map(visible)),
    fit,
  );
  const table = new Table({
    head: [...(cells[0] ?? [])],
    chars: EMPTY_FRAME,
    style: { 'padding-left': 0, 'padding-right': 2, head: [], border: [] },
    colAligns: head.map((_, column) => (right.includes(column) ? 'right' : 'left')),
  });
  table.push(...cells.slice(1).map((row) => [...row]));
  return `${table
    .toString()
    .split('\n')
    .map((line) => line.trimEnd())
    .join('\n')}\n`;
}

/** Shorter names no longer distinguish pods. */
const MIN_NAME_COLUMNS = 24;
const GAP_COLUMNS = 2;

function fitted(
  lines: readonly (readonly string[])[],
  fit: TableLayout['fit'],
): readonly (readonly string[])[] {
  if (fit?.screen.isTerminal !== true) return lines;
  const width = (column: number): number =>
    lines.reduce((widest, line) => Math.max(widest, (line[column] ?? '').length), 0);
  const others = (lines[0] ?? []).map((_, column) =>
    column === fit.column ? 0 : width(column) + GAP_COLUMNS,
  );
  const left = fit.screen.columns - others.reduce((sum, one) => sum + one, 0);
  const shorten = nameShortener(
    lines.map((line) => line[fit.column] ?? ''),
    Math.max(left, MIN_NAME_COLUMNS),
  );
  return lines.map((line) => line.map((cell, column) => (column === fit.column ? shorten(cell) : cell)));
}

/** Cuts names to `width`. Those that would then look like another of `names` stay whole, and the terminal wraps the line. */
export function nameShortener(names: readonly string[], width: number): (name: string) => string {
  const counts = new Map<string, number>();
  for (const name of new Set(names)) {
    const short = shortened(name, width);
    counts.set(short, (counts.get(short) ?? 0) + 1);
  }
  return (name) => {
    const short = shortened(name, width);
    return counts.get(short) === 1 ? short : name;
  };
}

/** A text of at most `width` characters, cut in the middle: most names differ at their ends. */
function shortened(text: string, width: number): string {
  const kept = width - 1;
  return text.length <= width
    ? text
    : `${text.slice(0, Math.ceil(kept / 2))}…${text.slice(text.length - Math.floor(kept / 2))}`;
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

/** Bytes in binary units if that is exact, counts unchanged, a percentage without float32 noise: 10.5%. */
export function thresholdAmountText(amount: Amount, signal: Signal): string {
  if ('percentage' in amount) {
    return `${Number((amount.percentage * 100).toPrecision(6))}%`;
  }
  const isBytes = signal !== 'pid.available' && !signal.endsWith('inodesFree');
  return isBytes ? formatQuantity(quantityOf(amount.quantity, 'BinarySI')) : `${amount.quantity}`;
}
