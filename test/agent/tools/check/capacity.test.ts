import { describe, expect, it } from 'vitest';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { nodeDiagnostics } from '#agent/tools/check/node-diagnostics.ts';
import { loadNode } from '#agent/tools/shared/load-node.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { BuiltNode, codesOf, GI, runningPod } from '#test/fakes/node/built-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

const memory = (amount: string) => ({ 'memory.available': amount });
const soft = (amount: string) => ({ evictionSoft: memory(amount), evictionSoftGracePeriod: memory('1m') });
const nodeWith = (kubelet: PlainRecord): Promise<BuiltNode> =>
  BuiltNode.of({
    pods: [runningPod('web', '1Gi')],
    kubelet: { mergeDefaultEvictionSettings: true, ...kubelet },
  });

describe('check, on a node of 16Gi', () => {
  it.each<[string, PlainRecord]>([
    [
      "evictionHard.memory.available: 500Gi is more than the node's capacity of 16Gi",
      { evictionHard: memory('500Gi') },
    ],
    ['evictionSoft.memory.available: 17Gi is more', soft('17Gi')],
    [
      'systemReserved.memory: 9Gi plus evictionHard.memory.available (8Gi) is more',
      { systemReserved: { memory: '9Gi' }, evictionHard: memory('50%') },
    ],
    ['evictionMinimumReclaim.memory.available: 32Gi plus', { evictionMinimumReclaim: memory('200%') }],
    [
      'is more than the 12Gi that the reservations leave for pods',
      { kubeReserved: { memory: '4Gi' }, evictionMinimumReclaim: memory('13Gi') },
    ],
  ])('rejects an impossible amount, which plan and rank only warn about: %s', async (message, kubelet) => {
    const node = await nodeWith(kubelet);
    const { status, stdout } = await node.run('check');
    expect(stdout).toContain(message);
    expect(status).toBe(1);
    for (const command of ['plan', 'rank'])
      expect(codesOf(await node.ask(command))).toContain('impossible-amount');
    expect(await node.replayed()).toMatchObject({ evict: null });
  });

  it('accepts amounts that add up to exactly the capacity, as a kubelet does', async () => {
    const node = await nodeWith({ kubeReserved: { memory: '15Gi' }, evictionHard: memory('1Gi') });
    expect((await node.run('check')).status).toBe(0);
  });

  it.each([
    ['10%', '1Gi', ['never triggers on this node, where it is 1Gi and the hard threshold is 1638Mi']],
    ['1Gi', '5%', ['never triggers on this node, where it is 819Mi and the hard threshold is 1Gi']],
    ['2Gi', '1Gi', ['never triggers, because the hard threshold is at least as high']],
    ['5%', '1Gi', null],
  ])(
    'with a hard threshold of %s and a soft one of %s, warns only if the soft one can never trigger',
    async (hard, value, said) => {
      const node = await nodeWith({ evictionHard: memory(hard), ...soft(value) });
      const { status, stdout } = await node.run('check');
      expect([status, stdout.match(/never triggers[^;]*/g)]).toEqual([0, said]);
    },
  );

  it('warns about an inode threshold that is written with a unit of bytes', async () => {
    const node = await nodeWith({ evictionHard: { 'nodefs.inodesFree': '100Mi' } });
    expect((await node.run('check')).stdout).toMatch(/warning: .*inodesFree: 100Mi is a count of 104857600/);
  });
});

describe('check FILE', () => {
  it('compares the file with the given Node, not with this machine', async () => {
    const node = await nodeWith({ evictionHard: memory('500Ti') });
    const file = node.scratch.path('kubelet.json');
    const status = { capacity: { memory: '4Gi' } };
    const object = node.json('node.json', {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: 'n1' },
      status,
    });
    expect((await run('check', file)).status).toBe(0);
    expect((await run('check', file, '--node', object)).stdout).toMatch(/error: .* capacity of 4Gi/);
  });

  it('only warns about an impossible amount if FILE may be meant for another node than this one', async () => {
    const { root } = await nodeWith({ evictionHard: memory('500Gi') });
    const node = await loadNode(
      onNodeParams({ root }),
      { pods: 'required', cgroups: 'required' },
      new RecordingIo(),
    );
    const host = { ...node, root: { ...node.root, kind: 'host' } } as const;
    const stated = node.amounts?.configured.kubelet;
    const one = [{ path: 'evictionHard.memory.available' }];
    expect(nodeDiagnostics(host, stated, {}, { hasKubelet: true })).toMatchObject({
      errors: one,
      warnings: [],
    });
    expect(nodeDiagnostics(host, stated, { kubelet: 'other.yaml' }, { hasKubelet: true })).toMatchObject({
      errors: [],
      warnings: one,
    });
  });
});

describe("an amount that exceeds the node's capacity", () => {
  it('is ignored when memory.high is computed', async () => {
    const node = await nodeWith({ memoryThrottlingFactor: 0.5, systemReserved: { memory: '512Gi' } });
    expect((await node.run('plan')).stdout).toContain('max -> 8.5Gi');
  });

  it('is detected against a capacity that only a summary reports', async () => {
    const node = await nodeWith({ evictionHard: { 'nodefs.available': '10Ti' } });
    const fs = { availableBytes: 50 * GI, capacityBytes: 100 * GI };
    const stats = [
      '--stats',
      `summary:${node.json('summary.json', { node: { nodeName: 'n1', fs }, pods: [] })}`,
    ];
    expect(codesOf(await node.ask('rank', ...stats))).toContain('impossible-amount');
    const records = await node.tick(...stats);
    expect(records).toContainEqual(expect.objectContaining({ kind: 'trouble', part: 'configuration' }));
    expect(JSON.stringify(records)).not.toContain('DiskPressure');
  });
});
