import { describe, expect, it } from 'vitest';
import { FIXTURES, readCases, recordings } from './case.ts';
import { compare } from './compare.ts';

describe.each(recordings().older)('the recorded answers in %s', (path) => {
  it.for(readCases(path))('$name', (recorded) => {
    expect(compare(recorded).differences, recorded.about).toEqual([]);
  });
});

it.each([
  ['manifests', 100, 15],
  ['charts', 50, 10],
  ['crowded-charts', 50, 20],
])(
  'the recorded %s has %i cases, of which at most %i have the verdict "not known"',
  (family, count, most) => {
    const verdicts = readCases(`${FIXTURES}/${family}.jsonl`).map((recorded) => compare(recorded).verdict);
    expect(verdicts).toHaveLength(count);
    expect(verdicts.filter((verdict) => verdict === 'not known').length).toBeLessThanOrEqual(most);
  },
);
