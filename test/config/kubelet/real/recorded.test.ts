import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { listedGates, lockedGates, type Recording, read, subjectOf } from './verdicts.ts';

const recording = JSON.parse(readFileSync('test/fixtures/config/kubelet-1.38.json', 'utf8')) as Recording;
const { minor, verdicts } = recording;

describe(`the recording of a real kubelet 1.${minor}`, () => {
  it('has the stages, defaults and locks of the gate table', () => {
    expect(listedGates(minor)).toEqual(recording.listedGates);
    expect(lockedGates(minor)).toEqual(recording.lockedGates);
  });

  it.each(verdicts)('agrees on %j: %s', (sample, verdict) => {
    const subjects = read(sample, minor).errors.map(subjectOf);
    expect(subjects.length === 0 ? ['started'] : subjects).toContain(verdict);
  });
});
