import { expect, it } from 'vitest';
import { presentOriginal, recordedOriginal } from '#cgroup/write/originals.ts';

it.each([
  ['memory.high', '8192\n', { text: '8192\n', source: 'first' }],
  ['memory.high', 'max\n', { text: 'max\n', source: 'first' }],
  ['memory.high', '2048\n', { text: '4096\n', source: 'present-size' }],
  ['memory.low', '8192\n', { text: '8192\n', source: 'first' }],
  ['memory.low', '2048\n', { text: '4096\n', source: 'present-size' }],
])(
  "the original of %s, first seen as %j, is the kubelet's unless that is lower",
  (file, before, original) => {
    expect(recordedOriginal({ file, before, ofKubelet: '4096' })).toEqual(original);
  },
);

it.each([
  ['memory.high', '8192\n', 'other-writer'],
  ['memory.low', '4096\n', 'present-size'],
])('if the higher first value of %s comes back after a resize, the original is %j', (file, text, source) => {
  const record = { file, before: '8192\n', written: '2048', afterResize: '4096' };
  expect(presentOriginal(record, '8192\n', undefined)).toEqual({ text, source });
});
