import fc from 'fast-check';
import { expect, it } from 'vitest';
import { LineSplitter } from '#agent/peers/api/transport.ts';

it('LineSplitter gives the same lines wherever the bytes are split, even inside a character', () => {
  const texts = fc.array(fc.string({ unit: 'grapheme' }).map((text) => text.replace(/\n/g, '')));
  fc.assert(
    fc.property(texts, fc.array(fc.nat(400)), (lines, cuts) => {
      const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(''));
      const at = [0, ...cuts.filter((cut) => cut < bytes.length).sort((a, b) => a - b), bytes.length];
      const splitter = new LineSplitter(1_000_000);
      const got = at.flatMap((start, index) => splitter.push(bytes.subarray(start, at[index + 1])) ?? ['?']);
      expect(got).toEqual(lines.filter((line) => line.trim() !== ''));
    }),
  );
});

it('LineSplitter holds back a line until its newline arrives', () => {
  const splitter = new LineSplitter(100);
  expect(splitter.push(Buffer.from('{"a":'))).toEqual([]);
  expect(splitter.push(Buffer.from('1}\n{"b"'))).toEqual(['{"a":1}']);
});

it.each([
  ['accepts a line as long as the limit', 'abc\n', ['abc']],
  ['rejects a line longer than the limit', 'abcd\n', undefined],
  ['rejects an unfinished line longer than the limit', 'abcd', undefined],
  ['applies the limit to each line, not to the total', 'abc\nabc\nab', ['abc', 'abc']],
])('%s', (_sentence, text, expected) => {
  expect(new LineSplitter(3).push(Buffer.from(text))).toEqual(expected);
});
