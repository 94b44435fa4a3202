/** What somebody meets who has not read the manual. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { container } from '../fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '../fakes/node/built-node.ts';
import { run } from '../fakes/program/run-command.ts';

const PROTECT = ['--profile', 'protect'];

function webNode(kubelet = {}): Promise<BuiltNode> {
  return BuiltNode.of({ pods: [runningPod('web', '100Mi')], usage: { 'web/app': '12Gi' }, kubelet });
}

describe('plan on a large node', () => {
  it('shows the throttled pod and the unusual pod in preference to replicas, and all pods on request', async () => {
    const tight = [container('app', { memory: '100Mi' }, { memory: '200Mi' })];
    const replicas = Array.from({ length: 20 }, (_, index) => runningPod(`replica-${index}`, '100Mi'));
    const node = await BuiltNode.of({
      pods: [
        ...replicas,
        runningPod('unlike', '300Mi'),
        runningPod('worst', '100Mi', { spec: { containers: tight } }),
      ],
      usage: { 'worst/app': '199Mi' },
    });
    const titles = (text: string): readonly string[] => text.match(/^default\/\S+/gm) ?? [];
    const { stdout } = await node.run('plan', ...PROTECT, '--throttling-factor', '0.9');
    expect(titles(stdout)).toHaveLength(15);
    expect(titles(stdout).slice(-2)).toEqual(['default/unlike', 'default/worst']);
    expect(stdout).toContain('... and 7 more pods; --all shows them');
    expect(titles((await node.run('plan', ...PROTECT, '--all')).stdout)).toHaveLength(22);
  });
});

describe('explain', () => {
  it('says plainly that a pod is within its request, and warns only of its own risks', async () => {
    const fixed = { cpu: 1, memory: '1Gi' };
    const db = runningPod('db', '', { spec: { containers: [container('app', fixed, fixed)] } });
    const node = await BuiltNode.of({ pods: [db, runningPod('web', '1Gi')], usage: { 'web/app': '100Mi' } });
    const { stdout, warnings } = await node.run('explain', 'web', ...PROTECT);
    expect(stdout).toMatch(/not evicted: it uses \S+Mi, within its request of 1Gi/);
    expect(warnings).toEqual([]);
    const codesOf = async (pod: string) =>
      (await node.ask('explain', pod, '--reservation-policy', 'TieredReservation')).warnings.map(
        ({ code }) => code,
      );
    expect([await codesOf('web'), await codesOf('db')]).toEqual([[], ['min-equals-limit']]);
  });
});

describe('human-readable output', () => {
  it.each([['plan'], ['apply'], ['fleet', '--writes'], ['run', '--once', '--listen', 'none']])(
    'shows no amount in raw bytes: %s',
    async (command, ...argv) => {
      const node = await webNode();
      const where = command === 'fleet' ? [node.root] : ['--root', node.root];
      const { stdout, warnings } = await run(command, ...where, ...argv, ...PROTECT);
      expect(stdout).toContain('100Mi');
      expect([stdout, ...warnings].join('\n')).not.toMatch(/(?<!PID) \d{7,}[ ,)\n]/);
    },
  );
});

describe('a node close to its threshold', () => {
  async function withMakeRoomRecord(roomMiB: number): Promise<BuiltNode> {
    const { signals } = await (await webNode()).ask('status', ...PROTECT);
    const memory = signals.filter(({ signal }) => signal.includes('emory')) as readonly {
      honestBytes?: number;
    }[];
    const leftMiB = Math.floor(Math.min(...memory.map(({ honestBytes = 0 }) => honestBytes)) / MI);
    return await webNode({ evictionHard: { 'memory.available': `${leftMiB - roomMiB}Mi` } });
  }

  it.each([
    [2000, 'ok', false],
    [600, 'NEAR', false],
    [100, 'NEAR', true],
  ])(
    "with %dMi above the kubelet's threshold, is %s in fleet; reported as below its own threshold: %s",
    async (roomMiB, state, isWithin) => {
      const node = await withMakeRoomRecord(roomMiB);
      const fleet = (await run('fleet', node.root, ...PROTECT)).stdout;
      const status = (await node.run('status', ...PROTECT)).stdout;
      expect(/^n1 .* (\S+) +memory.available/m.exec(fleet)?.[1]).toBe(state === 'ok' ? 'none' : state);
      expect(status).toContain(`  ${isWithin ? 'low, not yet confirmed' : state}\n`);
      for (const text of [fleet, status]) expect(text.includes('is below its threshold, but')).toBe(isWithin);
    },
  );
});

describe('reset with a mistake in nodeqos.yaml', () => {
  async function applied(): Promise<{ node: BuiltNode; configure: (text: string) => void }> {
    const node = await webNode();
    mkdirSync(`${node.root}/etc/nodeqos`, { recursive: true });
    const configure = (text: string): void => {
      const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nstateDir: /var/lib/other\n';
      writeFileSync(`${node.root}/etc/nodeqos/nodeqos.yaml`, `${head}${text}\n`);
    };
    configure('profile: protect');
    await node.run('apply');
    expect(node.cgroupValue('burstable/memory.low')).toBe(100 * MI);
    return { node, configure };
  }

  it('restores from the journal that a file names, even if the rest of the file is invalid YAML', async () => {
    const { node, configure } = await applied();
    configure('loop: {');
    expect([(await node.run('reset')).status, node.cgroupValue('burstable/memory.low')]).toEqual([0, 0]);
  });

  it('restores from the journal that the file names', async () => {
    const { node, configure } = await applied();
    configure('profil: protect');
    const { status, warnings } = await node.run('reset');
    expect([status, node.cgroupValue('burstable/memory.low')]).toEqual([0, 0]);
    expect(warnings.join()).toMatch(/journal in \/var\/lib\/other, despite .* did you mean profile\?/);
  });

  it('fails if the file is invalid YAML and the journal is not found, but --neutral still works', async () => {
    const { node } = await applied();
    node.write('etc/nodeqos/nodeqos.yaml', '{stateDir: /var/lib/other, loop: {');
    const { status, stderr } = await node.run('reset');
    expect([status, stderr]).toEqual([65, expect.stringContaining('may name another stateDir')]);
    expect((await node.run('reset', '--neutral')).status).toBe(0);
    expect(node.cgroupValue('burstable/memory.low')).toBe(0);
  });
});

describe('a likely mistake on the command line', () => {
  it('--node with a name points to --from-cluster', async () => {
    const { status, stderr } = await run('taints', '--node', 'worker-3');
    expect([status, stderr]).toEqual([66, expect.stringContaining('use --from-cluster worker-3')]);
  });

  it('--stats accepts a path as --pods does, but rejects a misspelt source', async () => {
    const node = await webNode();
    expect((await node.run('rank', '--stats', node.scratch.path('summary.json'))).stderr).toContain(
      'summary.json: there is no such file',
    );
    expect((await node.run('rank', '--stats', 'cgroups')).status).toBe(64);
  });

  it.each(['replay', 'view'])('%s says that a trace is compressed', async (command) => {
    const node = await webNode();
    await node.replayed();
    writeFileSync(node.scratch.path('trace.gz'), gzipSync(readFileSync(node.scratch.path('trace.jsonl'))));
    const { status, stderr } = await run(command, node.scratch.path('trace.gz'));
    expect([status, stderr]).toEqual([65, expect.stringMatching(/compressed.* gunzip/)]);
  });
});

it('warns that apply would stall a container only where apply throttles', async () => {
  const containers = [container('app', { memory: '256Mi' }, { memory: '1Gi' })];
  const node = await BuiltNode.of({
    pods: [
      runningPod('full', '', {
        spec: { containers },
        status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c1' }] },
      }),
    ],
    usage: { 'full/app': '990Mi' },
  });
  const warned = async (...argv: readonly string[]) =>
    (await node.run('plan', '--profile', 'protect', '-o', 'json', ...argv)).warnings.join();
  expect(await warned()).not.toContain('nothing will raise its memory.high');
  expect(await warned('--throttling-factor', '0.9')).toContain('nothing will raise its memory.high');
});
