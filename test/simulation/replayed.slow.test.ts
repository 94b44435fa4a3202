// `replay` gets the observations from which the real loop has decided, and has to name the same pods.
import { describe, expect, it } from 'vitest';
import { Replay } from '#agent/tools/capture/replay/replay.rules.ts';
import { noAnswer, podNotFound } from '#test/fakes/api-server/scripted-api.ts';
import { db, shipped, smallPods, steady, TINY, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import type { RacingNode } from '#test/fakes/eviction/racing-node.ts';

/** The names of the pods that the agent and a replay choose, which fill as the node runs. */
function choicesOn(node: RacingNode) {
  const choices = { agent: [], replay: [] };
  const replay = new Replay(node.policy);
  const { step } = node.agent;
  const run = step.run.bind(step);
  step.run = async (input, reader, rules) => {
    const decision = await run(input, reader, { ...rules, isTraced: true });
    const { unanswered, evictsThroughApi, usageNow, ...traced } = step.observation;
    const { evict } = replay.tick(traced);
    choices.agent.push(...decision.evictions.map(({ pod }) => pod.name));
    if (evict !== null) choices.replay.push(evict.name);
    return decision;
  };
  return choices;
}

const both = (names: string) => ({ agent: names.split(' '), replay: names.split(' ') });

describe("replay names the agent's victims", () => {
  it.each([
    [10, 6, 60, 'a b c db'],
    [10, 24, 60, 'a b c db'],
    [50, 6, 60, 'a b c db'],
    [50, 24, 60, 'a b c db'],
    [10, 1, 600, 'a db'],
  ])('in a leak of %iMi/s beside %i pods of %iMi', async (mibPerSecond, count, usedMib, victims) => {
    const node = shipped(430, [db(mibPerSecond, { growsFromMs: 100_000 }), ...smallPods(count, usedMib)]);
    const choices = choicesOn(node);
    await node.runFor(100_000);
    await node.runFor(110_000);
    expect(choices).toEqual(both(victims));
  });

  it('in a slow leak that causes one shortage after another', async () => {
    const node = shipped(430, [db(0.4, { growsFromMs: 3_600_000 }), ...smallPods(24, 60)]);
    node.stepMs = 2000;
    const choices = choicesOn(node);
    while (!node.evicted.includes('db') && node.leftMib > 1) await node.runFor(10_000);
    expect(choices).toEqual(both('a b c d e f g h i j db'));
  });

  it('in a peak beside a tiny pod', async () => {
    const node = shipped(430, [db(10, { growsFromMs: 100_000, peakMib: 880 }), ...smallPods(24, 60), TINY]);
    const choices = choicesOn(node);
    await node.runFor(145_000);
    expect(choices).toEqual(both('a b'));
  });

  it.each([
    ['succeeded', []],
    ['failed', [noAnswer('the connection was reset')]],
  ])('in a leak after a peak whose request has %s', async (_, faults) => {
    const node = shipped(600, [db(20, { growsFromMs: 30_000 }), steady('batch', 600), steady('web', 100)]);
    node.faults = faults;
    const choices = choicesOn(node);
    await untilAsked(node);
    await node.runFor(200);
    Object.assign(node.pod('db').racer, { usedMib: 500, mibPerSecond: 0 });
    await node.runFor(5000);
    node.pod('web').racer.mibPerSecond = 20;
    await node.runFor(70_000);
    expect(choices).toEqual(both('batch web'));
  });

  it('for a pod that was already deleted, which the agent does not claim to have evicted', async () => {
    const node = shipped(600, [db(20, { growsFromMs: 30_000 })]);
    node.webhooks.set('db', [20, podNotFound('db')]);
    const choices = choicesOn(node);
    await untilAsked(node);
    await node.runFor(20_000);
    expect(choices).toEqual(both('db'));
    expect(node.lines).toContain('shop/db was already deleted, so the API server had nothing to evict');
    expect(node.lines.filter((line) => line.startsWith('evicted'))).toEqual([]);
    expect(node.records).toMatchObject([{ outcome: 'gone', alreadyDeleted: true }]);
  });
});
