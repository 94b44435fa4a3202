// One request at a time: what a request without an answer holds back, and what a slow disk does not.
import { describe, expect, it } from 'vitest';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { actionsOf, db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const LATER = { growsFromMs: 20_000 };
const [A, B] = [steady('a', 2000), steady('b', 1500)];

describe('while an eviction request is unanswered', () => {
  it('no second request is sent, so a slow API server causes only one eviction', async () => {
    const node = Object.assign(shipped(260, [db(10, { ...LATER, peakMib: 700 }), A, B]), {
      answerMs: 12_000,
    });
    await node.runFor(55_000);
    expect(actionsOf(node)).toBe('POST a');
  });

  it('the growing pod is thawed when its freeze time is up, and the victim is still killed once the request is accepted', async () => {
    const node = shipped(600, [db(100, LATER), A]);
    node.webhooks.set('a', [5500]);
    await node.runUntil(() => node.records.length === 1);
    expect(actionsOf(node)).toBe('freeze db, POST a, thaw db, kill a/app');
  });

  it.each([
    ['at the thresholds of protect', undefined],
    ['at a user-configured threshold', [hard('memory.available', '200Mi')]],
  ])('no second request is sent even if memory runs out, %s', async (_, thresholds) => {
    const node = shipped(600, [db(100, LATER), A, B], thresholds);
    node.webhooks.set('a', [30_000, BUSY]);
    await node.runUntil(() => node.leftMib === 0);
    expect(actionsOf(node)).toBe('freeze db, POST a, thaw db');
  });
});

it('an unanswered request no longer blocks the next eviction once its pod is seen terminating', async () => {
  const node = shipped(400, [db(30, LATER), steady('a', 200), steady('b', 190)]);
  node.webhooks.set('a', [60_000, BUDGET]);
  await untilAsked(node);
  node.pod('a').racer.endsAtMs = node.clock.nowMs() + 1000;
  await node.runUntil(() => node.evicted.length > 0);
  expect([node.evicted, node.leastLeftMib > 20], node.story).toEqual([['b'], true]);
});

it('a terminating pod is killed without waiting for the disk once memory is exhausted', async () => {
  const node = Object.assign(shipped(600, [db(100, LATER), A]), { diskMs: 900 });
  node.protectedPods.add('a');
  await untilAsked(node);
  await node.runFor(3500);
  node.pod('a').racer.endsAtMs = node.clock.nowMs() + 30_000;
  await node.runFor(300);
  expect(node.done, node.story).toContain('kill a/app');
});

it('no eviction starts if the memory is back when the signal is read again', async () => {
  const node = new RacingNode(250, [A]);
  const { usage } = node.reader;
  // A tick reads the pods' usage between its two readings of the signal.
  node.reader.usage = (...args) => {
    node.pod('a').racer.usedMib = 1000;
    return usage(...args);
  };
  await node.runFor(500);
  expect(node.lines).toContain('MemoryPressure is True (memory.available)');
  expect(node.orders).toEqual([]);
});

it('a pod whose budget refuses is not deleted if the shortage has ended meanwhile', async () => {
  const node = Object.assign(new RacingNode(250, [A]), { budgetRefused: 'delete' });
  node.protectedPods.add('a');
  await untilAsked(node);
  node.pod('a').racer.usedMib = 1000;
  await node.runFor(2000);
  expect(actionsOf(node)).toBe('POST a');
});
