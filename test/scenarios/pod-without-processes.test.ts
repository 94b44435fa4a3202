import { mkdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { type Answer, BuiltNode, codesOf, GI, MI, runningPod } from '../fakes/node/built-node.ts';

const LOADER = 'sys/fs/cgroup/kubepods/burstable/podloader';
const MEMORY_DIRECTORY = { name: 'shm', emptyDir: { medium: 'Memory' } };
const HOST_DIRECTORY = { name: 'run', hostPath: { path: '/run' } };

/** A node that is short of memory. `loader` has no process, and 13Gi are still charged to it. */
async function nodeWith(sharedBytes: number, volumes: readonly PlainRecord[] = []): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    hasKubelet: true,
    pods: [runningPod('loader', '256Mi', { spec: { volumes } }), runningPod('api', '1Gi')],
    usage: { 'loader/app': '13Gi', 'api/app': '800Mi' },
    kubelet: { evictionHard: { 'memory.available': '3Gi' } },
  });
  node.edit(`${LOADER}/cgroup.events`, () => 'populated 0\nfrozen 0\n');
  node.edit(
    `${LOADER}/memory.stat`,
    () =>
      `anon 0\nfile ${13 * GI}\nshmem ${sharedBytes}\ninactive_file 0\nactive_file ${13 * GI - sharedBytes}\n`,
  );
  return node;
}

const usageIn = ({ order }: Answer) => order.find(({ name }) => name === 'loader')?.usage;

describe('a pod without processes', () => {
  it.each([
    ['a memory emptyDir', [MEMORY_DIRECTORY]],
    ['shared memory', []],
    ['a memory emptyDir beside a hostPath', [MEMORY_DIRECTORY, HOST_DIRECTORY]],
  ])('is charged for %s in commands, the agent, captures and traces', async (_, volumes) => {
    const node = await nodeWith(10 * GI, volumes);
    expect(usageIn(await node.ask('rank'))).toBe(10 * GI);
    expect(usageIn(await node.askCapture('rank'))).toBe(10 * GI);
    expect(await node.eviction()).toMatchObject({ name: 'loader' });
    expect(await node.replayed()).toMatchObject({ evict: { name: 'loader' } });
  });

  it.each([
    ['only page cache', 0, []],
    ['a few pages of tmpfs', MI - 4096, [MEMORY_DIRECTORY]],
    ['what may be a tmpfs of the host', 10 * GI, [HOST_DIRECTORY]],
  ])('is unmeasured with %s', async (_, sharedBytes, volumes) => {
    const node = await nodeWith(sharedBytes, volumes);
    const ranking = await node.ask('rank');
    expect(usageIn(ranking)).toBeNull();
    expect(codesOf(ranking)).toEqual(['empty-cgroup']);
    expect(await node.eviction()).toMatchObject({
      name: 'api',
      rank: [{ name: 'loader', evictable: false, reason: 'unmeasured' }, { name: 'api' }],
    });
  });

  it('is not evicted for a shortage of process IDs', async () => {
    const node = await nodeWith(10 * GI);
    expect(usageIn(await node.ask('rank', '--signal', 'pid.available'))).toBeNull();
  });

  it('is ranked by its whole working set in kubelet mode', async () => {
    const node = await nodeWith(0);
    expect(usageIn(await node.ask('rank', '--compat', 'kubelet'))).toBeGreaterThanOrEqual(13 * GI);
  });

  it('is unmeasured if a summary shows no memory either', async () => {
    const node = await nodeWith(0);
    const usage = async (workingSetBytes: number, ...argv: readonly string[]) => {
      const pod = {
        podRef: { uid: 'loader' },
        memory: { workingSetBytes },
        process_stats: { process_count: 0 },
      };
      const summary = node.json('summary.json', { node: { nodeName: 'n1' }, pods: [pod] });
      return usageIn(await node.ask('rank', '--stats', `summary:${summary}`, ...argv));
    };
    expect(await usage(0)).toBeNull();
    expect(await usage(0, '--compat', 'kubelet')).toBe(0);
    expect(await usage(GI)).toBe(GI);
  });
});

describe('processes outside the cgroups of their pods', () => {
  async function nodeWithCgroup(cgroup: string, populated: number): Promise<BuiltNode> {
    const node = await nodeWith(0);
    mkdirSync(`${node.root}/sys/fs/cgroup/${cgroup}`, { recursive: true });
    writeFileSync(`${node.root}/sys/fs/cgroup/${cgroup}/cgroup.events`, `populated ${populated}\n`);
    return node;
  }

  it.each([
    ['system.slice/containerd.service/kubepods-burstable-podloader.slice:cri-containerd:c1', 'SystemdCgroup'],
    ['system.slice/kubepods-podloader.slice:cri-containerd:c1', 'SystemdCgroup'],
    ['runtime.slice/kubepods-podloader.slice:cri-containerd:c1', 'SystemdCgroup'],
    ['kubepods-besteffort-podloader.slice', 'native.cgroupdriver'],
    ['kata_overhead', 'sandbox_cgroup_only'],
  ])('in %s are named by commands, the agent and doctor', async (cgroup, remedy) => {
    const node = await nodeWithCgroup(cgroup, 1);
    for (const answer of [await node.ask('rank'), await node.askCapture('rank')])
      expect(codesOf(answer)).toContain('processes-outside-pods');
    expect(JSON.stringify(await node.tick())).toContain(remedy);
    expect((await node.run('doctor', '-o', 'json')).stdout).toContain(remedy);
  });

  it('are not inferred from an empty leftover cgroup', async () => {
    const node = await nodeWithCgroup('kata_overhead', 0);
    expect(codesOf(await node.ask('rank'))).toEqual(['empty-cgroup']);
  });
});
