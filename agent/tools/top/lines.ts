import { visibleAscii } from '#agent/text/visible.ts';
import { wrapText } from '../shared/wrap-text.ts';

const SGR = { bold: 1, dim: 2, inverse: 7, red: 31, green: 32, yellow: 33, cyan: 36 } as const;
const FIRST_COLOUR = 30;

export type Style = keyof typeof SGR;

/** A run of text in one style. Each character of `text` takes one terminal cell. */
interface Span {
  readonly text: string;
  readonly styles: readonly Style[];
}

/** A row of the screen, or a part of one. */
export type Line = readonly Span[];

/** The drawing characters, each with its ASCII fallback for terminals without UTF-8. */
const GLYPHS = { '█': '#', '░': '.', '│': '|', '─': '-', '…': '~', '▲': '^', '▼': 'v' } as const;
type Glyph = keyof typeof GLYPHS;

/** Makes a line from text, which may be untrusted. Everything outside ASCII is escaped, since terminals disagree on its width. */
export function text(content: string, ...styles: readonly Style[]): Line {
  return [{ text: visibleAscii(content), styles }];
}

export function glyph(one: Glyph, count: number, ...styles: readonly Style[]): Line {
  return [{ text: one.repeat(Math.max(0, count)), styles }];
}

export function styled(line: Line, ...styles: readonly Style[]): Line {
  return line.map((span) => ({ ...span, styles: [...span.styles, ...styles] }));
}

export function widthOf(line: Line): number {
  return line.reduce((sum, span) => sum + span.text.length, 0);
}

/** Joins the parts that are not empty. */
export function joined(parts: readonly Line[], separator = '  '): Line {
  return parts
    .filter((part) => widthOf(part) > 0)
    .flatMap((part, index) => (index === 0 ? part : [...text(separator), ...part]));
}

/** Joins as many leading parts as fit in `width`, but at least one. */
export function asManyAsFit(parts: readonly Line[], width: number, separator = '  '): Line {
  const line = joined(parts, separator);
  return parts.length <= 1 || widthOf(line) <= width
    ? line
    : asManyAsFit(parts.slice(0, -1), width, separator);
}

function slice(line: Line, from: number, to: number): Line {
  let start = 0;
  return line.map((span) => {
    const part = span.text.slice(Math.max(0, from - start), Math.max(0, to - start));
    start += span.text.length;
    return { ...span, text: part };
  });
}

/** Truncates a line to `width` cells, with an ellipsis at the cut. The last `keptEnd` cells are kept, up to a third of the width. */
export function cut(line: Line, width: number, keptEnd = 0): Line {
  const full = widthOf(line);
  if (full <= width) return line;
  const end = Math.min(keptEnd, Math.floor(width / 3));
  return [
    ...slice(line, 0, width - 1 - end),
    ...glyph('…', Math.min(1, width)),
    ...slice(line, full - end, full),
  ];
}

/** Pads or truncates a line to exactly `width` cells. */
export function padded(line: Line, width: number, side: 'left' | 'right' = 'left'): Line {
  const blanks = text(' '.repeat(Math.max(0, width - widthOf(line))));
  return side === 'left' ? [...cut(line, width), ...blanks] : [...blanks, ...cut(line, width)];
}

/** Wraps `content` beside its label. Lines break between words, or within a word that is longer than a line. */
export function labelled(label: Line, content: Line, width: number, maxLines = Infinity): readonly Line[] {
  const contentWidth = Math.max(1, width - widthOf(label));
  const rows = wrapText(content.map((span) => span.text).join(''), contentWidth).match(
    new RegExp(`.{1,${contentWidth}}`, 'g'),
  ) ?? [''];
  const kept =
    rows.length <= maxLines ? rows : [...rows.slice(0, maxLines - 1), rows.slice(maxLines - 1).join(' ')];
  const margin = padded([], widthOf(label));
  return kept.map((row, index) => [
    ...(index === 0 ? label : margin),
    ...cut(text(row, ...(content[0]?.styles ?? [])), contentWidth),
  ]);
}

/** A section's title in a horizontal rule. */
export function rule(title: string, width: number): Line {
  const start = [...glyph('─', 1, 'dim'), ...text(` ${title} `, 'bold')];
  return [...start, ...glyph('─', width - widthOf(start), 'dim')];
}

/** Aligns rows of cells into columns. The columns whose indexes are in `right` are right-aligned. */
export function aligned(
  rows: readonly (readonly Line[])[],
  right: readonly number[] = [],
  separator = '  ',
): readonly Line[] {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => widthOf(row[column] ?? []))),
  );
  const cell = (line: Line, column: number): Line => {
    if (right.includes(column)) return padded(line, widths[column] ?? 0, 'right');
    return column === widths.length - 1 ? line : padded(line, widths[column] ?? 0);
  };
  return rows.map((row) => joined(row.map(cell), separator));
}

/** What a terminal can show. */
export interface Capabilities {
  readonly hasColour: boolean;
  readonly hasUtf8: boolean;
}

/** Renders a line with ANSI escape sequences. Bold, dim and inverse are kept even if colour is off. */
export function ansiText(line: Line, { hasColour, hasUtf8 }: Capabilities): string {
  let active = '';
  let result = '';
  for (const span of line.filter((one) => one.text !== '')) {
    const codes = span.styles
      .map((style) => SGR[style])
      .filter((code) => hasColour || code < FIRST_COLOUR)
      .map((code) => `;${code}`)
      .join('');
    result += codes === active ? span.text : `\u001b[0${codes}m${span.text}`;
    active = codes;
  }
  if (active !== '') result += '\u001b[0m';
  return hasUtf8 ? result : result.replace(/[\u2000-\u25ff]/g, (one) => GLYPHS[one as Glyph]);
}
