// With memory_hugetlb_accounting, huge pages are part of memory.current.
import { describe, expect, it } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';

const CGROUPS = ['', 'burstable/', 'burstable/poddb/', 'burstable/poddb/c/'];

/** A database with 900Mi of its own and 2Gi of huge pages, which requests 1Gi. */
async function database(limit: string, kubelet = {}): Promise<BuiltNode> {
  const huge = { 'hugepages-2Mi': '2Gi' };
  const pod = runningPod('db', '0', {
    spec: { containers: [container('app', { memory: '1Gi', ...huge }, { memory: limit, ...huge })] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c' }] },
  });
  const node = await BuiltNode.of({ pods: [pod], usage: { 'db/app': '900Mi' }, kubelet });
  for (const cgroup of CGROUPS) {
    node.writeCgroup(`kubepods/${cgroup}memory.current`, `${2948 * MI}\n`);
    node.edit(`sys/fs/cgroup/kubepods/${cgroup}memory.stat`, (text) => `${text}hugetlb ${2048 * MI}\n`);
  }
  return node;
}

const lows = (node: BuiltNode) => CGROUPS.map((cgroup) => node.cgroupValue(`${cgroup}memory.low`) / MI);

describe('huge pages', () => {
  it.each([['apply'], ['run', '--once', '--enforce', '--listen', 'none']])(
    'use up no protection at any level after %s',
    async (...argv) => {
      const node = await database('4Gi');
      await node.run(...argv, '--profile', 'protect');
      expect(Math.min(...lows(node))).toBeGreaterThanOrEqual(2948);
      expect(lows(node).slice(2)).toEqual([3072, 3072]);
    },
  );

  it.each([
    ['kubelet', 1024],
    ['safe', 3072],
  ])('with protection %s, result in a memory.low of %iMi at every level', async (protection, mib) => {
    const node = await database('4Gi', { memoryReservationPolicy: 'TieredReservation' });
    await node.run('apply', '--protection', protection);
    expect(lows(node)).toEqual([mib, mib, mib, mib]);
  });

  it('count against the limit in advice, and not against the request', async () => {
    const { stdout } = await (await database('3Gi')).run('advise', '-o', 'json');
    const { advice } = JSON.parse(stdout) as {
      advice: { code: string; suggested: Record<string, number> }[];
    };
    const { suggested } = advice.find(({ code }) => code === 'limit-too-low') ?? {};
    expect(suggested?.['limitBytes']).toBeGreaterThan(3072 * MI);
    expect(suggested?.['requestBytes'] ?? 0).toBeLessThan(2048 * MI);
  });
});
