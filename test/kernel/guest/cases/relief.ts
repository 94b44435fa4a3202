import assert from 'node:assert/strict';
import { counter, MIB, numberIn, readCgroup, until, writeCgroup } from '../machine.ts';
import type { KernelCase, Notes } from '../result.ts';
import { availableMib, Shortage } from '../shortage.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { hog, readFileAgain, removeFiles } from '../workload.ts';

/** The default of 2 s would let one stall of the host end the ladder before its steps are taken. */
const MAX_DURATION_MS = 5000;
const CACHE = { bestEffort: 'enforce', burstable: 'enforce', maxDuration: `${MAX_DURATION_MS}ms` };

function spread(values: readonly number[]): string {
  const sorted = values.map(Math.round).toSorted((a, b) => a - b);
  return [sorted[0], sorted[sorted.length >> 1], sorted.at(-1)].join(' / ');
}

async function cacheSuffices(node: TestNode, rounds: number, notes: Notes): Promise<void> {
  // The rounds follow each other faster than a node's would.
  const reclaim = { ...CACHE, maxBytes: '16Gi' };
  const batch = node.add({ name: 'batch', class: 'BestEffort' });
  const process = await hog(batch.container, 1);
  const { agent, thresholdMib } = await Shortage.near(node, { settings: { reclaim } });
  for (let round = 0; round < rounds; round += 1) {
    const before = agent.records('ladder').length;
    await readFileAgain(batch.container, Math.ceil(availableMib() - thresholdMib) + 40);
    await agent.recorded('ladder', before + 1);
    await agent.state(({ conditions }) => conditions.length === 0, 'memory that is back');
    assert.ok(process.isRunning, agent.said);
    removeFiles();
  }
  const attempts = agent.records('ladder');
  assert.deepEqual(new Set(attempts.map(({ outcome }) => outcome)), new Set(['cleared']));
  assert.deepEqual(agent.records('evicting'), []);
  const of = (key: string, unit: number): string => spread(attempts.map((one) => Number(one[key]) / unit));
  notes(
    `${rounds} rounds, ${attempts.length} attempts: ${of('tookMs', 1)} ms, ${of('requestedBytes', MIB)} MiB requested (least / median / most)`,
  );
}

async function nothingSuffices(node: TestNode, notes: Notes): Promise<void> {
  const batch = node.add({ name: 'batch', class: 'BestEffort' });
  const process = await hog(batch.container, 100);
  await readFileAgain(batch.container, 8);
  const reclaim = { ...CACHE, throttle: 'enforce', maxBytes: '128Mi' };
  const shortage = await Shortage.near(node, { settings: { reclaim } });
  const { agent } = shortage;
  process.order((await shortage.missingMib()) + 40, 25);
  await shortage.gone();
  const attempts = await agent.recorded('ladder');
  assert.match(String(attempts.at(-1)?.['outcome']), /^max-/, JSON.stringify(attempts));
  const [lowered, restored] = await agent.recorded('write', 2);
  assert.deepEqual([lowered?.['from'], lowered?.['outcome'], restored?.['to']], ['max', 'written', 'max']);
  assert.equal(readCgroup(batch.cgroup, 'memory.high'), 'max');
  const requestedMib = attempts.reduce((sum, { requestedBytes }) => sum + Number(requestedBytes) / MIB, 0);
  assert.ok(requestedMib <= 128);
  notes(
    `gave up after ${String(attempts.at(-1)?.['tookMs'])} of ${MAX_DURATION_MS} ms and ${Math.round(requestedMib)} of 128 MiB`,
  );
}

async function stuckIsFreed(node: TestNode, notes: Notes): Promise<void> {
  const web = node.add({ name: 'web', class: 'Burstable', request: '16Mi', limit: '64Mi' });
  const high = (): number => numberIn(web.container, 'memory.high');
  writeCgroup(web.container, 'memory.max', String(64 * MIB));
  const process = await hog(web.container, 1);
  node.configure({ memoryQos: { throttlingFactor: 0.5 } });
  const agent = await node.startAgent('--enforce');
  await until(() => high() === 40 * MIB, 'the planned memory.high');
  const startedMs = performance.now();
  await process.grow(61);
  const tookMs = Math.round(performance.now() - startedMs);
  assert.equal(high(), 64 * MIB, agent.said);
  assert.equal(counter(web.container, 'memory.events', 'oom_kill'), 0);
  assert.deepEqual(agent.records('drift'), []);
  notes(`it had its memory after ${tookMs} ms`);

  await agent.kill();
  assert.equal((await node.nodeqos('run', '--once', '--enforce')).status, 0);
  assert.equal(high(), 64 * MIB);
}

export const RELIEF_CASES: readonly KernelCase[] = [
  {
    name: 'reclaim before eviction: a BestEffort pod full of page cache gives it back and is not evicted',
    run: (notes) => onNode((node) => cacheSuffices(node, 2, notes)),
  },
  {
    name: 'reclaim before eviction: a pod full of page cache is spared in 20 of 20 rounds',
    isFullOnly: true,
    run: (notes) => onNode((node) => cacheSuffices(node, 20, notes)),
  },
  {
    name: 'reclaim before eviction: a leaking pod is throttled, released and evicted within the bounds',
    run: (notes) => onNode((node) => nothingSuffices(node, notes)),
  },
  {
    name: "stuck: a container at nodeqos' memory.high is relieved up to memory.max by default, and stays relieved after a crash",
    run: (notes) => onNode((node) => stuckIsFreed(node, notes)),
  },
];
