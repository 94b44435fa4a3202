import { expect, it } from 'vitest';
import { accountOf, type Comparison, compareTwins } from './compare.ts';
import { FAMILIES, overridingBudgets, withoutThreshold } from './families.ts';
import { NO_RECORDINGS } from './recordings.ts';
import { type Life, lifeOf } from './short-stories.ts';
import { COUNTS } from './totals.ts';
import { sumOf } from './workload.ts';

if (FAMILIES.get('peaks') === undefined)
  console.info(`Twins on recorded curves are skipped: ${NO_RECORDINGS}.`);

const BYSTANDERS = COUNTS['Bystanders of leaks'];
const OOM_KILLS = COUNTS['Node-wide OOM kills'];
const KUBELETS = { with: (life: Life) => life, without: withoutThreshold };

it.for([
  [40, 'minutes', 'with', [BYSTANDERS, OOM_KILLS]],
  [20, 'days', 'with', [BYSTANDERS, OOM_KILLS]],
  [20, 'small-pods', 'with', [BYSTANDERS, OOM_KILLS]],
  [4, 'peaks', 'with', [OOM_KILLS]],
  [4, 'leaks', 'with', [BYSTANDERS]],
  [2, 'crowded-peaks', 'without', [OOM_KILLS]],
  [4, 'crowded-leaks', 'without', [OOM_KILLS]],
  [8, 'minutes', 'without', [OOM_KILLS]],
  [3, 'leaks', 'without', [OOM_KILLS]],
] as const)(
  'the agent keeps its guarantees and reduces the harm in %i scenarios of %s, beside a kubelet %s a memory threshold',
  { timeout: 600_000 },
  async ([stories, family, kubelet, counts], { skip }) => {
    const storyOf = FAMILIES.get(family) ?? skip(NO_RECORDINGS);
    const comparisons: Comparison[] = [];
    for (let seed = 1; seed <= stories; seed += 1)
      comparisons.push(await compareTwins(KUBELETS[kubelet](storyOf(seed))));
    expect(comparisons.filter(({ violations }) => violations.length > 0).map(accountOf)).toEqual([]);
    for (const count of counts)
      expect(sumOf(comparisons, (one) => count(one.withAgent))).toBeLessThan(
        sumOf(comparisons, (one) => count(one.alone)),
      );
  },
);

it('with the default profile, the agent respects priorities and has fewer OOM kills in 20 scenarios', {
  timeout: 600_000,
}, async () => {
  const comparisons: Comparison[] = [];
  for (let seed = 1; seed <= 20; seed += 1)
    comparisons.push(await compareTwins({ ...lifeOf(seed), profile: 'kubelet' }));
  expect(comparisons.filter(({ violations }) => violations.length > 0).map(accountOf)).toEqual([]);
  expect(sumOf(comparisons, (one) => OOM_KILLS(one.withAgent))).toBeLessThan(
    sumOf(comparisons, (one) => OOM_KILLS(one.alone)),
  );
});

it('evicts no bystander for a stall while the evicted leaker is still terminating', async () => {
  const { withAgent } = await compareTwins(lifeOf(1038));
  expect(withAgent.deaths.filter(({ by }) => by === 'agent')).toMatchObject([{ name: 'app-1' }]);
});

it('evicts a leaking pod that has a disruption budget only if budgets are overridden', async () => {
  const life = lifeOf(1038);
  const budgeted = { ...life, budgets: life.pods.map(({ owner }) => owner) };
  const endedByAgent = async (story: Life) => {
    const { withAgent, violations } = await compareTwins(story);
    expect(violations).toEqual([]);
    return withAgent.deaths.flatMap(({ by, name }) => (by === 'agent' ? name : []));
  };
  expect(await endedByAgent(budgeted)).toEqual([]);
  expect(await endedByAgent(overridingBudgets(budgeted))).toEqual(['app-1']);
});

it('does not freeze a growing pod that stopped growing between two samples', async () => {
  const { withAgent, violations } = await compareTwins(lifeOf(9114));
  expect([withAgent.deaths[0], violations]).toMatchObject([{ name: 'new-0', by: 'agent' }, []]);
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
    const { withAgent } = await compareTwins({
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
    expect(withAgent.deaths).toMatchObject([{ name: 'leaker', by: 'agent' }]);
    expect(withAgent.account.some((line) => line.endsWith('leaker is frozen'))).toBe(isFrozen);
  },
);

it("the taint saves an important pod that the victims' replacements would otherwise push out", async () => {
  const pod = {
    requestMi: 0,
    limitMi: undefined,
    priority: -10,
    usedMi: 100,
    startMiPerSecond: 100,
    exitSeconds: 1,
  };
  const life: Life = {
    seed: 0,
    node: { capacityMi: 2048, reservedMi: 200, thresholdMi: 100, systemMi: 200 },
    leftMi: 348,
    pods: [
      { ...pod, name: 'db', owner: 'db', priority: 1000, usedMi: 900, requestMi: 900 },
      ...[0, 1, 2, 3, 4, 5].map((at) => ({ ...pod, name: `low-${at}`, owner: 'low' })),
    ],
    budgets: [],
    steps: [{ atSeconds: 1, kind: 'burst', name: 'db', mi: 350, miPerSecond: 10, holdSeconds: 90 }],
    isOnlyNode: true,
  };
  const outcome = async (mayNotTaint: boolean) => {
    const { withAgent } = await compareTwins({ ...life, mayNotTaint });
    const hasReturned = withAgent.account.some((line) => line.endsWith('-again-1 starts'));
    return { hasReturned, lost: COUNTS['Healthy pods of high priority'](withAgent) };
  };
  expect(await outcome(false)).toEqual({ hasReturned: false, lost: 0 });
  expect(await outcome(true)).toEqual({ hasReturned: true, lost: 1 });
});
