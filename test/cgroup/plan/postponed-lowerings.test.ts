import { expect, it } from 'vitest';
import { compareWithFiles, differencesOf } from '#cgroup/plan/diff.ts';
import { postponeLowerings, tierSumKeys } from '#cgroup/plan/postponed-lowerings.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';
import { want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const SUMS = tierSumKeys({ kubepods: 'pods', burstable: 'pods/burstable' });
const WANTED = [
  want('pods', 'memory.min', 4096n),
  want('pods', 'memory.low', 8192n),
  want('pods/burstable', 'memory.low', 8192n),
  want('pods/a', 'memory.min', 0n),
  want(null, 'memory.low', 0n),
];

const differences = (min: string, low: string, tierLow: string) =>
  differencesOf(
    compareWithFiles(
      WANTED,
      new LiteralTree({
        'pods/memory.min': min,
        'pods/memory.low': low,
        'pods/burstable/memory.low': tierLow,
        'pods/a/memory.min': '12288\n',
      }),
    ),
  );

it('postpones lowerings of the sums, and no other write', () => {
  const found = differences('8192\n', '4096\n', 'max\n');
  const { differences: left, postponed } = postponeLowerings(found, SUMS);
  expect(left.differing.map(({ cgroup, file }) => `${cgroup}/${file}`)).toEqual([
    'pods/memory.low',
    'pods/a/memory.min',
  ]);
  expect(left.summary).toEqual({ write: 2, keep: 2, missing: 1 });
  expect(postponed).toEqual(
    new Set([
      targetKey({ cgroup: 'pods', file: 'memory.min' }),
      targetKey({ cgroup: 'pods/burstable', file: 'memory.low' }),
    ]),
  );
});

it('postpones the write to a sum that cannot be read', () => {
  const { differences: left } = postponeLowerings(differences('!EIO', 'junk', '8192\n'), SUMS);
  expect(left.differing.map(({ cgroup }) => cgroup)).toEqual(['pods/a']);
  expect(left.summary).toEqual({ write: 1, keep: 3, missing: 1 });
  expect(left.warnings).toHaveLength(2);
});

it('returns the differences unchanged if nothing is postponed', () => {
  const found = differences('8192\n', '4096\n', 'max\n');
  expect(postponeLowerings(found)).toEqual({ differences: found, postponed: new Set() });
  const raises = differences('0\n', '0\n', '0\n');
  expect(postponeLowerings(raises, SUMS)).toEqual({ differences: raises, postponed: new Set() });
});
