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

it('nodeqos can tell what at least 85 of 100 manifests do', () => {
  const verdicts = readCases(`${FOLDER}/manifests.jsonl`).map((recorded) => compare(recorded).verdict);
  expect(verdicts).toHaveLength(100);
  expect(verdicts.filter((verdict) => verdict === 'not known').length).toBeLessThanOrEqual(15);
});
