import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { withReclaimCounts } from '#agent/observe/node/reclaim-counts.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';

it("counts the reclaim for the node and for kubepods, and none for a container's limit", async () => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '100Mi')] });
  const vmstat = {
    allocstall_dma32: 1,
    allocstall_normal: 20,
    pgscan_kswapd: 300,
    pgscan_anon: 4000,
    pgsteal_kswapd: 50_000,
  };
  node.edit('proc/vmstat', () =>
    Object.entries(vmstat)
      .map(([key, count]) => `${key} ${count}\n`)
      .join(''),
  );
  node.edit('sys/fs/cgroup/kubepods/memory.events', (text) => text.replace('max 0', 'max 900'));
  node.edit('sys/fs/cgroup/kubepods/memory.events.local', (text) => text.replace('max 0', 'max 7'));
  const trace = node.scratch.path('trace.jsonl');
  await node.run('record', '--out', trace, '--duration', '0s');
  expect(JSON.parse(readFileSync(trace, 'utf8'))).toMatchObject({
    signals: {
      'memory.available': { reclaimCount: 321 },
      'allocatableMemory.available': { reclaimCount: 7 },
    },
  });
});

it("counts the agent's own reclaim as the node's, since it takes the place of kswapd", () => {
  const root = { files: new FakeTree({ 'proc/vmstat': 'pgscan_kswapd 300\n' }), cgroups: new FakeTree() };
  const stalled = { signals: () => ({ readings: new Map([['memory.available', { stallUs: 5n }]]) }) };
  const own = { count: 0n };
  const reader = withReclaimCounts(stalled, root, cgroupLayout('systemd', '/'), own);
  own.count = 2n;
  expect(reader.signals(0).readings.get('memory.available')).toEqual({ stallUs: 5n, reclaimCount: 302n });
});
