import { expect, it } from 'vitest';
import { compareWithFiles, differencesOf, entryKey } from '#cgroup/plan/diff.ts';
import { tierSumKeys } from '#cgroup/write/incomplete-sums.ts';
import { pendingWrites } from '#cgroup/write/pipeline.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';
import { want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const SUMS = {
  files: tierSumKeys({ kubepods: 'pods', burstable: 'pods/burstable' }),
  why: 'pods are missing',
};
const WANTED = [
  want('pods', 'memory.min', 4096n),
  want('pods', 'memory.low', 8192n),
  want('pods/burstable', 'memory.low', 8192n),
  want('pods/a', 'memory.min', 0n),
  want(null, 'memory.low', 0n),
];

function reconciled([min, low, tierLow], notLowered) {
  const tree = new LiteralTree({
    'pods/memory.min': min,
    'pods/memory.low': low,
    'pods/burstable/memory.low': tierLow,
    'pods/a/memory.min': '12288\n',
  });
  const found = differencesOf(compareWithFiles(WANTED, tree));
  return { found, ...pendingWrites(found, WANTED, { desired: { values: WANTED, notLowered }, tree }) };
}

it('postpones lowerings of the sums, and no other write', () => {
  const { differences, postponed } = reconciled(['8192\n', '4096\n', 'max\n'], SUMS);
  expect(differences.differing.map(entryKey)).toEqual(['pods/memory.low', 'pods/a/memory.min']);
  expect(differences.summary).toEqual({ write: 2, keep: 2, missing: 1 });
  expect(postponed.map(entryKey)).toEqual(['pods/burstable/memory.low', 'pods/memory.min']);
});

it('postpones the write to a sum that cannot be read', () => {
  const { differences } = reconciled(['!EIO', 'junk', '8192\n'], SUMS);
  expect(differences.differing.map(({ cgroup }) => cgroup)).toEqual(['pods/a']);
  expect(differences.summary).toEqual({ write: 1, keep: 3, missing: 1 });
  expect(differences.warnings).toHaveLength(2);
});

it.each([
  ['the sums are complete', ['8192\n', '4096\n', 'max\n'], undefined],
  ['they only rise', ['0\n', '0\n', '0\n'], SUMS],
])('returns the differences unchanged if %s', (_case, texts, notLowered) => {
  const { found, differences, postponed } = reconciled(texts, notLowered);
  expect(differences).toBe(found);
  expect(postponed).toEqual([]);
});
