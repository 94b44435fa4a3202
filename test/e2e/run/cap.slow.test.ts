// The cap on the memory.low of kubepods, which leaves kswapd 64Mi where the pods' requests do not fit.
import { expect, it, onTestFinished } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, codesOf, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

const stat = (amounts: Record<string, number>) =>
  Object.entries({ inactive_file: 0, ...amounts })
    .map(([key, mib]) => `${key} ${mib * MI}\n`)
    .join('');

/** A pod holds 1000Mi of its request: 600Mi of page cache, and some slab. A BestEffort one has no cache. The node can free 560Mi. */
async function overbooked({ slabMi = 0, servicesMi = 0, bestEffortMi = 0 }) {
  const proxy = runningPod('proxy', '0', { spec: { containers: [container('app', {})] } });
  const node = await BuiltNode.of({
    pods: [runningPod('db', '1Gi'), proxy],
    usage: { 'proxy/app': `${bestEffortMi}Mi` },
  });
  for (const cgroup of ['kubepods', 'kubepods/burstable', 'kubepods/burstable/poddb'])
    node.writeCgroups({
      [`${cgroup}/memory.current`]: `${(1000 + (cgroup === 'kubepods' ? bestEffortMi : 0)) * MI}\n`,
      [`${cgroup}/memory.stat`]: stat({ active_file: 600, slab_reclaimable: slabMi }),
    });
  node.writeCgroup('system.slice/memory.stat', stat({ active_file: servicesMi, file_mapped: servicesMi }));
  node.writeCgroup('init.scope/memory.stat', stat({}));
  node.edit('proc/meminfo', (text) => text.replace(/^MemAvailable:.*/m, `MemAvailable: ${560 * 1024} kB`));
  return node;
}

const PROTECT = ['--profile', 'protect'];
const lowMi = (node: BuiltNode) => node.cgroupValue('memory.low') / MI;

it.each([
  [{}, 896],
  [{ bestEffortMi: 200 }, 896],
  [{ slabMi: 16 }, 880],
  [{ servicesMi: 48 }, 848],
])('with %j, the agent writes %iMi for the capped memory.low, as plan has shown', async (usage, capMi) => {
  const node = await overbooked(usage);
  const plan = await node.ask('plan', ...PROTECT);
  const { entries } = plan;
  expect(codesOf(plan)).toContain('requests-do-not-fit');
  await node.tick('--enforce', ...PROTECT);
  expect(lowMi(node)).toBe(capMi);
  expect(node.cgroupValue('burstable/memory.low') / MI).toBe(capMi);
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

it('a running agent warns once of the cap, and status and doctor report it', async () => {
  const node = await overbooked({});
  const listen = `unix:${node.scratch.path('agent.sock')}`;
  const agent = new RunningNodeqos(['run', '--root', node.root, '--enforce', '--listen', listen, ...PROTECT]);
  onTestFinished(async () => {
    await agent.kill();
  });
  const says = async (command: string) =>
    (await node.run(command)).stdout.replaceAll(/\s+/g, ' ').includes('requests do not fit');
  await agent.until(async () => (await says('status')) && (await says('doctor')), 'the warning in both');
  expect(`${agent.stdout}${agent.stderr}`.match(/requests do not fit/g)).toHaveLength(1);
});
