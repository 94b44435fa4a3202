import { describe, expect, it } from 'vitest';
import type { Io } from '#agent/io.ts';
import { visible } from '#agent/text/visible.ts';
import { drawTable, printDocument } from '#agent/tools/shared/print.ts';

class Collected implements Io {
  text = '';
  readonly isTerminal = false;
  readonly columns = 100;
  readonly env = {};
  readonly signal: AbortSignal = new AbortController().signal;

  out(text: string): void {
    this.text += text;
  }

  err(): void {
    throw new Error('nothing belongs on stderr here');
  }

  warn(): void {
    throw new Error('nothing is to be warned of here');
  }
}

function printed(format: 'json' | 'yaml' | 'table', document: object): string {
  const io = new Collected();
  printDocument(io, format, document, () => 'for people\n');
  return io.text;
}

describe('printed documents', () => {
  it('are JSON indented by two spaces, with exact integers and without undefined fields', () => {
    expect(printed('json', { a: 1n, b: undefined, c: null, d: [-9007199254740991n] })).toBe(
      '{\n  "a": 1,\n  "c": null,\n  "d": [\n    -9007199254740991\n  ]\n}\n',
    );
  });
  it.each([
    ['one above what a double holds', 9007199254740993n],
    ['the largest int64', 9223372036854775807n],
    ['one below what a double holds', -9007199254740993n],
  ])('keep an integer exact that is %s', (_, value) => {
    expect(printed('json', { a: { b: 1n }, value })).toBe(
      `{\n  "a": {\n    "b": 1\n  },\n  "value": ${value}\n}\n`,
    );
  });
  it.each([1n, 2n ** 60n])('escape terminal control characters in JSON, next to the integer %s', (count) => {
    const text = printed('json', { name: 'a\u009b\u202e\u2028ü', count });
    expect(text).toContain('"a\\u009b\\u202e\\u2028ü"');
  });
  it('are YAML without anchors for -o yaml, and text for -o table', () => {
    const shared = { min: 5n };
    expect(printed('yaml', { a: shared, b: shared })).toBe('a:\n  min: 5\nb:\n  min: 5\n');
    expect(printed('table', {})).toBe('for people\n');
  });
});

describe('a table that is 22 characters wide', () => {
  const WHOLE = '#  POD           BYTES\n1  shop/catalog      5\n';
  const drawn = (columns: number, isTerminal: boolean): string =>
    drawTable(['#', 'POD', 'BYTES'], [['1', 'shop/catalog', '5']], {
      right: [2],
      fit: { column: 1, screen: { columns, isTerminal } },
    });
  it('has one line per row if it fits the terminal, and always in a pipe', () => {
    expect([drawn(22, true), drawn(5, false)]).toEqual([WHOLE, WHOLE]);
  });
  it('is broken after the name on a narrower terminal', () => {
    expect(drawn(21, true)).toBe('#  POD\n     BYTES\n1  shop/catalog\n         5\n');
  });
});

describe('tables', () => {
  it('align columns and leave no blanks at line ends', () => {
    expect(
      drawTable(
        ['POD', 'BYTES'],
        [
          ['a', '5'],
          ['long', '123456'],
        ],
        { right: [1] },
      ),
    ).toBe('POD    BYTES\na          5\nlong  123456\n');
  });
  it.each([
    ['an escape sequence', '\u001b[31mred', '\\u001b[31mred'],
    ['a line break', 'a\nb', 'a\\u000ab'],
    ['a C1 control', '\u009b1m', '\\u009b1m'],
    ['a Unicode line separator', 'a\u2028b', 'a\\u2028b'],
    ['a bidirectional text control', 'a\u202eb\u2066c\u200f', 'a\\u202eb\\u2066c\\u200f'],
    ['nothing but letters', 'pod-ü', 'pod-ü'],
  ])('show %s as text', (_, hostile, shown) => {
    expect(visible(hostile)).toBe(shown);
    expect(drawTable(['X'], [[hostile]])).toBe(`X\n${shown}\n`);
  });
});
