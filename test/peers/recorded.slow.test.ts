import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { readCases } from './case.ts';
import { compare } from './compare.ts';

const FOLDER = 'test/fixtures/scheduler';

describe.each(readdirSync(FOLDER))('the recorded answers in %s', (file) => {
  it.for(readCases(`${FOLDER}/${file}`))('$name', (recorded) => {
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
    const verdicts = readCases(`${FOLDER}/${family}.jsonl`).map((recorded) => compare(recorded).verdict);
    expect(verdicts).toHaveLength(count);
    expect(verdicts.filter((verdict) => verdict === 'not known').length).toBeLessThanOrEqual(most);
  },
);
