import { expect, it } from 'vitest';
import { UNLISTED_GRACE_MS, UnlistedCheck } from '#agent/run/unlisted-check.ts';

const PODS = [];
const finding = (count) => ({ unlistedPods: () => count });

it('reports unlisted pods at the start, and later only when a second check confirms them', () => {
  const check = new UnlistedCheck();
  const isReported = [1, 0, 1, 0, 1, 1, 0].map(
    (count, at) => check.update(PODS, at * UNLISTED_GRACE_MS, finding(count)).isOverdue,
  );
  expect(isReported).toEqual([true, false, false, false, false, true, false]);
});

it('keeps its answer between two checks', () => {
  const check = new UnlistedCheck();
  check.update(PODS, 0, finding(2));
  expect(check.update(PODS, UNLISTED_GRACE_MS - 1, finding(0))).toEqual({ count: 2, isOverdue: true });
});

it('counts the pods that a new list lacks at once, but does not report them yet', () => {
  const check = new UnlistedCheck();
  check.update(PODS, 0, finding(0));
  expect(check.update([...PODS], 1, finding(1))).toEqual({ count: 1, isOverdue: false });
  expect(check.update([...PODS], 2, finding(2))).toEqual({ count: 2, isOverdue: false });
});

it('lists the cgroup tree every 30 s when idle, and every 3 s after a change', () => {
  const check = new UnlistedCheck();
  const listedAt = [];
  for (let second = 0; second < 110; second++) {
    if (second === 100) check.noteChange(100_000);
    const unlistedPods = () => {
      listedAt.push(second);
      return 0;
    };
    check.update(PODS, second * 1000, { unlistedPods });
  }
  expect(listedAt.filter((second) => second >= 24)).toEqual([24, 27, 57, 87, 100, 103, 106, 109]);
});
