import { describe, expect, it } from 'vitest';
import { BUDGET } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { type Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';
import type { KernelLimits } from '#test/fakes/kernel/fake-kernel.ts';

const DATABASE: Racer = { name: 'database', usedMib: 400, requestMib: 500, mibPerSecond: 0 };
const FROZEN = ['record leaker', 'freeze leaker', 'POST leaker'];
const KILLED = ['accept leaker', 'kill leaker/app', 'thaw leaker'];

/** No request waits for a taint, so each is sent in the tick that decides it. */
function nodeWithoutTaint(...parts: ConstructorParameters<typeof RacingNode>): RacingNode {
  const node = new RacingNode(...parts);
  node.object.settings = { ...node.object.settings, makeRoomTaintMs: 0 };
  return node;
}

/** The threshold is crossed after one second. */
function leakAt(mibPerSecond: number, limits?: KernelLimits): RacingNode {
  return nodeWithoutTaint(
    300 + mibPerSecond,
    [{ name: 'leaker', usedMib: 500, mibPerSecond }, DATABASE],
    limits,
  );
}

async function untilRecorded(node: RacingNode): Promise<object | undefined> {
  await node.runUntil(() => node.records.length > 0);
  return node.records[0];
}

async function untilAsked(node: RacingNode): Promise<void> {
  await node.runUntil(() => node.done.includes('POST leaker'));
}

describe('a leaking pod that the kubelet would stop too late', () => {
  it.each([100, 3000])('at %d MiB/s is recorded, frozen, evicted, and only then killed', async (rate) => {
    const node = leakAt(rate);
    expect(await untilRecorded(node)).toMatchObject({
      outcome: 'gone',
      frozenMs: 300,
      killedBecause: 'running-out',
      graceGrantedMs: 0,
    });
    expect(node.done).toEqual([...FROZEN, ...KILLED]);
    expect(node.leastLeftMib).toBeGreaterThan(100);
    expect(node.lines.at(-1)).toContain(
      'it was frozen for 300 ms; nodeqos killed its containers because memory was nearly exhausted or had dropped sharply',
    );
    expect([node.kernel.held, node.onRecord.size]).toEqual([0, 0]);
  });

  it.each([100, 10])('at %d MiB/s is not killed if the API answers 201 but deletes nothing', async (rate) => {
    const node = leakAt(rate);
    node.dryRunPods.add('leaker');
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'refused' });
    await node.runFor(10_000);
    expect(node.done.filter((what) => what.startsWith('kill'))).toEqual([]);
    expect([node.kernel.isFrozen(node.pod('leaker').cgroup), node.onRecord.size]).toEqual([false, 0]);
  });

  it('is frozen at the same time, and only slightly longer, if the disk hangs', async () => {
    const [quick, slow] = [leakAt(100), leakAt(100)];
    slow.diskMs = 60_000;
    await Promise.all([untilRecorded(quick), untilRecorded(slow)]);
    expect(slow.timeOf('freeze leaker')).toBe(quick.timeOf('freeze leaker'));
    expect(slow.records).toMatchObject([{ frozenMs: 350 }]);
  });

  it('is frozen after the request was sent if it speeds up meanwhile', async () => {
    const node = leakAt(10);
    node.answerMs = 1500;
    await untilAsked(node);
    node.pod('leaker').racer.mibPerSecond = 1000;
    await untilRecorded(node);
    expect(node.done).toEqual(['POST leaker', 'record leaker', 'freeze leaker', ...KILLED]);
    expect(node.leastLeftMib).toBeGreaterThan(100);
  });

  it('is killed if it speeds up during its grace period', async () => {
    const node = leakAt(10);
    await node.runUntil(() => node.done.includes('accept leaker'));
    await node.runFor(500);
    node.pod('leaker').racer.mibPerSecond = 1000;
    expect(await untilRecorded(node)).toMatchObject({ killedBecause: 'running-out', graceGrantedMs: 550 });
    expect(node.done).toEqual(['POST leaker', 'accept leaker', 'kill leaker/app']);
  });

  it('is killed again where the kubelet restarts it under an ID that is not known yet', async () => {
    const node = leakAt(1000);
    const { cgroup } = node.pod('leaker');
    await node.runUntil(() => node.done.includes('thaw leaker'));
    await node.runFor(500);
    node.kernel.cgroup(`${cgroup}/restarted`, { pid: 99 });
    node.kernel.usedBytes.set(`${cgroup}/restarted`, 50 * 2 ** 20);
    await untilRecorded(node);
    expect(node.done).toEqual([...FROZEN, ...KILLED, 'kill leaker/restarted']);
  });

  it('is not frozen if the freeze cannot be recorded on disk, but is still killed', async () => {
    const node = leakAt(100);
    node.recordFailure = 'the disk is full';
    const record = await untilRecorded(node);
    expect(record).toMatchObject({
      killedBecause: 'running-out',
      warnings: ['it was not frozen: the disk is full'],
    });
    expect(record).toHaveProperty('frozenMs', undefined);
    expect(node.done).not.toContain('freeze leaker');
  });

  it('is not killed if the freeze has failed and it stops growing', async () => {
    const node = Object.assign(leakAt(100), { recordFailure: 'the disk is full', answerMs: 3000 });
    await untilAsked(node);
    node.pod('leaker').racer.mibPerSecond = 0;
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'gone' });
    expect(node.done).not.toContain('kill leaker/app');
  });

  it('is left to the kubelet where cgroups cannot be written', async () => {
    const node = leakAt(100, { writes: 'read-only' });
    const record = await untilRecorded(node);
    expect(record).toMatchObject({
      outcome: 'gone',
      graceGrantedMs: 2000,
      warnings: ['it was not frozen: read-only', 'it was not killed: read-only'],
    });
    expect(record).toHaveProperty('killedBecause', undefined);
    expect([node.kernel.held, node.onRecord.size]).toEqual([0, 0]);
  });

  it('is killed process by process before Linux 5.14', async () => {
    const node = leakAt(1000, { hasKill: false });
    await untilRecorded(node);
    expect(node.done.filter((what) => what.startsWith('SIG'))).toEqual(['SIGKILL 20']);
  });

  it('is not thawed where another program has frozen it', async () => {
    const node = nodeWithoutTaint(400, [
      { name: 'leaker', usedMib: 900, mibPerSecond: 0 },
      { ...DATABASE, requestMib: 5000, mibPerSecond: 100 },
    ]);
    node.protectedPods.add('leaker');
    node.kernel.freeze(node.pod('leaker').cgroup);
    await untilRecorded(node);
    expect(node.done).toEqual(['POST leaker']);
  });

  it('is neither frozen nor killed if nodeqos itself runs in that pod', async () => {
    const node = leakAt(100);
    node.kernel.cgroup(`${node.pod('leaker').cgroup}/agent`, { pid: node.kernel.processes.ownPid });
    await untilRecorded(node);
    expect(node.done).toEqual(['POST leaker', 'accept leaker']);
  });
});

describe('a victim is neither frozen nor killed by nodeqos', () => {
  it.each<[string, number, (node: RacingNode) => void]>([
    ['if memory will last', 10, () => undefined],
    ['if the configured evictor may not kill', 1000, (node) => (node.mayKill = false)],
    ['at a soft threshold', 1000, (node) => (node.policy = policyOf([soft('memory.available', '300Mi', 0)]))],
  ])('%s, and the kubelet gives it 2 s', async (_, rate, arrange) => {
    const node = leakAt(rate);
    arrange(node);
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'gone', graceGrantedMs: 2000 });
    expect(node.done.filter((what) => what.includes('leaker'))).toEqual(['POST leaker', 'accept leaker']);
  });

  it('although its preStop hook takes some memory at once', async () => {
    const node = leakAt(10);
    await node.runUntil(() => node.done.includes('accept leaker'));
    node.pod('leaker').racer.usedMib += 30;
    expect(await untilRecorded(node)).toHaveProperty('killedBecause', undefined);
  });

  it('until the kubelet has failed to stop it for 8 s', async () => {
    const node = leakAt(10);
    node.kubeletMs = Number.POSITIVE_INFINITY;
    expect(await untilRecorded(node)).toMatchObject({
      outcome: 'still-there',
      killedBecause: 'overdue',
      graceGrantedMs: 8000,
    });
    expect(node.done).toEqual(['POST leaker', 'accept leaker', 'kill leaker/app']);
  });
});

describe('a frozen pod is thawed without being killed', () => {
  it('when a budget refuses, and is not frozen again in that shortage', async () => {
    const node = leakAt(100);
    node.protectedPods.add('leaker');
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'refused', frozenMs: 300 });
    node.pod('leaker').racer.mibPerSecond = 40;
    await node.runUntil(() => node.records.length > 1);
    expect(node.done).toEqual([...FROZEN, 'thaw leaker', 'POST leaker']);
  });

  it('when a budget refuses, and is frozen again in the next shortage', async () => {
    const node = leakAt(100);
    node.protectedPods.add('leaker');
    await untilRecorded(node);
    Object.assign(node.pod('leaker').racer, { usedMib: 100, mibPerSecond: 0 });
    await node.runFor(61_000);
    node.pod('leaker').racer.mibPerSecond = 1000;
    await node.runUntil(() => node.records.length > 1);
    expect(node.done).toEqual([...FROZEN, 'thaw leaker', ...FROZEN, 'thaw leaker']);
  });

  it('after five seconds without an answer, and is killed if the API accepts later', async () => {
    const node = leakAt(100);
    node.answerMs = 6000;
    expect(await untilRecorded(node)).toMatchObject({ frozenMs: 4800, killedBecause: 'running-out' });
    expect(node.done).toEqual([...FROZEN, 'thaw leaker', 'accept leaker', 'kill leaker/app']);
  });

  it('synchronously when the agent is stopped', async () => {
    const node = leakAt(100);
    await untilAsked(node);
    node.agent.stop();
    expect(node.done).toEqual([...FROZEN, 'thaw leaker']);
    await node.runFor(6000);
    expect(node.done).toEqual([...FROZEN, 'thaw leaker']);
  });

  it('before a reload', async () => {
    const node = leakAt(100);
    await untilAsked(node);
    node.agent.step.thaw();
    expect(node.done).toEqual([...FROZEN, 'thaw leaker']);
  });

  it.each<[string, (node: RacingNode) => void]>([
    ['the stop file appears', (node) => (node.stopFile = '/var/lib/nodeqos/stop')],
    ['the settings no longer allow a kill', (node) => (node.mayKill = false)],
  ])('when %s', async (_, change) => {
    const node = leakAt(100);
    await untilAsked(node);
    change(node);
    await untilRecorded(node);
    expect(node.done).toEqual([...FROZEN, 'thaw leaker', 'accept leaker']);
  });

  it('unless budgetRefused: delete overrides a budget that refuses with 403', async () => {
    const node = leakAt(1000);
    const details = { name: 'web', group: 'policy', kind: 'poddisruptionbudget' };
    node.faults = [{ status: 403, body: { message: 'DisruptedPods map too big', details } }];
    node.budgetRefused = 'delete';
    await untilRecorded(node);
    expect(node.done).toEqual([...FROZEN, 'PATCH leaker', 'DELETE leaker', ...KILLED]);
  });

  it('unless budgetRefused: delete overrides the budget', async () => {
    const node = leakAt(1000);
    node.protectedPods.add('leaker');
    node.budgetRefused = 'delete';
    await untilRecorded(node);
    expect(node.done).toEqual([...FROZEN, 'PATCH leaker', 'DELETE leaker', ...KILLED]);
  });
});

describe('a pod that is terminating with a long grace period', () => {
  const terminating = (mibPerSecond: number): RacingNode => {
    const node = leakAt(mibPerSecond);
    node.pod('leaker').racer.endsAtMs = 100_000;
    return node;
  };

  it.each([
    [10, 'grace-cut', 1000],
    [1000, 'running-out', 0],
  ])(
    'and leaks %d MiB/s is killed without another request: %s',
    async (rate, killedBecause, graceGrantedMs) => {
      const node = terminating(rate);
      expect(await untilRecorded(node)).toMatchObject({ name: 'leaker', killedBecause, graceGrantedMs });
      expect(node.done.filter((what) => /POST|kill/.test(what))).toEqual(['kill leaker/app']);
      expect(node.leastLeftMib).toBeGreaterThan(100);
    },
  );

  it('after a soft eviction, and is then killed at the hard threshold, gets a single record, for the hard threshold', async () => {
    const node = nodeWithoutTaint(410, [{ name: 'leaker', usedMib: 500, mibPerSecond: 20 }, DATABASE]);
    const thresholds = [hard('memory.available', '300Mi'), soft('memory.available', '400Mi', 0)];
    node.policy = policyOf(thresholds, { maxPodGracePeriodSeconds: 600, withinRequests: 'never' });
    node.kubeletMs = 600_000;
    await node.runUntil(() => node.done.includes('kill leaker/app'));
    node.pod('leaker').racer.endsAtMs = node.clock.nowMs() + 500;
    await node.runFor(10_000);
    expect(node.done).toEqual(['POST leaker', 'accept leaker', 'kill leaker/app']);
    expect(node.records).toMatchObject([
      { outcome: 'gone', threshold: { type: 'hard' }, killedBecause: 'grace-cut' },
    ]);
  });
});

describe('several leaking pods', () => {
  const leakers = (mibPerSecond: number) =>
    ['a', 'b', 'c'].map((name, index) => ({ name, usedMib: 300 - index * 20, mibPerSecond }));

  it.each([100, 1000])(
    'at %d MiB/s each are all stopped in time, and no other pod is touched',
    async (rate) => {
      const idle = { name: 'idle', usedMib: 60, mibPerSecond: 1 };
      const node = nodeWithoutTaint(300 + 3 * rate, [...leakers(rate), DATABASE, idle]);
      await node.runUntil(() => node.records.length === 3);
      expect(node.done.filter((what) => what.startsWith('kill'))).toEqual([
        'kill a/app',
        'kill b/app',
        'kill c/app',
      ]);
      expect(node.done.filter((what) => /idle|database/.test(what))).toEqual([]);
      expect(node.leastLeftMib).toBeGreaterThan(20);
      expect([node.kernel.held, node.onRecord.size]).toEqual([0, 0]);
    },
  );

  it('are frozen together under protect, which has already measured their growth', async () => {
    const node = nodeWithoutTaint(900, [...leakers(100), { name: 'idle', usedMib: 60, mibPerSecond: 0 }]);
    node.policy = { ...node.policy, evictsGrowingPod: true };
    await untilRecorded(node);
    for (const name of ['b', 'c']) expect(node.timeOf(`freeze ${name}`)).toBe(node.timeOf('freeze a'));
    expect(node.done).not.toContain('freeze idle');
  });

  it('are all frozen, but only the first is evicted if that frees enough', async () => {
    const node = nodeWithoutTaint(1300, leakers(500));
    await node.runUntil(() => node.done.includes('freeze c'));
    for (const name of ['b', 'c']) node.pod(name).racer.mibPerSecond = 0;
    expect(await untilRecorded(node)).toMatchObject({
      name: 'a',
      alsoFrozen: [{ name: 'b' }, { name: 'c' }],
    });
    await node.runFor(5000);
    expect(node.done.filter((what) => /POST|thaw/.test(what))).toEqual([
      'POST a',
      'thaw a',
      'thaw b',
      'thaw c',
    ]);
  });

  it("are not frozen for another pod's eviction if they are within their requests", async () => {
    const [a, b] = leakers(100);
    const node = nodeWithoutTaint(
      500,
      [a, b && { ...b, requestMib: 5000 }].flatMap((one) => one ?? []),
    );
    node.answerMs = 1000;
    await untilRecorded(node);
    expect(node.done.filter((what) => what.startsWith('freeze'))).toEqual(['freeze a']);
  });
});

describe('an OOM kill of the victim during its eviction', () => {
  it('is recorded as an OOM kill, not as an eviction by nodeqos', async () => {
    const node = leakAt(100);
    node.mayKill = false;
    await untilAsked(node);
    const { uid, cgroup } = node.pod('leaker');
    const pod = { namespace: 'shop', name: 'leaker', uid };
    node.oomKills = [
      { pod, cgroup, processes: 1, qosClass: 'Burstable', container: 'app', isInferred: false },
    ];
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'gone', oomKilled: true });
    expect(node.lines.filter((line) => line.startsWith('evicted'))).toEqual([]);
    expect(node.lines.join('\n')).toContain(
      "the kernel's OOM killer killed shop/leaker before its eviction completed",
    );
  });
});

describe('a busy API server', () => {
  const failure = (status: number, message = '', retryAfterMs?: number) => ({
    status,
    body: { message },
    retryAfterMs,
  });

  it.each([
    ['a 429', failure(429, '', 1000), 1600],
    ['a 429 whose Retry-After outlasts the freeze', failure(429, '', 32_000), 1600],
    ['a 500', failure(500, 'etcdserver: leader changed'), 1100],
    ['a 503', failure(503), 1100],
    ["a budget's request to retry", { ...BUDGET, retryAfterMs: 10_000 }, 1600],
  ])('is asked again after %s while the pod stays frozen', async (_, fault, frozenMs) => {
    const node = leakAt(1000);
    node.faults = [fault];
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'gone', frozenMs });
    expect(node.done).toEqual([...FROZEN, 'POST leaker', ...KILLED]);
    expect(node.leastLeftMib).toBeGreaterThan(100);
  });

  it('may take four seconds for each answer, since the pod list shows the deletion', async () => {
    const node = Object.assign(leakAt(1000), { answerMs: 4000, readMs: 4000 });
    expect(await untilRecorded(node)).toMatchObject({ outcome: 'gone', killedBecause: 'running-out' });
    expect(node.done).toEqual([...FROZEN, ...KILLED]);
  });

  it('that keeps answering 429 leaves the victim and other leaking pods frozen for under 5 s, and no pod is killed', async () => {
    const node = nodeWithoutTaint(
      500,
      ['a', 'b'].map((name) => ({ name, usedMib: 300, mibPerSecond: 100 })),
    );
    node.faults = Array.from({ length: 20 }, () => failure(429));
    expect(await untilRecorded(node)).toMatchObject({ name: 'a', outcome: 'unreachable', frozenMs: 4800 });
    expect(node.timeOf('thaw b')).toBe(node.timeOf('thaw a'));
    expect(node.done.filter((what) => /POST|kill/.test(what))).toEqual(new Array(7).fill('POST a'));
  });

  it('is not asked again once the stop file exists', async () => {
    const node = leakAt(100);
    node.faults = [failure(429, '', 1000)];
    await untilAsked(node);
    await node.runFor(500);
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(5000);
    expect(node.done).toEqual([...FROZEN, 'thaw leaker']);
  });

  it.each([
    ['a 401', failure(401)],
    ['a 403', failure(403)],
    ["a webhook's 429", failure(429, 'admission webhook "guard" denied the request')],
    ['a 500 for two budgets', failure(500, 'This pod has more than one PodDisruptionBudget')],
    ['a refused connection', new Error('the API server refused the connection')],
  ])('is not assumed for %s, so the pod is thawed at once without a retry', async (_, fault) => {
    const node = leakAt(100);
    node.faults = [fault];
    expect(await untilRecorded(node)).toMatchObject({ frozenMs: 300 });
    expect(node.done).toEqual([...FROZEN, 'thaw leaker']);
  });
});
