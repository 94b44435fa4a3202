import { describe, expect, it } from 'vitest';
import { taintProblem } from '#config/taints/taint.ts';

const GOOD = { key: 'example.com/team', value: 'a', effect: 'NoSchedule' };
const NAME =
  'a key is 1 to 63 letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit';
const EFFECTS = 'use one of NoSchedule, PreferNoSchedule, NoExecute (case sensitive)';

describe('a taint of a Node', () => {
  it.each(['NoSchedule', 'PreferNoSchedule', 'NoExecute'])(
    'with the effect %s is valid, with or without a value',
    (effect) => {
      expect(taintProblem({ ...GOOD, effect })).toBeUndefined();
      expect(taintProblem({ ...GOOD, value: '', effect })).toBeUndefined();
    },
  );

  it.each([
    ['without a key', { key: '' }, 'key', `"" is not a valid taint key: ${NAME}`],
    ['with an invalid key', { key: 'a b' }, 'key', `"a b" is not a valid taint key: ${NAME}`],
    [
      'with an invalid value',
      { value: '-' },
      'value',
      '"-" is not a valid taint value: a value is at most 63 letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit',
    ],
    ['without an effect', { effect: '' }, 'effect', `a taint needs an effect; ${EFFECTS}`],
    [
      'with an extra letter in its effect',
      { effect: 'NoScheduler' },
      'effect',
      `"NoScheduler" is not a taint effect; ${EFFECTS}`,
    ],
    [
      'with its effect in the wrong case',
      { effect: 'noexecute' },
      'effect',
      `"noexecute" is not a taint effect; ${EFFECTS}`,
    ],
    [
      'with several faults is refused for its key first',
      { key: '', effect: '' },
      'key',
      `"" is not a valid taint key: ${NAME}`,
    ],
  ])('%s is refused', (_what, change, field, message) => {
    expect(taintProblem({ ...GOOD, ...change })).toEqual({ field, message });
  });
});
