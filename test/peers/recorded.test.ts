import { describe, expect, it } from 'vitest';
import { readCases, recordings } from './case.ts';
import { compare } from './compare.ts';

describe.each(recordings().recent)('the recorded answers in %s', (path) => {
  it.for(readCases(path))('$name', (recorded) => {
    const { verdict, differences } = compare(recorded);
    expect(['same', 'tie'], differences.join('\n')).toContain(verdict);
  });
});
