// What advise proposes for a kubelet has to leave a configuration that starts.
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { SizingAdvice } from '#agent/model/sizing.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

async function nodeOf(kubelet: PlainRecord, usedGib = 3): Promise<BuiltNode> {
  const node = await BuiltNode.of({ pods: [runningPod('db', '8Gi')], usage: { 'db/app': '100Mi' }, kubelet });
  node.edit('sys/fs/cgroup/memory.stat', (text) => text.replace(/^anon .*/m, `anon ${usedGib * GI}`));
  return node;
}

async function reservationAdvice(root: string, ...args: string[]): Promise<SizingAdvice | undefined> {
  const { advice } = JSON.parse((await run('advise', '--root', root, '-o', 'json', ...args)).stdout) as {
    advice: SizingAdvice[];
  };
  return advice.find(({ code }) => code === 'reservation-too-low');
}

const staticMemory = (...amounts: string[]) => ({
  memoryManagerPolicy: 'Static',
  reservedMemory: amounts.map((memory, numaNode) => ({ numaNode, limits: { memory } })),
});

it.each<PlainRecord>([
  {},
  { cpuManagerPolicy: 'static', systemReserved: { cpu: '1', pid: '1500', 'ephemeral-storage': '1Gi' } },
  staticMemory('100Mi'),
  {
    ...staticMemory('300Mi', '312Mi'),
    kubeReserved: { memory: '256Mi' },
    systemReserved: { memory: '256Mi' },
  },
  { ...staticMemory('100Mi', '500M'), systemReserved: { cpu: '500m', memory: '500M' } },
])(
  'for the kubelet settings %j, advise suggests a higher reservation that check accepts, also from a capture',
  async (kubelet) => {
    const node = await nodeOf(kubelet);
    const paste = (await reservationAdvice(node.root))?.suggested?.paste ?? expect.unreachable();
    const file = node.json('followed.json', {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      ...kubelet,
      ...(parse(paste) as object),
    });
    expect(await run('check', '--root', node.root, '--kubelet-config', file), paste).toMatchObject({
      status: 0,
    });
    expect(await reservationAdvice(node.root, '--kubelet-config', file)).toBeUndefined();
    await node.run('capture', node.scratch.path('node.tar.gz'));
    expect((await reservationAdvice(node.scratch.path('node.tar.gz')))?.suggested?.paste).toBe(paste);
  },
);

it.each<[string, PlainRecord, number, boolean]>([
  ['Drain the node first', {}, 7, true],
  ['would leave nothing for pods', {}, 14, false],
  [
    'as a limit on those programs',
    { enforceNodeAllocatable: ['pods', 'system-reserved'], systemReservedCgroup: '/system.slice' },
    3,
    false,
  ],
])('advise warns when a higher reservation would do harm: %s', async (words, kubelet, usedGib, hasValue) => {
  const advice = await reservationAdvice((await nodeOf(kubelet, usedGib)).root);
  expect([advice?.sentence, advice?.suggested !== null]).toEqual([expect.stringContaining(words), hasValue]);
});
