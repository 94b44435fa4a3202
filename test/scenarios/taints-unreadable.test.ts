import { describe, expect, it } from 'vitest';
import { GONE, pod, TaintedNode, tolerates } from '../fakes/eviction/tainted-node.ts';

const OTHER =
  'node.json: it is the Node other, and the pods here are on n1, so no pod is evicted for its taints; taints.node names the file of this node';
const UNKNOWN = 'no pod is evicted for taints until those of this node are known';
const IN_FORCE = 'the last known taints stay in force for 1m0s (pods.maxAge)';
const TOO_OLD = 'the last known taints are older than 1m0s (pods.maxAge), so no pod is evicted for taints';

function tainted(name: string, ...pods: TaintedNode['pods'] & object): TaintedNode {
  const node = new TaintedNode();
  node.pods = pods;
  node.taints = [GONE];
  node.taintsOf = { name, file: 'node.json' };
  return node;
}

describe('an unreadable Node file', () => {
  it('is reported at every change of the error, and the recovery names the last error', async () => {
    const node = tainted('other', pod('web', [], { nodeName: 'n1' }));
    await node.look(0);
    node.whyUnavailable = 'node.json: broken';
    await node.look(1000);
    node.whyUnavailable = 'node.json: gone';
    await node.look(2000);
    await node.look(3000);
    expect(node.evicted).toEqual([]);
    node.whyUnavailable = undefined;
    node.taintsOf = { name: 'n1', file: 'node.json' };
    await node.look(4000);
    expect(node.evicted).toEqual(['web']);
    expect(node.told).toEqual([
      `trouble ${OTHER}`,
      `trouble node.json: broken; ${UNKNOWN}`,
      `trouble node.json: gone; ${UNKNOWN}`,
      `over node.json: gone; ${UNKNOWN}`,
    ]);
  });

  it('leaves the last known taints in force for pods.maxAge, and then evicts no pod; each is logged once', async () => {
    const node = tainted('n1', pod('web', [tolerates(50)], { nodeName: 'n1' }));
    await node.look(0);
    node.whyUnavailable = 'node.json: broken';
    for (const atMs of [1000, 2000, 50_000]) {
      node.taintsAgeMs = atMs;
      await node.look(atMs);
    }
    expect(node.evicted).toEqual(['web']);
    node.pods = [pod('late', [], { nodeName: 'n1' })];
    for (const atMs of [60_001, 61_000]) {
      node.taintsAgeMs = atMs;
      expect((await node.look(atMs)).nextInMs).toBe(1000);
    }
    expect(node.evicted).toEqual(['web']);
    expect(node.told.filter((line) => line !== 'gone web')).toEqual([
      `trouble node.json: broken; ${IN_FORCE}`,
      `trouble node.json: broken; ${TOO_OLD}`,
      'stays late: the taints of the node could not be read for longer than 1m0s',
    ]);
    node.whyUnavailable = undefined;
    node.taintsAgeMs = 0;
    await node.look(62_000);
    expect(node.evicted).toEqual(['web', 'late']);
  });

  it("does not shorten the tick interval for a due pod if the file is another Node's", async () => {
    const node = tainted('n1', pod('web', [tolerates(2)], { nodeName: 'n1' }));
    expect((await node.look(0)).nextInMs).toBe(1000);
    node.taintsOf = { name: 'other', file: 'node.json' };
    expect((await node.look(1900)).nextInMs).toBe(1000);
    expect((await node.look(2900)).nextInMs).toBe(1000);
    expect(node.evicted).toEqual([]);
  });
});
