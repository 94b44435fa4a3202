import { describe, expect, it } from 'vitest';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { BUDGET } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { type Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';

const NODE = { hasKubelet: true, capacityBytes: 8n << 30n };
const BATCH = { name: 'batch', usedMib: 2000, mibPerSecond: 0 };
const REPORT = { ...BATCH, name: 'report', usedMib: 1500 };
const IN_PROGRESS = { ...BUDGET, retryAfterMs: 10_000 };

/** A database of high priority grows beside a large pod. The kubelet ends a pod two seconds after its eviction. */
function growingAt(mibPerSecond: number, ...others: Racer[]): RacingNode {
  const node = new RacingNode(600, [
    { name: 'db', usedMib: 500, mibPerSecond, priority: 1000 },
    BATCH,
    ...others,
  ]);
  const thresholds = derivedThresholds([hard('memory.available', '100Mi')], NODE, 'kubelet');
  node.policy = { ...node.policy, thresholds, evictsCause: true };
  node.kubeletMs = 2000;
  return node;
}

async function deeds(node: RacingNode, records = 1) {
  await node.runUntil(() => node.records.length >= records);
  expect(node.leastLeftMib).toBeGreaterThan(0);
  return node.done.filter((what) => !/^(record|accept)/.test(what)).join(', ');
}

describe('while a pod makes room', () => {
  it('for a fast cause, that is frozen until the pod has shut down', async () => {
    const node = growingAt(100);
    expect(await deeds(node)).toBe('freeze db, POST batch, thaw db');
    expect(node.timeOf('thaw db') - node.timeOf('accept batch')).toBeCloseTo(2000, -2);
    expect(node.lines.join('\n')).toMatch(
      /^evicting shop\/batch: it makes room for shop\/db, which has a higher priority and grew by \S+ in .* its request is \S+ too small\. The node has only \S+ of memory to spare/m,
    );
    expect(node.lines.at(-1)).toContain('shop/db was meanwhile frozen for 2.3 s');
  });

  it('for a slow cause, nobody is frozen or killed', async () => {
    expect(await deeds(growingAt(10))).toBe('POST batch');
  });

  it.each([
    ['takes a cause of equal priority early', 0, 'POST db', true],
    ['does not override priority', 1000, 'POST batch', false],
  ])('a lookahead %s', async (_, priority, request, isEarly) => {
    const node = growingAt(40);
    const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
    node.policy = { ...node.policy, accounting, lookaheadMs: 5000 };
    node.pod('db').racer.priority = priority;
    await deeds(node);
    await node.runFor(5000);
    expect(node.done.filter((what) => what.startsWith('POST'))).toEqual([request]);
    expect(node.leastLeftMib > 300).toBe(isEarly);
  });

  it.each([{ kubeletMs: 20_000 }, { answerMs: 4000 }])(
    'it is killed before the freeze would end, at %j',
    async (delay) => {
      const node = Object.assign(growingAt(100), delay);
      await node.runUntil(() => node.done.includes('thaw db'));
      expect(await deeds(node, 0)).toBe('freeze db, POST batch, kill batch/app, thaw db');
      expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4000, -2);
    },
  );

  it('a cause is frozen later if the pod is too late for its pace', async () => {
    const node = Object.assign(growingAt(15), { kubeletMs: 6000 });
    expect(await deeds(node)).toBe('POST batch, freeze db, thaw db');
  });

  it('the cause is not evicted while the pod is still dying', async () => {
    const node = Object.assign(growingAt(10), { kubeletMs: 20_000, mayKill: false });
    await node.runUntil(() => node.records.length > 0);
    expect(node.done).toEqual(['POST batch', 'accept batch']);
  });

  it('it is killed if a pod within its request takes the rest', async () => {
    const node = growingAt(100, { name: 'api', usedMib: 0, requestMib: 9000, mibPerSecond: 100 });
    expect(await deeds(node)).toBe('freeze db, POST batch, kill batch/app, thaw db');
  });

  it('it is killed if the cause cannot be frozen', async () => {
    const node = Object.assign(growingAt(100), { recordFailure: 'the disk is full' });
    expect(await deeds(node)).toBe('POST batch, kill batch/app');
    expect(node.records).toMatchObject([{ warnings: ['shop/db was not frozen: the disk is full'] }]);
  });

  it('the stop file thaws the cause', async () => {
    const node = growingAt(100);
    await node.runUntil(() => node.done.includes('accept batch'));
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(200);
    expect(await deeds(node, 0)).toBe('freeze db, POST batch, thaw db');
  });

  it('a cause that goes on leaking is frozen again, and evicted', async () => {
    expect(await deeds(growingAt(300, { ...REPORT, usedMib: 900 }), 2)).toBe(
      'freeze db, POST batch, thaw db, freeze db, POST db, kill db/app, thaw db',
    );
  });
});

describe('if a budget refuses the pod that should make room', () => {
  const REFUSED = 'freeze db, POST batch, thaw db, freeze db';

  it.each([
    ['the next one goes', 100, 300, [REPORT], `${REFUSED}, POST report, thaw db`],
    ['the cause goes if there is no other', 100, 300, [], `${REFUSED}, POST db, kill db/app, thaw db`],
    ['the cause goes if time runs out', 1000, 300, [REPORT], `${REFUSED}, POST db, kill db/app, thaw db`],
    ['a slow refusal does not hide the pace', 100, 3000, [], `${REFUSED}, POST db, kill db/app, thaw db`],
  ])('%s', async (_, rate, answerMs, others, expected) => {
    const node = Object.assign(growingAt(rate, ...others), { answerMs });
    node.protectedPods.add('batch');
    const done = await deeds(node, 2);
    expect(done.split(', ').toSorted()).toEqual(expected.split(', ').toSorted());
  });

  it('budgetRefused: retry asks for the same pod again', async () => {
    const node = growingAt(10, REPORT);
    node.policy = { ...node.policy, retriesBudgets: true };
    node.faults = [BUDGET];
    expect(await deeds(node, 2)).toBe('POST batch, POST batch');
  });

  it('a request to retry does not cost the cause', async () => {
    const node = Object.assign(growingAt(10), { faults: [IN_PROGRESS] });
    expect(await deeds(node)).toBe('POST batch, POST batch');
  });
});
