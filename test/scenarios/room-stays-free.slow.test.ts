import { describe, expect, it } from 'vitest';
import { db, shipped, smallPods, steady, untilAsked } from '../fakes/eviction/important-peak.ts';
import type { RacingNode } from '../fakes/eviction/racing-node.ts';

const PERIOD_MS = 20_000;

function tainting(node: RacingNode, makeRoomTaintMs = PERIOD_MS): RacingNode {
  const { object } = node;
  object.settings = { ...object.settings, makeRoomTaintMs: makeRoomTaintMs };
  object.onChange = () => {
    node.note(object.isTainted ? 'taint' : 'untaint');
  };
  return node;
}

const besideLargePod = (periodMs?: number) =>
  tainting(shipped(372, [db(200, { peakMib: 800 }), steady('a', 700)]), periodMs);
const besideSmallPods = () => tainting(shipped(300, [db(40, { peakMib: 820 }), ...smallPods(6, 100)]));
const requestsOf = (node: RacingNode) => node.done.filter((what) => /^(POST|taint|untaint)/.test(what));
const untilDecided = (node: RacingNode, count = 1) => node.runUntil(() => node.orders.length === count);

describe('an eviction that makes room', () => {
  it('starts after the taint is set, which lasts for its period from the last request', async () => {
    const node = besideSmallPods();
    await node.runUntil(() => node.evicted.length === 2);
    await node.runFor(PERIOD_MS - 100);
    expect(requestsOf(node)).toEqual(['taint', 'POST a', 'POST b']);
    await node.runFor(1200);
    expect(node.object.isTainted).toBe(false);
    expect(node.lines.filter((line) => line.includes('tainted'))).toEqual([
      expect.stringMatching(/NoSchedule until 2023\S+Z, .* evicting shop\/a makes for shop\/db$/),
      expect.stringContaining('evicting shop/b'),
      'the Node is no longer tainted to keep room free',
    ]);
  });

  it('waits only once for a taint request that hangs', async () => {
    const node = besideSmallPods();
    node.object.answer = 'hangs';
    await untilDecided(node);
    await node.runFor(200);
    expect(requestsOf(node)).toEqual([]);
    await node.runFor(60);
    expect(requestsOf(node)).toEqual(['POST a']);
    await untilDecided(node, 2);
    expect(requestsOf(node)).toEqual(['POST a', 'POST b']);
  });

  it('freezes the growing pod while it waits for the taint, and sends no request if the stop file appears meanwhile', async () => {
    const node = besideLargePod();
    node.object.answer = 'hangs';
    await untilDecided(node);
    expect(node.isFrozen('db')).toBe(true);
    await node.runFor(200);
    node.stopFile = 'stop-evictions';
    await node.runFor(1000);
    expect(requestsOf(node)).toEqual([]);
  });

  it('goes on with one warning if the taint is forbidden', async () => {
    const node = besideSmallPods();
    node.object.answer = 'forbidden';
    await node.runFor(2 * PERIOD_MS);
    expect(node.evicted).toEqual(['a', 'b']);
    expect(node.lines.filter((line) => /taint/.test(line))).toEqual([
      expect.stringMatching(/^nodeqos may not taint the Node/),
    ]);
  });

  it('neither taints nor waits with a period of 0', async () => {
    const node = besideLargePod(0);
    await untilDecided(node);
    expect(requestsOf(node)).toEqual(['POST a']);
    await node.runFor(1000);
    expect(node.object.isTainted).toBe(false);
  });

  it('taints once for a pod whose eviction is refused, and again only when the eviction is accepted', async () => {
    const node = besideLargePod(5000);
    node.policy = { ...node.policy, backOffMs: 3000 };
    node.protectedPods.add('a');
    await node.runUntil(() => node.orders.length === 3);
    await node.runFor(1000);
    expect(node.object.isTainted).toBe(false);
    expect(node.done.filter((what) => what === 'taint')).toHaveLength(1);
    node.protectedPods.clear();
    await node.runUntil(() => node.object.isTainted);
    expect(node.evicted).toEqual(['a']);
  });

  it('does not taint for a request that is accepted after a switch to dry-run', async () => {
    const node = besideLargePod(1000);
    node.protectedPods.add('a');
    await untilAsked(node);
    node.answerMs = 1000;
    await untilDecided(node, 2);
    node.protectedPods.clear();
    node.evictions = 'dry';
    await node.runFor(2000);
    expect([node.evicted, requestsOf(node)]).toEqual([['a'], ['taint', 'POST a', 'untaint', 'POST a']]);
  });

  it.each([
    ['SIGKILL', ['taint', 'POST a', 'untaint']],
    ['SIGTERM', ['taint', 'POST a', 'untaint', 'taint', 'untaint']],
  ] as const)('keeps its taint for the rest of the period after %s', async (signal, expected) => {
    const node = besideLargePod();
    await untilAsked(node);
    await node.runFor(5000);
    node.restart(signal, 1000);
    await node.runFor(PERIOD_MS - 5200);
    expect(node.object.isTainted).toBe(true);
    await node.runFor(1400);
    expect(requestsOf(node)).toEqual(expected);
  });
});

it('the eviction of the growing pod itself neither taints nor waits', async () => {
  const node = tainting(shipped(372, [db(200)]));
  await untilDecided(node);
  expect(requestsOf(node)).toEqual(['POST db']);
  await node.runFor(3000);
  expect(node.object.isTainted).toBe(false);
});
