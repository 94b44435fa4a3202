// The audit log gets exactly one outcome for an eviction that a restarted agent does not resume.
import { describe, expect, it } from 'vitest';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const HOG = { name: 'hog', usedMib: 800, mibPerSecond: 0 };
const WEB = { name: 'web', usedMib: 50, mibPerSecond: 0 };
/** Longer than the grace period of a hard threshold and the 30 s that a pod may outlive it. */
const PAST_DEADLINE_MS = 35_000;

/** A node whose agent has asked the API server to evict `hog`. */
async function evicting(settings: Partial<RacingNode> = {}): Promise<RacingNode> {
  const node = Object.assign(new RacingNode(200, [HOG, WEB]), { mayKill: false, stepMs: 50 }, settings);
  await node.runUntil(() => node.evicted.length > 0);
  return node;
}

function outcomesOf({ records }: RacingNode): readonly object[] {
  return records.filter((record) => !('handedOver' in record && record.handedOver === true));
}

describe.each(['SIGTERM', 'SIGKILL'] as const)('after %s', (signal) => {
  it('a pod that has ended while the agent was down is recorded as gone, and not again by a later run', async () => {
    const node = await evicting({ kubeletMs: 2000 });
    node.restart(signal, 4000);
    await node.runFor(4200);
    node.restart('SIGKILL', 100);
    await node.runFor(1000);
    expect(outcomesOf(node)).toMatchObject([
      { kind: 'eviction', name: 'hog', signal: 'memory.available', outcome: 'gone', unresumed: true },
    ]);
    expect(outcomesOf(node)[0]).not.toHaveProperty('controller');
    expect(node.lines).toContainEqual(expect.stringContaining('shop/hog has terminated; an earlier run'));
  });

  it('a resumed eviction has only the outcome that its evictor reports', async () => {
    const node = await evicting({ kubeletMs: 2000 });
    node.restart(signal, 500);
    await node.runFor(6000);
    expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome: 'gone', evictor: 'api' }]);
  });

  it('an agent that restarts in dry-run records the outcome once the pod has ended', async () => {
    const node = await evicting({ kubeletMs: 3000 });
    node.restart(signal, 500);
    node.evictions = 'dry';
    await node.runFor(2000);
    expect(outcomesOf(node)).toEqual([]);
    await node.runFor(2000);
    expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome: 'gone', unresumed: true }]);
  });
});

describe('if the agent is down until after the deadline', () => {
  it.each([
    ['still-there', 'still has a process', true],
    ['gone', 'is still listed, but has no process', false],
  ])('the outcome is %s for a pod that %s', async (outcome, _, isRunning) => {
    const node = await evicting({ kubeletMs: 100_000 });
    node.restart('SIGKILL', PAST_DEADLINE_MS);
    node.reader.isRunning = () => isRunning;
    await node.runFor(PAST_DEADLINE_MS + 200);
    expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome, unresumed: true }]);
    expect(node.warnings.filter((line) => /still running after its eviction/.test(line))).toHaveLength(
      Number(isRunning),
    );
  });

  it('a request that has not deleted its pod is recorded as given up', async () => {
    const node = Object.assign(new RacingNode(200, [HOG, WEB]), { mayKill: false, stepMs: 50 });
    await node.runUntil(() => node.done.includes('POST hog'));
    node.restart('SIGTERM', PAST_DEADLINE_MS);
    await node.runFor(PAST_DEADLINE_MS + 100);
    expect(outcomesOf(node)).toMatchObject([
      { name: 'hog', outcome: 'refused', withdrawn: true, unconfirmed: true, unresumed: true },
    ]);
  });
});

it('no outcome is recorded from a stale pod list', async () => {
  const node = await evicting({ kubeletMs: 1000 });
  const { pods } = node.reader;
  node.restart('SIGKILL', 2000);
  node.reader.pods = (nowMs) => ({ ...pods(nowMs), ageMs: node.policy.maxPodListAgeMs + 1 });
  await node.runFor(4000);
  expect(outcomesOf(node)).toEqual([]);
  node.reader.pods = pods;
  await node.runFor(1000);
  expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome: 'gone', unresumed: true }]);
});

it('an eviction that a reboot has interrupted is closed once, and is not resumed', async () => {
  const node = await evicting({ kubeletMs: 100_000 });
  node.restart('SIGKILL', 1000);
  node.pendingText = node.pendingText.replace('"bootId":null', '"bootId":"earlier"');
  node.pod('hog').racer.usedMib = 0;
  await node.runFor(2000);
  node.restart('SIGKILL', 100);
  await node.runFor(1000);
  expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome: 'gone', unresumed: true }]);
});

it("a killed pod gets its outcome if the agent is killed while it waits for the kubelet's clean-up", async () => {
  const leaker = { name: 'leaker', usedMib: 700, mibPerSecond: 400 };
  const second = { name: 'second', usedMib: 20, mibPerSecond: 400, growsFromMs: 2500 };
  const node = Object.assign(new RacingNode(400, [leaker, second]), { kubeletMs: 20_000 });
  await node.runUntil(() => node.evicted.length === 2);
  expect(node.pendingText).toContain('"awaitsOutcome":true');
  node.restart('SIGKILL', 100);
  await node.runFor(25_000);
  expect(outcomesOf(node)).toMatchObject([
    { name: 'leaker', outcome: 'gone' },
    { name: 'second', outcome: 'gone' },
  ]);
});

it('the eviction is unconfirmed if an earlier release has saved it, since that did not store the answer', async () => {
  const node = await evicting({ kubeletMs: 2000 });
  await node.runUntil(() => node.pendingText.includes('"isConfirmed":true,'));
  node.restart('SIGKILL', 4000);
  node.pendingText = node.pendingText.replace('"isConfirmed":true,', '');
  await node.runFor(4200);
  expect(outcomesOf(node)).toMatchObject([{ name: 'hog', outcome: 'gone', unconfirmed: true }]);
});
