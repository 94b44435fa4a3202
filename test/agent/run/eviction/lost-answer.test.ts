// A deletion whose answer was lost may be anyone's, so only a kill confirms such an eviction.
import { expect, it } from 'vitest';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

it('a pod that terminates after the answer was lost is not credited to nodeqos', async () => {
  const hog = { name: 'hog', usedMib: 800, mibPerSecond: 0 };
  const node = Object.assign(new RacingNode(200, [hog]), { mayKill: false, losesAnswers: true });
  await node.runUntil(() => node.records.length > 0);
  expect(node.records).toMatchObject([{ name: 'hog', outcome: 'gone', unconfirmed: true }]);
  expect(node.lines).toContainEqual(expect.stringContaining('shop/hog has ended, but it is not known'));
});

it('a pod that nodeqos kills after the answer was lost is credited to it', async () => {
  const leaker = { name: 'leaker', usedMib: 700, mibPerSecond: 400 };
  const node = Object.assign(new RacingNode(400, [leaker]), { losesAnswers: true });
  await node.runUntil(() => node.records.length > 0);
  expect(node.records).toMatchObject([{ outcome: 'gone', killedBecause: 'running-out' }]);
  expect(node.records[0]).not.toHaveProperty('unconfirmed', true);
});
