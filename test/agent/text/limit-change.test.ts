import { expect, it } from 'vitest';
import { limitChangeText } from '#agent/text/limit-change.ts';

it.each([
  ['memory.high', 'max', '1986420736', 'max -> 1894Mi'],
  ['memory.low', '0', '1610612736', '0 -> 1.5Gi'],
  ['memory.low', null, '4096', '-> 4Ki'],
  ['memory.min', '536870912', '536875008', '512Mi -> 512Mi + 4Ki'],
  ['memory.min', '536875008', '536870912', '512Mi -> 512Mi − 4Ki'],
  ['memory.high', 'max', 'max', 'max -> max'],
  ['memory.oom.group', '0', '1', '0 -> 1'],
])('%s from %s to %s reads %s', (file, from, to, text) => {
  expect(limitChangeText(file, from, to)).toBe(text);
});
