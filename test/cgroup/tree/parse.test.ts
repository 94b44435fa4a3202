import { describe, expect, it } from 'vitest';
import {
  flatKeyedValue,
  parseCgroupEvents,
  parseCounter,
  parseFlatKeyed,
  parseProcs,
} from '#cgroup/tree/parse.ts';

describe('parseFlatKeyed', () => {
  it('accepts keys in any order, and skips lines that it cannot parse', () => {
    const text = 'anon 12\nfile 34\nodd\n key 5\nbad x\nnuma N0=3 N1=4\nnegative -7\nempty \nlast 9';
    expect([...parseFlatKeyed(text)]).toEqual([
      ['anon', 12n],
      ['file', 34n],
      ['negative', 0n],
      ['last', 9n],
    ]);
  });

  it('keeps counters beyond 2^53 exact', () => {
    expect(parseFlatKeyed('pgfault 9007199254740993\n').get('pgfault')).toBe(9007199254740993n);
  });

  it('an empty text has no keys', () => {
    expect(parseFlatKeyed('').size).toBe(0);
  });
});

describe('flatKeyedValue', () => {
  it.each([
    ['inactive_file 5\nx 1\n', 5n],
    ['x 1\ninactive_file 5\n', 5n],
    ['x 1\ninactive_file 5', 5n],
    ['total_inactive_file 7\n', undefined],
    ['x 1\ntotal_inactive_file 7\n', undefined],
    ['x 1\ninactive_file_x 5\n', undefined],
    ['x 1\ninactive_file five\n', undefined],
    ['', undefined],
  ])('inactive_file of %j is %s', (text, value) => {
    expect(flatKeyedValue(text, 'inactive_file')).toBe(value);
  });
});

describe('parseCounter', () => {
  it.each([
    ['5', 5n],
    [' 5\n', 5n],
    ['-5', 0n],
    ['-', undefined],
    ['--5', undefined],
    ['', undefined],
    ['max', undefined],
    ['5x', undefined],
    ['x5', undefined],
    ['-5x', undefined],
  ])('%j is %s', (text, value) => {
    expect(parseCounter(text)).toBe(value);
  });
});

describe('event files', () => {
  it.each([
    ['populated 1\nfrozen 0\n', { populated: true }],
    ['populated 0\nfrozen 1\n', { populated: false }],
    ['populated 1\n', { populated: true }],
    ['', {}],
  ])('cgroup.events %j', (text, events) => {
    expect(parseCgroupEvents(text)).toStrictEqual(events);
  });
});

describe('parseProcs', () => {
  it.each([
    ['', []],
    ['1\n', [1]],
    ['20\n3\n20\n', [3, 20]],
    ['0\n7\n', [7]],
    ['x\n-3\n4 5\n6\n', [6]],
    ['99999999999999999999\n8', [8]],
  ])('%j', (text, pids) => {
    expect(parseProcs(text)).toEqual(pids);
  });
});
