import { describe, expect, it } from 'vitest';
import { restoreJournal } from '#agent/act/memory-qos/restore.ts';
import { decidePreEvictionReclaim } from '#agent/decide/eviction/pre-eviction-reclaim.ts';
import type { SignalReading } from '#agent/model/node.ts';
import { hard, readingsOf } from '#test/fakes/eviction/eviction.ts';
import { MIB, MitigationNode, settingsOf } from '#test/fakes/eviction/mitigation-node.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, used } from '#test/fakes/eviction/ranking.ts';

const CACHE = { bestEffort: 'enforce', burstable: 'enforce' };

const outcomes = (node: MitigationNode) => node.events('ladder').map(({ outcome }) => outcome);

/** 50 MiB are missing, and one BestEffort pod has 400 MiB of cache. */
function shortNode(reclaim: object = {}) {
  const node = new MitigationNode({ reclaim: { ...CACHE, ...reclaim } });
  return { node, batch: node.add('batch', { anon: 1150, active: 400 }) };
}

it("the eviction step names its victim's cgroup, so that a flood limit is lifted, before it records the eviction", async () => {
  const node = new MitigationNode({});
  const batch = node.add('batch', { anon: 1700 });
  const calls = [];
  node.beforeEviction = ({ cgroup }) => calls.push([cgroup, node.evicted]);

  await node.ticks(1);

  expect([calls, node.evicted]).toEqual([[[batch.cgroup, []]], ['batch']]);
});

describe('reclaim before eviction', () => {
  it('reclaims up to the threshold plus the minimum reclaim, logs the amount, and evicts no pod', async () => {
    const { node } = shortNode();
    node.policy = policyOf([hard('memory.available', '500Mi', '30Mi')]);
    await node.ticks(4);
    expect(node.lines('reclaim', 'ladder', 'evicting')).toEqual([
      'reclaimed 80Mi from default/batch (reclaim.bestEffort), 80Mi requested',
      'reclaim avoided the eviction of default/batch; memory.available rose by 80Mi in 100 ms',
    ]);
  });

  it('reclaims active page cache even if that cache would not cause an eviction', async () => {
    const { node, batch } = shortNode();
    node.policy = { ...node.policy, hasOwnThresholds: true };
    node.details = { activeCacheBytes: 400n * MI };
    await node.ticks(4);
    expect([batch.active, outcomes(node), node.events('evicting')]).toEqual([350, ['cleared'], []]);
  });

  it('reclaims from BestEffort pods first, then from others down to their requests, and never from a critical pod', async () => {
    const node = new MitigationNode({ reclaim: CACHE });
    const pods = [
      node.add('critical', { anon: 700, active: 300 }, { priority: 2_000_000_000 }),
      node.add('within', { active: 160 }, { memory: '200Mi' }),
      node.add('low', { active: 200 }, { memory: '180Mi', priority: 1 }),
      node.add('high', { active: 200 }, { memory: '100Mi', priority: 2 }),
      node.add('batch', { active: 40 }, { priority: 3 }),
    ];
    await node.ticks(2);
    expect(pods.map(({ active }) => active)).toEqual([300, 160, 180, 160, 0]);
    expect(outcomes(node)).toEqual(['cleared']);
  });

  it('works through inactive cache, which does not raise the signal, in a few rounds', async () => {
    const { node, batch } = shortNode();
    batch.inactive = 350;
    await node.ticks(5);
    expect(outcomes(node)).toEqual(['cleared']);
  });

  it('does not treat a sharp drop as urgent if it comes from page cache turning active', async () => {
    const node = new MitigationNode({ reclaim: CACHE });
    const batch = node.add('batch', { anon: 100 });
    await node.ticks(2, 100, () => (batch.active += 750));
    await node.ticks(1);
    expect(outcomes(node)).toEqual(['cleared']);
  });

  it.each([
    ['insufficient', {}, { anon: 1510, active: 40 }],
    ['insufficient', { bestEffort: 'disabled' }, {}],
    ['max-bytes', { maxBytes: '49Mi' }, {}],
    ['dry-run', { bestEffort: 'dry-run', burstable: 'disabled' }, {}],
    ['urgent', {}, { anon: 1800, active: 100 }],
  ])('reclaims nothing and evicts at once with the outcome %s: %o %o', async (outcome, reclaim, amounts) => {
    const { node, batch } = shortNode(reclaim);
    Object.assign(batch, amounts);
    await node.ticks(1);
    expect([node.evicted, outcomes(node), node.reclaimWrites]).toEqual([['batch'], [outcome], 0]);
  });

  it.each([
    ['urgent', { honestBytes: 100n * MI }],
    ['cleared', { honestBytes: 100n * MI, lowProtectedBytes: 300n * MI }],
    ['cleared', { honestBytes: 400n * MI }],
  ])(
    'judges urgency by the memory left under the limit of a node that is a container: %s',
    async (outcome, left) => {
      const { node } = shortNode();
      node.details = { limitBytes: 1600n * MI, ...left };
      await node.ticks(4);
      expect(outcomes(node)[0]).toBe(outcome);
    },
  );

  it('evicts a fast leak in the tick that crosses the threshold, however much cache there is', async () => {
    const { node, batch } = shortNode({ throttle: 'enforce' });
    batch.anon = 1050;
    await node.ticks(3, 100, () => (batch.anon += 20));
    expect([node.evicted, outcomes(node), node.reclaimWrites]).toEqual([['batch'], ['urgent'], 0]);
  });

  it('does not mistake one small allocation for a fast leak', async () => {
    const { node, batch } = shortNode();
    batch.anon = 1075;
    await node.ticks(2, 100, () => (batch.anon += 15));
    await node.ticks(1);
    expect(outcomes(node)).toEqual(['cleared']);
  });

  it('does not delay an eviction for PIDs', async () => {
    const { node } = shortNode();
    node.policy = policyOf([...node.policy.thresholds, hard('pid.available', '200')]);
    await node.ticks(1);
    expect([node.evicted, outcomes(node)]).toEqual([['batch'], ['urgent']]);
  });

  it.each([
    ['max-duration', 20, 0],
    ['urgent', 2, 50],
  ])(
    'evicts although a reclaim write blocks, and starts no second write: %s',
    async (outcome, ticks, leakMib) => {
      const { node, batch } = shortNode();
      let unblock = (): void => undefined;
      node.answer = new Promise((resolve) => {
        unblock = () => {
          resolve({ kind: 'reclaimed' });
        };
      });
      await node.ticks(ticks);
      expect(node.evicted).toEqual([]);
      batch.anon += leakMib;
      await node.ticks(1);
      expect([node.evicted, outcomes(node)]).toEqual([['batch'], [outcome]]);
      unblock();
      await node.stop();
      expect(node.reclaimWrites).toBe(1);
    },
  );

  it('evicts as soon as the kernel rejects the reclaim write', async () => {
    const { node } = shortNode();
    node.answer = Promise.resolve({ kind: 'failed', code: 'EACCES', error: 'permission denied' });
    await node.ticks(2);
    expect(node.evicted).toEqual(['batch']);
    expect(node.lines('reclaim')).toEqual([
      'cannot reclaim from default/batch (reclaim.bestEffort): permission denied',
    ]);
  });

  it.each([
    [1000, 'max-bytes'],
    [20_000, 'cleared'],
  ])(
    'counts cache that is reclaimed repeatedly towards maxBytes per minute: ticks of %i ms',
    async (everyMs, last) => {
      const { node, batch } = shortNode({ maxBytes: '120Mi' });
      for (let round = 0; round < 3; round += 1) {
        batch.active = 400;
        await node.ticks(2, everyMs);
      }
      expect(outcomes(node)).toEqual(['cleared', 'cleared', last]);
    },
  );

  it('logs once what the steps in dry-run would reclaim', async () => {
    const node = new MitigationNode({ reclaim: { bestEffort: 'dry-run', throttle: 'dry-run' } });
    node.add('batch', { anon: 1530, active: 20 });
    await node.ticks(3);
    expect(node.lines('reclaim', 'write')).toEqual([
      'would reclaim 20Mi from default/batch (reclaim.bestEffort)',
      'would reclaim 30Mi from default/batch (reclaim.throttle)',
    ]);
  });

  it("does not reclaim cache that the kernel's view of available memory already counts as available", () => {
    const { pod } = used('batch');
    const cacheBytes = 400n * MI;
    const node = (reading: Partial<SignalReading>) => ({
      readings: readingsOf({ 'memory.available': { available: 450n * MI, ...reading } }),
      thresholdsMet: [hard('memory.available', '500Mi')],
      memAvailableBytes: undefined,
      growthBytesPerMs: 0,
      candidates: [
        {
          pod,
          priority: 0,
          usage: cacheBytes,
          request: 0n,
          exceeds: true,
          over: cacheBytes,
          pageCache: cacheBytes,
        },
      ],
      victim: pod,
    });
    const start = {
      elapsedMs: 0,
      requestedBytes: 0n,
      gainedBytes: 0n,
      budgetBytes: cacheBytes,
      exhausted: new Set<string>(),
      throttle: 'untried',
      isWriting: false,
    } as const;
    const { reclaim } = settingsOf({ reclaim: CACHE });
    expect(decidePreEvictionReclaim(node({}), start, reclaim).kind).toBe('wait');
    expect(decidePreEvictionReclaim(node({ isHonest: true }), start, reclaim).kind).toBe('evict');
    // Nor is a pod throttled that makes room, since the cause would grow on.
    const throttling = settingsOf({ reclaim: { throttle: 'enforce' } }).reclaim;
    const kinds = [false, true].map(
      (makesRoom) => decidePreEvictionReclaim({ ...node({}), makesRoom }, start, throttling).kind,
    );
    expect(kinds).toEqual(['wait', 'evict']);
  });

  it('starts nothing while the stop file exists', async () => {
    const { node } = shortNode();
    node.stopFile = 'stop-evictions';
    await node.ticks(2);
    expect(node.reclaimWrites).toBe(0);
  });
});

describe('the throttle step', () => {
  async function throttled() {
    const node = new MitigationNode({ reclaim: { throttle: 'enforce' } });
    const batch = node.add('batch', { anon: 1550 });
    await node.ticks(2);
    expect([node.highMib(batch.cgroup), node.evicted]).toEqual([1500, []]);
    return { node, batch };
  }

  const ENDINGS: Record<string, (story: Awaited<ReturnType<typeof throttled>>) => Promise<unknown>> = {
    'the pod has shrunk': ({ node, batch }) => node.ticks(1, 100, () => (batch.anon = 1400)),
    'its time is over': async ({ node }) => {
      await node.ticks(1, 2000);
      expect(node.evicted).toEqual(['batch']);
    },
    'its time is over and no eviction is allowed': ({ node }) =>
      node.ticks(1, 2000, () => (node.stopFile = 'stop')),
    'the agent stops': ({ node }) => node.stop(),
    'a reload disables it': async ({ node }) => {
      node.use(settingsOf({}));
      await node.ticks(1);
    },
    'the agent was killed and starts without the ladder': async ({ node }) => {
      node.restart();
      await node.ticks(1);
    },
    'the agent was killed and reset runs': async ({ node }) => {
      node.restart();
      await restoreJournal({ ...node.limits, interrupted: () => false });
    },
  };

  it.each(Object.entries(ENDINGS))('is undone when %s', async (_, end) => {
    const { node, batch } = await throttled();
    await end({ node, batch });
    expect(node.highMib(batch.cgroup)).toBe('max');
    expect(node.limits.journal.journal.records.size).toBe(0);
  });

  it('is undone later if the first restore fails', async () => {
    const { node, batch } = await throttled();
    const { files } = node.limits;
    node.limits.files = {
      ...files,
      write: () => Promise.resolve({ kind: 'failed', code: 'EIO', error: '' }),
    };
    await node.ticks(2, 2000);
    expect(node.highMib(batch.cgroup)).toBe(1500);
    node.limits.files = files;
    await node.ticks(1, 10_000);
    expect(node.highMib(batch.cgroup)).toBe('max');
  });

  it('is undone through systemd if it was applied through systemd', async () => {
    const node = new MitigationNode({ reclaim: { throttle: 'enforce' } });
    node.add('batch', { anon: 1550 });
    const { files } = node.limits;
    const writers: unknown[] = [];
    node.limits.files = {
      ...files,
      routeOf: () => Promise.resolve({ writer: 'systemd' }),
      write: (target, text) => {
        writers.push(target.writer);
        return files.write(target, text);
      },
    };
    await node.ticks(2);
    await node.stop();
    expect(writers).toEqual([undefined, 'systemd']);
  });

  it("restores a relieved pod's raised memory.high, and is not undone by relief", async () => {
    const node = new MitigationNode({
      reclaim: { throttle: 'enforce' },
      stuckContainers: { mode: 'enforce' },
    });
    const batch = node.add('batch', { anon: 101, highEvents: 1 });
    node.write(`${batch.cgroup}/memory.high`, 100 * MIB);
    node.write(`${batch.cgroup}/memory.max`, 700 * MIB);
    await node.ticks(1);
    expect(node.highMib(batch.cgroup)).toBe(700);
    batch.anon = 650;
    node.add('database', { anon: 900 }, { memory: '1Gi' });
    await node.ticks(1, 60_000);
    await node.ticks(1, 1000, () => (batch.highEvents += 1));
    expect(node.highMib(batch.cgroup)).toBe(600);
    await node.ticks(1, 100, () => (batch.anon = 500));
    expect(node.highMib(batch.cgroup)).toBe(700);
    expect([...node.limits.journal.journal.records.values()]).toMatchObject([
      { restoreTo: String(100 * MIB) },
    ]);
  });

  it('does not count as having avoided an eviction if it only pauses a leak', async () => {
    const node = new MitigationNode({ reclaim: { throttle: 'enforce' } });
    const batch = node.add('batch', { anon: 1490 });
    const stall = { share: 0.1, durationMs: 5000 };
    node.policy = { ...node.policy, accounting: { availability: 'honest', swap: 'ignore', stall } };
    node.details = { isHonest: true, reserveBytes: 0n, stallUs: 0n };
    await node.ticks(300, 100, () => {
      if (node.highMib(batch.cgroup) === 'max' && node.evicted.length === 0) batch.anon += 2;
    });
    expect([outcomes(node), node.evicted]).toEqual([['max-duration'], ['batch']]);
  });

  it('writes nothing if the journal fails, and does not delay the eviction', async () => {
    const node = new MitigationNode({ reclaim: { throttle: 'enforce' } });
    const batch = node.add('batch', { anon: 1550 });
    node.write('state', 'a file in place of the directory');
    await node.ticks(1);
    expect(node.highMib(batch.cgroup)).toBe('max');
    await node.ticks(1);
    expect(node.evicted).toEqual(['batch']);
  });

  it.each(['ignore', 'count'] as const)('stops at the request, with eviction.swap: %s', async (swap) => {
    const node = new MitigationNode({ reclaim: { throttle: 'enforce' } });
    const web = node.add('web', { anon: 1505 }, { memory: '1490Mi' });
    const stall = { share: 0.1, durationMs: 5000 };
    node.policy = { ...node.policy, accounting: { availability: 'kubelet', swap, stall } };
    node.write(`${web.cgroup}/memory.swap.current`, String(100n * MI));
    await node.ticks(1);
    expect(node.highMib(web.cgroup)).toBe(1490);
  });
});
