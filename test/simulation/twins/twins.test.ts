import { expect, it } from 'vitest';
import { accountOf, type Comparison, compareTwins } from './compare.ts';
import { daysOf } from './long-stories.ts';
import { lifeOf } from './short-stories.ts';
import { COUNTS } from './totals.ts';
import { sumOf } from './workload.ts';

it.each([
  [40, 'minutes', lifeOf],
  [20, 'days', daysOf],
])(
  'keeps its rule and saves bystanders in %i stories of %s',
  { timeout: 600_000 },
  async (stories, _, storyOf) => {
    const comparisons: Comparison[] = [];
    for (let seed = 1; seed <= stories; seed += 1) comparisons.push(await compareTwins(storyOf(seed)));
    expect(comparisons.filter(({ violations }) => violations.length > 0).map(accountOf)).toEqual([]);
    for (const count of [COUNTS['Bystanders of leaks'], COUNTS['Node-wide OOM kills']])
      expect(sumOf(comparisons, (one) => count(one.protect))).toBeLessThan(
        sumOf(comparisons, (one) => count(one.alone)),
      );
  },
);

it('evicts no bystander for a stall while the evicted leaker is still terminating', async () => {
  const { protect } = await compareTwins(lifeOf(1038));
  expect(protect.deaths.filter(({ by }) => by === 'agent')).toMatchObject([{ name: 'app-1' }]);
});

it('does not freeze a cause that stopped growing between two samples', async () => {
  const { protect, violations } = await compareTwins(lifeOf(9114));
  expect([protect.deaths[0], violations]).toMatchObject([{ name: 'new-0', by: 'agent' }, []]);
});

it.each([
  [4, false],
  [60, true],
])(
  'beside a neighbour that swings quickly, a leak of %iMi a second is frozen: %s',
  async (miPerSecond, isFrozen) => {
    const pod = {
      requestMi: 100,
      limitMi: undefined,
      priority: 0,
      usedMi: 1100,
      startMiPerSecond: 100,
      exitSeconds: 1,
    };
    const { protect } = await compareTwins({
      seed: 0,
      node: { capacityMi: 3072, reservedMi: 372, thresholdMi: 100, systemMi: 300 },
      leftMi: 500,
      pods: [
        { ...pod, name: 'web', owner: 'web', swing: { shape: 'sawtooth', mi: 80, seconds: 2 } },
        { ...pod, name: 'leaker', owner: 'leaker' },
      ],
      budgets: [],
      steps: [{ atSeconds: 1, kind: 'leak', name: 'leaker', miPerSecond }],
    });
    expect(protect.deaths).toMatchObject([{ name: 'leaker', by: 'agent' }]);
    expect(protect.account.some((line) => line.endsWith('leaker is frozen'))).toBe(isFrozen);
  },
);
