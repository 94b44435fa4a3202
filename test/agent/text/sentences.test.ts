import { describe, expect, it } from 'vitest';
import { truncatedList, withClauses, withoutFullStop } from '#agent/text/sentences.ts';

describe('clauses behind a sentence', () => {
  it.each([
    ['follow one without a full stop', 'a is over', ['b', 'c'], 'a is over; b; c'],
    ['take the full stop away', 'It goes.', ['b'], 'It goes; b'],
    ['take a full stop with blanks away', 'It goes. ', ['b'], 'It goes; b'],
    ['leave dots that stand for more', 'and so on...', ['b'], 'and so on...; b'],
    ['that are none leave it as it is', 'It goes.', [], 'It goes.'],
  ])('%s', (_sentence, sentence, clauses, told) => {
    expect(withClauses(sentence, clauses)).toBe(told);
  });

  it('and what is in the middle of one has dots of its own', () => {
    expect(withoutFullStop('a.b exceeds 1.5.')).toBe('a.b exceeds 1.5');
  });
});

it.each<[readonly string[], string]>([
  [[], ''],
  [['a'], 'a'],
  [['a', 'b', 'c', 'd', 'e'], 'a, b, c, d, e'],
  [['a', 'b', 'c', 'd', 'e', 'f'], 'a, b, c, d, e and 1 more'],
  [['g', 'f', 'e', 'd', 'c', 'b', 'a'], 'g, f, e, d, c and 2 more'],
])('%j in a sentence', (names, text) => {
  expect(truncatedList(names)).toBe(text);
});
