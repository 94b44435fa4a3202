import { expect, it } from 'vitest';
import { accountOf, bystandersOfLeak, type Comparison, compareTwins, isWrong } from './compare.ts';
import { lifeOf } from './life.ts';
import { sumOf } from './workload.ts';

const STORIES = 40;

it(`only a cause pays, in ${STORIES} stories that are played twice`, { timeout: 600_000 }, async () => {
  const comparisons: Comparison[] = [];
  for (let seed = 1; seed <= STORIES; seed += 1) comparisons.push(await compareTwins(lifeOf(seed)));
  expect(comparisons.filter(({ losses }) => losses.some(isWrong)).map(accountOf)).toEqual([]);
  const bystanders = (twin: 'alone' | 'protect') => sumOf(comparisons, (one) => bystandersOfLeak(one[twin]));
  expect(bystanders('protect')).toBeLessThan(bystanders('alone'));
});

it('evicts no bystander for a stall while the evicted leaker is still terminating', async () => {
  const { protect } = await compareTwins(lifeOf(1038));
  expect(protect.deaths.filter(({ by }) => by === 'agent')).toMatchObject([{ name: 'app-1' }]);
});

it('leaves a pod alone that restarts after an OOM kill, beside a leak under a budget', async () => {
  const { protect, losses } = await compareTwins(lifeOf(1236));
  expect(protect.deaths.filter(({ by }) => by === 'agent')).toEqual([]);
  expect(losses).toEqual([]);
});

it('leaves the kubelet to make room for a request, once a pod is saved from the OOM killer', async () => {
  const { alone, losses } = await compareTwins(lifeOf(1185));
  expect(alone.deaths[0]).toMatchObject({ name: 'app-6', by: 'kubepods' });
  expect(losses).toMatchObject([
    { name: 'app-2', verdict: 'a burst or a start' },
    { name: 'app-5', verdict: 'case 1, by the kubelet, where another pod was saved' },
  ]);
});

it('makes no room for a small pod that had grown, when a critical one restarts', async () => {
  expect((await compareTwins(lifeOf(1490))).losses.filter(isWrong)).toEqual([]);
});
