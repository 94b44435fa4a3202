import { expect, it } from 'vitest';
import { recordedOriginal } from '#cgroup/write/originals.ts';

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
