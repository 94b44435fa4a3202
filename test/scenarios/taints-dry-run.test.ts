import { describe, expect, it } from 'vitest';
import type { Taint } from '#agent/model/node.ts';
import { hard, readingsOf } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { GONE, pod, TaintedNode, tolerates } from '../fakes/eviction/tainted-node.ts';

const OTHER: Taint = { key: 'other', value: 'x', effect: 'NoExecute' };

describe('a dry run', () => {
  const dry = (): TaintedNode => {
    const node = new TaintedNode();
    node.standing = { evictions: 'dry', because: 'the mode is dry-run' };
    node.pods = [pod('a'), pod('b'), pod('c', [tolerates(1)]), pod('s', [], { isStatic: true })];
    node.taints = [GONE];
    return node;
  };

  it('reports each pod that would be evicted once, one per tick, and touches no pod', async () => {
    const node = dry();
    const record = await node.look(0);
    expect(record.taints?.evictions).toBe('dry');
    expect(record.taints?.evictionsBecause).toBe('the mode is dry-run');
    expect(record.taints?.waiting.map(({ name }) => name)).toEqual(['a', 'b', 's', 'c']);
    expect(record.nextInMs).toBe(100);
    await node.look(100);
    await node.look(200);
    await node.look(1000);
    await node.look(2000);
    expect(node.told).toEqual([
      'stays s: it is a static pod, which the kubelet would restart',
      'dry-run a',
      'dry-run b',
      'dry-run c',
    ]);
    expect(node.events.filter(({ kind }) => kind === 'evicting')).toEqual([]);
    expect([node.targets, node.saved]).toEqual([[], []]);
  });

  it('reports a pod again for another taint, or if it was not due in between', async () => {
    const node = dry();
    node.pods = [pod('a')];
    await node.look(0);
    node.taints = [OTHER, GONE];
    await node.look(1000);
    node.taints = [];
    await node.look(2000);
    node.taints = [OTHER];
    await node.look(3000);
    expect(node.told).toEqual(['dry-run a', 'dry-run a', 'dry-run a']);
  });

  it('applies only to taints while evictions for shortages are real, and both modes are reported', async () => {
    const node = dry();
    node.pods = [pod('a'), pod('b')];
    node.rules = { policy: policyOf([hard('memory.available', '100Mi')]) };
    node.usage = new Map([['uid-b', { memoryWorkingSetBytes: 200n * 1024n * 1024n }]]);
    node.readings = readingsOf({ 'memory.available': '50Mi' });
    await node.look(0);
    expect(node.evicted).toEqual(['b']);
    await node.look(1000);
    expect(node.evicted).toEqual(['b']);
    expect(node.told).toContain('dry-run a');
    expect(node.told).not.toContain('dry-run b');
  });
});

describe('an agent with a missing pod list or unknown taints', () => {
  it('keeps toleration deadlines while there is no pod list, and evicts no pod from a stale list', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(1)])];
    node.taints = [GONE];
    await node.look(0);
    node.pods = undefined;
    await node.look(500);
    node.pods = [pod('web', [tolerates(1)])];
    node.podsAgeMs = 60_001;
    await node.look(1000);
    expect(node.told).toEqual(['stays web: the list of pods is older than 1m0s']);
    node.podsAgeMs = 60_000;
    await node.look(2000);
    expect(node.evicted).toEqual(['web']);
  });

  it('uses the last taints that it knew for a while, says why, and then evicts no pod', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web'), pod('zoo', [tolerates(1)])];
    node.taints = [GONE];
    node.whyUnavailable = 'node.yaml is broken';
    node.taintsAgeMs = 60_000;
    await node.look(0);
    expect(node.evicted).toEqual(['web']);
    node.taintsAgeMs = 60_001;
    await node.look(1000);
    await node.look(2000);
    expect(node.evicted).toEqual(['web']);
    expect(node.told).toEqual([
      'trouble node.yaml is broken; the last known taints stay in force for 1m0s (pods.maxAge)',
      'gone web',
      'trouble node.yaml is broken; the last known taints are older than 1m0s (pods.maxAge), so no pod is evicted for taints',
      'stays zoo: the taints of the node could not be read for longer than 1m0s',
    ]);
  });

  it('evicts no pod while the taints have never been known', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    node.taints = undefined;
    node.whyUnavailable = 'node.yaml is broken';
    await node.look(0);
    expect([node.evicted, node.told]).toEqual([
      [],
      ['trouble node.yaml is broken; no pod is evicted for taints until those of this node are known'],
    ]);
  });
});
