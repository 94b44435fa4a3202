import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { PodFacts } from '#agent/tools/inspect/explain/rules/explain.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

let node: NodeFolder;

beforeAll(() => {
  node = nodeUnderPressure();
});

afterAll(() => {
  node.remove();
});

interface Explanation extends PodFacts {
  readonly apiVersion: string;
  readonly kind: string;
  readonly sentences: readonly string[];
  readonly warnings: readonly { readonly code: string; readonly pod: string | null }[];
}

async function explain(...args: string[]) {
  const io = new RecordingIo();
  const status = await runProgram(['explain', '--pods', node.path('pods.json'), ...args], io);
  return { status, io, explanation: () => JSON.parse(io.stdout) as Explanation };
}

const TIERED = ['--reservation-policy', 'TieredReservation'];

describe('explain', () => {
  it("gives a pod's class, cgroups, rankings and sentences as JSON", async () => {
    const { status, explanation } = await explain('shop/api', '--root', node.root, '-o', 'json', ...TIERED);
    expect(status).toBe(0);
    const { apiVersion, kind, pod, cgroups, rankings, taints, sentences } = explanation();
    expect([apiVersion, kind, pod.name, pod.qosClass, taints]).toEqual([
      'nodeqos.dev/v1alpha1',
      'PodExplanation',
      'api',
      'Burstable',
      null,
    ]);
    expect(new Set(cgroups.map((entry) => `${entry.namespace}/${entry.pod}`))).toEqual(new Set(['shop/api']));
    expect(cgroups.find((entry) => entry.level === 'pod' && entry.file === 'memory.low')).toMatchObject({
      cgroup: 'kubepods/burstable/poduid-api',
      current: '0',
      desired: '104857600',
      action: 'write',
      effective: { min: expect.any(Number) as number, low: 104857600 },
    });
    expect(Object.keys(rankings)).toEqual([
      'memory.available',
      'allocatableMemory.available',
      'pid.available',
      'nodefs.available',
      'nodefs.inodesFree',
      'imagefs.available',
      'imagefs.inodesFree',
    ]);
    expect(rankings['memory.available']).toMatchObject({ rank: 3, name: 'api', evictable: true });
    expect(sentences).toContain(
      'When memory runs low, it is second in line: it uses 500Mi, 400Mi over its request of 100Mi; priority 0.',
    );
  });
  it('leaves out warnings about other pods', async () => {
    const { explanation } = await explain('shop/api', '--root', node.root, '-o', 'json');
    expect(explanation().pod.name).toBe('api');
    expect(explanation().warnings).not.toContainEqual(expect.objectContaining({ pod: 'shop/new' }));
    expect(
      (await explain('shop/new', '--root', node.root, '-o', 'json')).explanation().warnings,
    ).toContainEqual(expect.objectContaining({ code: 'pod-not-found', pod: 'shop/new' }));
  });
  it("omits warnings about the node's settings, which plan shows", async () => {
    const { explanation } = await explain('shop/api', '--root', node.root, '-o', 'json', ...TIERED);
    expect(explanation().warnings.map(({ code }) => code)).toEqual([
      'container-without-id',
      'memory-recursiveprot-unknown',
    ]);
  });
  it('includes the effect of the taints of a Node given with --node', async () => {
    const args = ['--root', node.root, '--node', node.path('node.json'), '-o', 'json'];
    expect((await explain('shop/cache', ...args)).explanation().taints).toEqual({
      namespace: 'shop',
      name: 'cache',
      schedulable: true,
      firstUntolerated: null,
      preferNoScheduleCount: 0,
      noExecute: 'stay',
      evictAfterSeconds: null,
      decidedBy: null,
    });
    expect((await explain('shop/api', ...args)).explanation().taints).toMatchObject({
      schedulable: false,
      firstUntolerated: { key: 'b', value: '', effect: 'NoSchedule' },
    });
  });
  it('warns about tolerations that the API would reject, only for the explained pod', async () => {
    const pod = (name: string) => ({
      kind: 'Pod',
      metadata: { namespace: 'shop', name, uid: `uid-${name}` },
      spec: { containers: [{ name: 'c' }], tolerations: [{ operator: 'Exists', tolerationSeconds: 5 }] },
    });
    const file = node.path('tolerant.json');
    writeFileSync(file, JSON.stringify({ kind: 'List', items: [pod('api'), pod('cache')] }));
    const io = new RecordingIo();
    await runProgram(['explain', 'shop/api', '--pods', file, '--root', node.root, '-o', 'json'], io);
    const { warnings } = JSON.parse(io.stdout) as Explanation;
    expect(warnings.filter(({ code }) => code.startsWith('toleration'))).toEqual([
      expect.objectContaining({ code: 'toleration-seconds-without-effect', pod: 'shop/api' }),
    ]);
  });
  it('works offline', async () => {
    const { explanation } = await explain('shop/api', '--offline', '--memory-capacity', '2Gi', '-o', 'json');
    const { cgroups, rankings } = explanation();
    expect(cgroups.length).toBeGreaterThan(0);
    expect(cgroups.every((entry) => !('effective' in entry))).toBe(true);
    expect(rankings['memory.available']?.usage).toBeNull();
  });
  it("prints text that fits the terminal's width", async () => {
    const { io } = await explain('shop/api', '--root', node.root, ...TIERED);
    const lines = io.stdout.split('\n');
    expect(lines.slice(0, 6)).toEqual([
      'What happened',
      '  No OOM kill, restart, throttling or eviction is on record.',
      '',
      'Class and resources',
      '  shop/api is Burstable: it has requests or limits, but not every limit is set and equal to its',
      '    request.',
    ]);
    expect(lines.filter((line) => line.length > 100)).toEqual([]);
  });
  it.each(['cache', 'cac'])('resolves %s without a namespace to the only matching pod', async (name) => {
    const { status, io } = await explain(name, '--root', node.root);
    expect(status).toBe(0);
    expect(io.stdout).toContain('shop/cache is ');
    expect(io.warnings.join()).toContain('explaining the only match, shop/cache');
    expect((await explain(name, '-n', 'default', '--root', node.root)).status).toBe(65);
  });
  it.each<[string, string]>([
    ['shop/apo', 'did you mean shop/api?'],
    ['cahe', 'did you mean shop/cache?'],
    ['default/cache', 'did you mean shop/cache?'],
    ['shop/zzzzzzzzzz', 'there are 4 pods here, and none has a similar name'],
  ])('exits 65 with a hint for the unknown pod %s', async (name, hint) => {
    const { status, io } = await explain(name, '--root', node.root);
    const wanted = name.includes('/') ? name : `default/${name}`;
    expect(status).toBe(65);
    expect(io.stderr).toBe(`nodeqos: no pod ${wanted} is on this node or on record; ${hint}\n`);
    expect(io.stdout).toBe('');
  });
});

describe('a capture of a node', () => {
  it('gives the same ranking, status and explanation as the node', async () => {
    const archive = node.path('node.tar.gz');
    const io = new RecordingIo();
    expect(
      await runProgram(['capture', archive, '--root', node.root, '--pods', node.path('pods.json')], io),
    ).toBe(0);
    const answer = async (
      command: readonly string[],
      root: readonly string[],
    ): Promise<readonly unknown[]> => {
      const said = new RecordingIo();
      const status = await runProgram([...command, ...root, '-o', 'json'], said);
      return [status, said.stdout, said.stderr, said.warnings];
    };
    const live = ['--root', node.root, '--pods', node.path('pods.json')];
    for (const command of [
      ['rank'],
      ['rank', '--signal', 'pid.available'],
      ['status'],
      ['explain', 'shop/api'],
    ]) {
      const captured = await answer(command, ['--root', archive]);
      expect(captured[0]).toBe(0);
      expect(captured).toEqual(await answer(command, live));
    }
  });
});
