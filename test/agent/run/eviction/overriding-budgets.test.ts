import { describe, expect, it } from 'vitest';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { actionsOf, db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import type { Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';

/** `db` peaks, and a budget protects `a`, which is first in line. */
function overriding(...others: readonly Racer[]): RacingNode {
  const racers = [db(20, { growsFromMs: 20_000, peakMib: 1500 }), steady('a', 2000), ...others];
  const node = shipped(400, racers, [hard('memory.available', '200Mi')]);
  node.protectedPods.add('a');
  return Object.assign(node, { budgetRefused: 'delete', answerMs: 300 });
}

describe('budgetRefused: delete', () => {
  it('is recorded and logged', async () => {
    const node = overriding();
    await untilAsked(node);
    await node.runFor(10_000);
    expect(node.records).toMatchObject([{ name: 'a', outcome: 'gone', budgetOverridden: true }]);
    expect(node.lines.find((line) => line.startsWith('evicted'))).toContain(
      "overrode the pod's PodDisruptionBudget",
    );
  });

  it('keeps the pod first in line if memory recovers for a moment during the request', async () => {
    const node = overriding();
    await untilAsked(node);
    node.pod('a').racer.usedMib -= 150;
    await node.runFor(15_000);
    expect(node.evicted).toEqual(['a']);
    expect(node.lines.join()).not.toContain('would end it');
  });

  it('deletes nothing once a reload has turned it off', async () => {
    const node = Object.assign(overriding(), { answerMs: 3000 });
    await untilAsked(node);
    node.budgetRefused = 'pass-over';
    node.agent.reload();
    await node.runFor(10_000);
    expect(actionsOf(node)).not.toContain('DELETE');
    expect(node.records[0]).toMatchObject({ name: 'a', outcome: 'refused' });
  });

  it('evicts the next pod if RBAC forbids the deletion', async () => {
    const node = overriding(steady('b', 1500));
    const client = node.client.bind(node);
    node.client = (clock) => ({
      ...client(clock),
      request: async (method, ...rest) =>
        method === 'DELETE' ? refusal(403) : await client(clock).request(method, ...rest),
    });
    await untilAsked(node);
    await node.runFor(10_000);
    expect(node.evicted).toEqual(['b']);
  });
});
