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
