// The cap on the memory.low of kubepods, which leaves kswapd 64Mi where the pods' requests do not fit.
import { expect, it } from 'vitest';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';

const stat = (amounts: Record<string, number>) =>
  Object.entries({ inactive_file: 0, ...amounts })
    .map(([key, mib]) => `${key} ${mib * MI}\n`)
    .join('');

/** A pod holds 1000Mi of its request: 600Mi of page cache, and some slab. The node can free 560Mi. */
async function overbooked({ slabMi = 0, servicesMi = 0 }) {
  const node = await BuiltNode.of({ pods: [runningPod('db', '1Gi')], driver: 'cgroupfs' });
  for (const cgroup of ['kubepods', 'kubepods/burstable', 'kubepods/burstable/poddb'])
    node.writeCgroups({
      [`${cgroup}/memory.current`]: `${1000 * MI}\n`,
      [`${cgroup}/memory.stat`]: stat({ active_file: 600, slab_reclaimable: slabMi }),
    });
  node.writeCgroup('system.slice/memory.stat', stat({ active_file: servicesMi, file_mapped: servicesMi }));
  node.edit('proc/meminfo', (text) => text.replace(/^MemAvailable:.*/m, `MemAvailable: ${560 * 1024} kB`));
  return node;
}

const PROTECT = ['--profile', 'protect'];
const lowMi = (node: BuiltNode) => node.cgroupValue('memory.low') / MI;

it.each([
  [{}, 888],
  [{ slabMi: 16 }, 872],
  [{ servicesMi: 48 }, 840],
])('with %j, the agent writes %iMi, as plan has shown', async (usage, capMi) => {
  const node = await overbooked(usage);
  const { entries } = await node.ask('plan', ...PROTECT);
  await node.tick('--enforce', ...PROTECT);
  expect(lowMi(node)).toBe(capMi);
  expect(entries.find(({ cgroup, file }) => cgroup === 'kubepods' && file === 'memory.low')).toMatchObject({
    desired: String(capMi * MI),
    reason: expect.stringContaining("cannot honour the pods' requests"),
  });
});

it('apply sets no cap, since nothing would lift it, and plan --check accepts that', async () => {
  const node = await overbooked({});
  await node.run('apply', ...PROTECT);
  expect(lowMi(node)).toBe(1024);
  expect((await node.run('plan', '--check', ...PROTECT)).status).toBe(0);
});
