// What a request without an answer, or a slow disk, may hold back and what it may not.
import { describe, expect, it } from 'vitest';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';

const LATER = { growsFromMs: 40_000 };
const [A, B, C] = [steady('a', 2000), steady('b', 1500), steady('c', 1000)];
const HANGING = [30_000, BUSY] as const;
const TIMED_OUT = [4000, refusal(504, { message: 'Timeout' })] as const;

it.each([
  [400, 3000],
  [900, 2000],
])('a disk that takes %i ms does not make an answer after %i ms late', async (diskMs, answerMs) => {
  const node = Object.assign(shipped(260, [db(5, { ...LATER, peakMib: 720 }), A, B]), { diskMs, answerMs });
  await untilAsked(node);
  await node.runFor(12_000);
  expect(node.evicted, node.story).toEqual(['a']);
});

it.each([
  ['the server is busy', BUSY],
  ['a budget refuses', BUDGET],
])(
  'two requests that timed out hold back a third pod for 30 s, even if %s at the retry',
  async (_, answer) => {
    const node = shipped(260, [db(2, { growsFromMs: 60_000, peakMib: 720 }), A, B, C]);
    node.webhooks.set('a', TIMED_OUT).set('b', TIMED_OUT);
    await node.runUntil(() => node.done.includes('POST b'));
    node.webhooks.set('a', [20, answer]).set('b', [20, answer]);
    await node.runFor(30_000);
    expect(node.evicted, node.story).toEqual([]);
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual(['c']);
  },
);

describe('a terminating pod needs no request, so its kill', () => {
  it.each([
    ['db', [A, B]],
    ['c', [A, B, C]],
  ])('does not wait for two requests that hang: %s', async (name, others) => {
    const node = shipped(260, [db(10, LATER), ...others]);
    node.webhooks.set('a', HANGING).set('b', HANGING);
    await untilAsked(node);
    await node.runFor(7500);
    node.pod(name).racer.endsAtMs = node.clock.nowMs() + 30_000;
    await node.runFor(15_000);
    expect([node.done.includes(`kill ${name}/app`), node.leastLeftMib > 0], node.story).toEqual([true, true]);
  });

  it('does not wait for the disk when no memory is left to fall', async () => {
    const node = Object.assign(shipped(600, [db(100, LATER), A]), { diskMs: 900 });
    node.protectedPods.add('a');
    await untilAsked(node);
    await node.runFor(3500);
    node.pod('a').racer.endsAtMs = node.clock.nowMs() + 30_000;
    await node.runFor(300);
    expect(node.done, node.story).toContain('kill a/app');
  });
});
