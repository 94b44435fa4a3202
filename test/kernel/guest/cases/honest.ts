import assert from 'node:assert/strict';
import { counter, MIB, numberIn, writeCgroup } from '../machine.ts';
import type { KernelCase, Notes } from '../result.ts';
import { availableMib, populated } from '../shortage.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { deafHog, hog, readFileAgain } from '../workload.ts';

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
    eviction: { availability: 'honest', thresholds: { hard: { 'memory.available': `${THRESHOLD_MIB}Mi` } } },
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

export const HONEST_CASES: readonly KernelCase[] = [
  {
    name: 'honest availability spares a hot page cache, and evicts a fast leak before the OOM killer',
    fullRunOnly: true,
    run: (notes) => onNode((node) => cacheThenLeak(node, notes)),
  },
];
