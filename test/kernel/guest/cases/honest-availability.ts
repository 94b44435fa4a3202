import assert from 'node:assert/strict';
import { FULL_KERNEL } from '../kernels.ts';
import { counter, fullStallUs, MIB, numberIn, sleep, until, writeCgroup } from '../machine.ts';
import { reclaimIn } from '../reclaim.ts';
import type { KernelCase, Notes } from '../result.ts';
import { AS_KUBELET, availableMib, populated, WATCH_MS } from '../shortage.ts';
import { meminfoBytes, withSwap } from '../swap.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { deafHog, hog, readFileAgain, startReading } from '../workload.ts';

const THRESHOLD_MIB = 400;
const CACHE_MIB = 800;
const PROTECTED_MIB = 100;

interface Status {
  readonly signals: readonly { readonly signal: string; readonly honestBytes?: number }[];
  readonly memAvailableBytes: number;
}

async function cacheThenLeak(node: TestNode, notes: Notes): Promise<void> {
  const database = node.add({ name: 'database', class: 'Guaranteed', request: '1Gi', limit: '1Gi' });
  const reader = node.add({ name: 'reader', class: 'BestEffort' });
  const leaker = node.add({ name: 'leaker', class: 'Burstable', request: '16Mi' });
  node.configure({
    memoryQos: { enabled: false },
    // Without a kubelet, `availability: honest` is the default.
    eviction: { thresholds: { hard: { 'memory.available': `${THRESHOLD_MIB}Mi` } } },
  });
  await hog(reader.container, 1);
  const leak = await deafHog(leaker.container, 1);
  // The agent starts with about 250Mi left by the kubelet's count.
  await hog(database.container, Math.floor(availableMib() - CACHE_MIB - PROTECTED_MIB - 350));
  await readFileAgain(database.container, PROTECTED_MIB);
  await readFileAgain(reader.container, CACHE_MIB);
  const protectedBytes = numberIn(database.cgroup, 'memory.current');
  for (const cgroup of [node.kubepods, database.cgroup, database.container])
    writeCgroup(cgroup, 'memory.min', String(protectedBytes));

  const agent = await node.startAgent('--enforce');
  const state = await agent.state(
    ({ signals }) =>
      signals.some(
        ({ signal, available }) => signal === 'memory.available' && available < THRESHOLD_MIB * MIB,
      ),
    "the kubelet's number below the threshold",
  );
  assert.deepEqual(state.conditions, []);
  const { signals, memAvailableBytes }: Status = state;
  const honestBytes = signals.find(({ signal }) => signal === 'memory.available')?.honestBytes ?? NaN;
  const sparedMib = (memAvailableBytes - honestBytes) / MIB;
  assert.ok(Math.abs(sparedMib - PROTECTED_MIB) < 10, `${sparedMib} MiB count as protected cache`);

  leak.order(2048, 100);
  const [record] = await agent.recorded('eviction');
  assert.deepEqual([record?.['name'], record?.['outcome'], record?.['isHonest']], ['leaker', 'gone', true]);
  assert.equal(counter(node.kubepods, 'memory.events', 'oom_kill'), 0);
  assert.deepEqual([populated(database), populated(reader)], [true, true]);
  notes(`evicted with ${Math.round(Number(record?.['honestBytes']) / MIB)} MiB left`);
}

function configure(node: TestNode, thresholdMib: number, eviction: object, settings: object = {}): void {
  const thresholds = { hard: { 'memory.available': `${Math.round(thresholdMib)}Mi` } };
  node.configure({
    memoryQos: { enabled: false },
    eviction: { ...AS_KUBELET, thresholds, ...eviction },
    ...settings,
  });
}

async function leakIsEvictedEarly(node: TestNode, notes: Notes): Promise<void> {
  const leak = await hog(node.add({ name: 'leaker', class: 'BestEffort' }).container, 1);
  const thresholdMib = meminfoBytes('MemAvailable') / MIB - 700;
  configure(node, thresholdMib, { availability: 'honest', lookahead: '5s' });
  const agent = await node.startAgent('--enforce');
  leak.order(1024, 100);
  const [record] = await agent.recorded('eviction');
  assert.deepEqual([record?.['name'], record?.['outcome']], ['leaker', 'gone']);
  const headroomMib = Number(record?.['honestBytes']) / MIB - thresholdMib;
  assert.ok(Number(record?.['expectedGrowthBytes']) / MIB > headroomMib - 1 && headroomMib > -1, agent.said);
  notes(`evicted ${Math.round(headroomMib)} MiB above the threshold`);
}

async function suddenLeakIsPolled(node: TestNode): Promise<void> {
  const leak = await hog(node.add({ name: 'leaker', class: 'BestEffort' }).container, 1);
  const loop = { interval: '1h', pollMemory: true };
  configure(node, meminfoBytes('MemAvailable') / MIB - 300, { availability: 'honest' }, { loop });
  const agent = await node.startAgent('--enforce');
  await sleep(WATCH_MS);
  leak.order(500, 100);
  const [record] = await agent.recorded('eviction');
  assert.deepEqual([record?.['name'], record?.['outcome']], ['leaker', 'gone']);
}

/** The pods have about 200Mi left throughout: less than the threshold, but more than the half that needs no confirmation. */
async function stallConfirms(node: TestNode): Promise<void> {
  const batch = node.add({ name: 'batch', class: 'BestEffort' });
  const process = await hog(batch.container, 100);
  writeCgroup(node.kubepods, 'memory.max', String(300 * MIB));
  configure(node, 250, { availability: 'honest' });
  const agent = await node.startAgent('--enforce');

  // A pod that stalls at its own memory.high is no sign of a shortage.
  writeCgroup(batch.container, 'memory.high', String(50 * MIB));
  process.order(2);
  const hasStalled = (): boolean => fullStallUs(node.kubepods) > 10_000_000;
  await until(() => hasStalled() || !populated(batch), 'a stall of twice eviction.stall.duration');
  assert.deepEqual([agent.records('evicting'), populated(batch)], [[], true]);

  writeCgroup(batch.container, 'memory.high', 'max');
  startReading(batch.container, 1_000_000);
  const [record] = await agent.recorded('eviction');
  assert.deepEqual([record?.['signal'], record?.['confirmedBy']], ['allocatableMemory.available', 'stall']);
}

async function swapDefers(node: TestNode): Promise<void> {
  const batch = node.add({ name: 'batch', class: 'BestEffort' });
  await hog(batch.container, 100);
  writeCgroup(batch.container, 'memory.swap.max', String(4 * MIB));
  await until(() => {
    reclaimIn(batch.container, 4);
    return numberIn(batch.container, 'memory.current') < 99 * MIB;
  }, 'memory in swap');
  writeCgroup(batch.container, 'memory.swap.max', 'max');
  configure(node, 100, {});
  const agent = await node.startAgent('--enforce');
  await sleep(WATCH_MS);
  // Half of the free swap makes up for this.
  configure(node, availableMib() + 14, { swap: 'count' });
  await agent.recorded('reload');
  await sleep(WATCH_MS);
  assert.deepEqual(agent.records('evicting'), []);
  writeCgroup(batch.container, 'memory.swap.max', '0');
  const [record] = await agent.recorded('eviction');
  assert.equal(record?.['confirmedBy'], 'no-swap');
  const [ranked] = record['rank'] as readonly { readonly usage: number }[];
  assert.ok(ranked !== undefined && ranked.usage >= 100 * MIB, 'its memory in swap does not count');
}

/** The leak would take about twelve minutes to the threshold. */
async function slowLeakIsAnnounced(node: TestNode, notes: Notes): Promise<void> {
  const mibPerSecond = 0.5;
  await hog(node.add({ name: 'batch', class: 'BestEffort' }).container, 400);
  const leak = await hog(node.add({ name: 'leaker', class: 'Burstable', request: '16Mi' }).container, 1);
  const thresholdMib = availableMib() - 400;
  configure(node, thresholdMib, {}, { forecast: { announce: true } });
  const agent = await node.startAgent('--enforce');
  leak.order(400, mibPerSecond);
  await until(() => agent.records('forecast').length > 0, 'a forecast', 720_000);
  const leftSeconds = (availableMib() - thresholdMib) / mibPerSecond;
  assert.ok(leftSeconds >= 300, `announced only ${leftSeconds} s ahead`);
  await agent.says(/will reach its hard threshold .* in about \d+ min.*; shop\/leaker grows/);
  notes(`${Math.round(leftSeconds)} s ahead: ${/will reach.*/.exec(agent.said)?.[0]}`);
}

export const HONEST_CASES: readonly KernelCase[] = [
  {
    name: 'lookahead: a leaking pod is evicted before the threshold',
    isFullOnly: true,
    run: (notes) => onNode((node) => leakIsEvictedEarly(node, notes)),
  },
  {
    name: 'pollMemory: a leaking pod is evicted although no tick is due for an hour',
    run: () => onNode(suddenLeakIsPolled),
  },
  {
    name: 'availability: honest, below the threshold, evicts only once the pods stall at their common limit',
    kernels: FULL_KERNEL,
    isFullOnly: true,
    run: () => onNode(stallConfirms),
  },
  {
    name: 'counted swap defers a hard threshold while the pod may swap, and is part of its usage',
    isFullOnly: true,
    run: () => withSwap(() => onNode(swapDefers)),
  },
  {
    name: 'forecast: a slow leak is announced with its pod five minutes ahead',
    isFullOnly: true,
    run: (notes) => onNode((node) => slowLeakIsAnnounced(node, notes)),
  },
  {
    name: 'availability: honest spares a hot page cache, and evicts a fast leak before the OOM killer',
    run: (notes) => onNode((node) => cacheThenLeak(node, notes)),
  },
];
