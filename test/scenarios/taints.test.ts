import { describe, expect, it } from 'vitest';
import type { Taint } from '#agent/model/node.ts';
import { hard, readingsOf } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { GONE, pod, TaintedNode, tolerates } from '../fakes/eviction/tainted-node.ts';

const SOFT: Taint = { ...GONE, effect: 'NoSchedule' };

describe('an agent on a node with a NoExecute taint', () => {
  it("at once evicts a pod that does not tolerate it, with the pod's own grace period, after recording and storing the eviction", async () => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    await node.look(0);
    node.taints = [GONE];
    await node.look(1000);
    await node.look(2000);
    expect(node.targets).toMatchObject([
      { pod: pod('web'), place: { cgroup: 'kubepods/poduid-web', inode: 7n }, gracePeriodSeconds: 7 },
    ]);
    const message = 'The node has the taint gone:NoExecute, which the pod does not tolerate.';
    const order = {
      pod: pod('web'),
      trigger: { kind: 'taint', taint: GONE, message },
      gracePeriodSeconds: 7,
      usage: undefined,
      candidates: [],
      message,
    };
    expect(node.events).toEqual([
      { kind: 'evicting', order, evictor: 'cgroup' },
      {
        kind: 'eviction',
        order,
        evictor: 'cgroup',
        outcome: { kind: 'gone' },
        reactionMs: undefined,
        tookMs: 0,
        graceGrantedMs: order.gracePeriodSeconds * 1000,
      },
    ]);
  });

  it('keeps an eviction and its taint on disk while it runs, and removes it when it has ended', async () => {
    const node = new TaintedNode();
    const pending: unknown[] = [];
    node.pods = [pod('web')];
    node.taints = [GONE];
    node.outcome = { kind: 'still-there', why: 'it hangs' };
    node.onTaints = () => void pending.push(node.saved);
    const { pending: shown } = await node.look(0);
    expect(shown).toEqual(node.saved);
    expect(node.saved).toMatchObject([
      {
        name: 'web',
        gracePeriodSeconds: 7,
        unfinished: { place: { inode: 7n }, trigger: { kind: 'taint', taint: GONE } },
      },
    ]);
    await node.look(1000);
    expect(node.saved).toEqual([]);
    expect(node.told).toEqual(['still-there web']);
  });

  it('lets a pod stay for its tolerationSeconds, from the tick that first sees it, and ticks again when they expire', async () => {
    const node = new TaintedNode(5000);
    node.pods = [pod('web', [tolerates(3)])];
    node.taints = [GONE];
    const first = await node.look(5300);
    expect(first.taints).toEqual({
      evictions: 'on',
      taints: [GONE],
      waiting: [{ namespace: 'default', name: 'web', uid: 'uid-web', evictAtMs: 8300 }],
    });
    expect((await node.look(7900)).nextInMs).toBe(400);
    expect((await node.look(8299)).nextInMs).toBe(100);
    expect(node.evicted).toEqual([]);
    await node.look(8300);
    expect(node.evicted).toEqual(['web']);
    await node.look(8400);
    expect(node.told).toEqual(['gone web']);
  });

  it('evicts no pod if the taint is removed in time, and grants the full time when it returns', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(1)])];
    node.taints = [GONE];
    await node.look(0);
    node.taints = [];
    await node.look(900);
    await node.look(1000);
    node.taints = [GONE];
    await node.look(2000);
    await node.look(2999);
    expect(node.evicted).toEqual([]);
    await node.look(3000);
    expect(node.evicted).toEqual(['web']);
  });

  it('keeps the original deadline although the toleration was extended since', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(1)])];
    node.taints = [GONE];
    await node.look(0);
    node.pods = [pod('web', [tolerates(100)])];
    await node.look(999);
    expect(node.evicted).toEqual([]);
    await node.look(1000);
    expect(node.evicted).toEqual(['web']);
    expect(node.events[0]).toMatchObject({
      order: {
        message: 'The node has the taint gone:NoExecute, and the toleration of the pod has expired.',
      },
    });
  });

  it('evicts at once when the toleration is taken away', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(100)])];
    node.taints = [GONE];
    await node.look(0);
    node.pods = [pod('web')];
    await node.look(500);
    expect(node.evicted).toEqual(['web']);
  });

  it('keeps pods that tolerate it indefinitely, and evicts no pod for a NoSchedule taint', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates()])];
    node.taints = [GONE, SOFT];
    const { taints, nextInMs } = await node.look(0);
    expect(taints).toEqual({ evictions: 'on', taints: [GONE], waiting: [] });
    expect(nextInMs).toBe(1000);
    node.pods = [pod('db')];
    node.taints = [SOFT];
    await node.look(1000);
    expect(node.told).toEqual([]);
    expect(node.evicted).toEqual([]);
  });

  it("keeps a toleration's deadline across a reload, but restarts it in a new process", async () => {
    const before = new TaintedNode();
    before.pods = [pod('web', [tolerates(2)])];
    before.taints = [GONE];
    await before.look(0);
    before.rules = { policy: policyOf([], { backOffMs: 1 }) };
    await before.look(1999);
    expect(before.evicted).toEqual([]);
    await before.look(2000);
    expect(before.evicted).toEqual(['web']);
    const after = new TaintedNode(1000);
    after.pods = [pod('web', [tolerates(2)])];
    after.taints = [GONE];
    await after.look(1000);
    await after.look(2999);
    expect(after.evicted).toEqual([]);
    await after.look(3000);
    expect(after.evicted).toEqual(['web']);
  });

  it('forgets all deadlines when taint evictions are turned off', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(2)])];
    node.taints = [GONE];
    node.whyUnavailable = 'unreadable';
    await node.look(0);
    node.isAsked = false;
    const { taints, nextInMs } = await node.look(1000);
    expect([taints, nextInMs]).toEqual([undefined, 1000]);
    node.isAsked = true;
    node.whyUnavailable = undefined;
    await node.look(2000);
    await node.look(3000);
    expect(node.evicted).toEqual([]);
    await node.look(4000);
    expect(node.evicted).toEqual(['web']);
    const told = 'unreadable; the last known taints stay in force for 1m0s (pods.maxAge)';
    expect(node.told).toEqual([`trouble ${told}`, `over ${told}`]);
  });
});

describe('the one pod that a tick evicts for a taint', () => {
  it('is the longest overdue, then first by name, and the next follows after the minimum interval', async () => {
    const node = new TaintedNode();
    node.pods = [pod('c'), pod('b'), pod('a', [tolerates(1)])];
    node.taints = [GONE];
    expect((await node.look(0)).nextInMs).toBe(100);
    expect(node.evicted).toEqual(['b']);
    expect((await node.look(100)).nextInMs).toBe(900);
    await node.look(1000);
    expect(node.evicted).toEqual(['b', 'c', 'a']);
  });

  it('waits for the next tick when this one evicts for a shortage', async () => {
    const node = new TaintedNode();
    node.rules = { policy: policyOf([hard('memory.available', '100Mi')]) };
    node.pods = [pod('a'), pod('b')];
    node.usage = new Map([['uid-b', { memoryWorkingSetBytes: 200n * 1024n * 1024n }]]);
    node.taints = [GONE];
    node.readings = readingsOf({ 'memory.available': '50Mi' });
    expect((await node.look(0)).nextInMs).toBe(100);
    expect(node.evicted).toEqual(['b']);
    await node.look(100);
    expect(node.evicted).toEqual(['b', 'a']);
  });

  it('is never a critical, static, mirror or protected pod, which is reported once, nor a terminating one', async () => {
    const node = new TaintedNode();
    const guarded = { namespaces: ['vital'], labels: new Map() };
    node.rules = { policy: policyOf([], { protected: guarded }) };
    node.pods = [
      pod('critical', [], { priority: 2_000_000_000 }),
      pod('file', [], { isStatic: true }),
      pod('image', [], { isMirror: true }),
      pod('kept', [], { namespace: 'vital' }),
      pod('leaving', [], { terminating: true }),
      pod('over', [], { phase: 'Failed' }),
    ];
    node.taints = [GONE];
    expect((await node.look(0)).nextInMs).toBe(1000);
    await node.look(1000);
    expect(node.evicted).toEqual([]);
    expect(node.told).toEqual([
      'stays critical: it is critical (priority 2000000000 is at least 2000000000)',
      'stays file: it is a static pod, which the kubelet would restart',
      'stays image: it is the mirror of a static pod, which the kubelet would restart',
      'stays kept: the configuration protects the namespace vital',
    ]);
    node.pods = [...node.pods, pod('web')];
    await node.look(2000);
    expect(node.evicted).toEqual(['web']);
  });

  it('can be a pod without statistics', async () => {
    const node = new TaintedNode();
    node.pods = [pod('unseen')];
    node.taints = [GONE];
    await node.look(0);
    expect(node.evicted).toEqual(['unseen']);
  });

  it('is never a pod without processes, as after an eviction that the list does not show yet', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    node.taints = [GONE];
    await node.look(0);
    await node.look(61_000);
    await node.look(200_000);
    expect(node.evicted).toEqual(['web']);
    expect(node.told).toEqual(['gone web']);
  });

  it('waits for the backoff after an eviction that failed', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    node.taints = [GONE];
    node.outcome = { kind: 'refused', why: 'no' };
    await node.look(0);
    await node.look(1000);
    await node.look(59_999);
    expect(node.evicted).toEqual(['web']);
    await node.look(60_000);
    expect(node.evicted).toEqual(['web', 'web']);
    expect(node.told).toEqual([
      'refused web',
      'trouble default/web was not evicted: no',
      'over default/web was not evicted: no',
    ]);
  });
});

describe('the recheck right before a taint eviction', () => {
  it.each<[string, (node: TaintedNode) => void, string]>([
    [
      'the taint has been removed',
      (node) => {
        node.taints = [];
      },
      'no taint evicts it on recheck',
    ],
    [
      'the pod now tolerates the taint',
      (node) => {
        node.pods = [pod('web', [tolerates()])];
      },
      'no taint evicts it on recheck',
    ],
    [
      'the pod is gone',
      (node) => {
        node.pods = [];
      },
      'it was gone on recheck',
    ],
    [
      'the pod was recreated',
      (node) => {
        node.pods = [pod('web', [], { uid: 'new' })];
      },
      'it was gone on recheck',
    ],
    [
      'the pod has ended',
      (node) => {
        node.pods = [pod('web', [], { phase: 'Succeeded' })];
      },
      'it was gone on recheck',
    ],
    [
      'the pod is already terminating',
      (node) => {
        node.pods = [pod('web', [], { terminating: true })];
      },
      'it was already terminating on recheck',
    ],
    [
      'the pod list can no longer be read',
      (node) => {
        node.pods = undefined;
      },
      'taints and pods could not be read again',
    ],
    [
      'the pod list is now from another node',
      (node) => {
        node.taintsOf = { name: 'n1', file: 'node.yaml' };
        node.pods = [pod('web', [], { nodeName: 'n2' })];
      },
      'taints and pods could not be read again',
    ],
    [
      'the taints can no longer be read',
      (node) => {
        node.taints = undefined;
      },
      'taints and pods could not be read again',
    ],
  ])('cancels the eviction if %s', async (_what, change, why) => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    node.taints = [GONE];
    let reads = 0;
    node.onTaints = () => {
      reads += 1;
      if (reads === 2) change(node);
    };
    await node.look(0);
    expect(node.evicted).toEqual([]);
    expect(node.told).toEqual([`stays web: ${why}`]);
  });

  it('still evicts a pod that has just gained a toleration with a time limit', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web')];
    node.taints = [GONE];
    let reads = 0;
    node.onTaints = () => {
      reads += 1;
      if (reads === 2) node.pods = [pod('web', [tolerates(5)])];
    };
    await node.look(0);
    expect(node.evicted).toEqual(['web']);
  });
});

describe("the taints of a Node other than the pods' node", () => {
  const whyUnavailable =
    'node.yaml: it is the Node n2, and the pods here are on n1, so no pod is evicted for its taints; taints.node names the file of this node';

  it('evict no pod, and are reported as trouble until the file describes this node', async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [], { nodeName: 'n1' }), pod('from-a-manifest')];
    node.taints = [GONE];
    node.taintsOf = { name: 'n2', file: 'node.yaml' };
    await node.look(0);
    await node.look(1000);
    expect([node.evicted, node.told]).toEqual([[], [`trouble ${whyUnavailable}`]]);
    node.taintsOf = { name: 'n1', file: 'node.yaml' };
    await node.look(2000);
    expect(node.evicted).toEqual(['from-a-manifest']);
    expect(node.told.slice(1)).toEqual([`over ${whyUnavailable}`]);
  });

  it("leave a running toleration's deadline unchanged", async () => {
    const node = new TaintedNode();
    node.pods = [pod('web', [tolerates(5)], { nodeName: 'n1' })];
    node.taints = [GONE];
    node.taintsOf = { name: 'n1', file: 'node.yaml' };
    await node.look(0);
    node.taintsOf = { name: 'n2', file: 'node.yaml' };
    await node.look(6000);
    expect(node.evicted).toEqual([]);
    node.taintsOf = { name: 'n1', file: 'node.yaml' };
    await node.look(6500);
    expect(node.evicted).toEqual(['web']);
  });
});
