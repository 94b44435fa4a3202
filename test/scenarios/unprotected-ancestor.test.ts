import { describe, expect, it } from 'vitest';
import { ancestorWarnings } from '#agent/decide/memory-qos/ancestor-warnings.ts';
import { ancestorShortfalls } from '#cgroup/memory-qos/ancestors.ts';
import { container } from '../fakes/cluster/pods.ts';
import { type Answer, BuiltNode, GI, runningPod } from '../fakes/node/built-node.ts';

const FIXED = { cpu: 1, memory: '2Gi' };
const pods = [
  runningPod('db', '', { spec: { containers: [container('app', FIXED, FIXED)] } }),
  runningPod('web', '512Mi'),
];
const NESTED = { cgroupRoot: '/kubelet', memoryReservationPolicy: 'TieredReservation' };
const RESERVED = {
  enforceNodeAllocatable: ['pods', 'kube-reserved'],
  kubeReserved: { memory: '1Gi' },
  kubeReservedCgroup: '/system.slice/kubelet.service',
};

const told = ({ warnings }: Answer) =>
  warnings.filter(({ code }) => code === 'ancestor-unprotected').map(({ message }) => message);

describe('an ancestor without protection', () => {
  it.each([
    [
      'above kubepods',
      NESTED,
      'kubelet has memory.min 0 and needs 2.5Gi, and memory.low 0 and needs 512Mi',
      { 'kubelet/memory.min': 2.5 * GI, 'kubelet/memory.low': 'max' },
    ],
    [
      'above a reserved cgroup',
      RESERVED,
      'system.slice has memory.min 0 and needs 1Gi',
      { 'system.slice/memory.min': GI },
    ],
  ])(
    '%s is reported by plan, run, apply and doctor until its protection is high enough',
    async (_, kubelet, found, remedy) => {
      const node = await BuiltNode.of({ pods, kubelet });
      const everywhere = async () => [
        told(await node.ask('plan')).join(),
        told(await node.askCapture('plan')).join(),
        JSON.stringify(await node.tick()),
        told(await node.ask('apply')).join(),
        JSON.stringify(await node.ask('doctor')),
      ];
      for (const said of await everywhere()) expect(said).toContain(found);
      for (const [file, value] of Object.entries(remedy))
        node.edit(`sys/fs/cgroup/${file}`, () => `${value}\n`);
      for (const said of await everywhere()) expect(said).not.toContain('and needs');
    },
  );

  it('is named by doctor before anything is written', async () => {
    const node = await BuiltNode.of({ pods, kubelet: NESTED });
    expect(JSON.stringify(await node.ask('doctor'))).toContain(
      "kubelet has memory.min and memory.low 0, and needs the sum of the pods' requests, at most 16Gi",
    );
  });

  it("is told to cover the pods' possible usage if the protection of kubepods tracks usage", async () => {
    const node = await BuiltNode.of({ pods, kubelet: NESTED, usage: { 'db/app': '100Mi' } });
    expect(told(await node.ask('plan', '--protection', 'safe'))).toEqual([
      expect.stringContaining('needs 1843Mi'),
    ]);
  });

  it('is not reported if nodeqos protects nothing', async () => {
    const node = await BuiltNode.of({ pods, kubelet: { cgroupRoot: '/kubelet' } });
    expect(told(await node.ask('plan'))).toEqual([]);
    expect(JSON.stringify(await node.ask('doctor'))).not.toContain('and needs');
  });
});

describe('several protected cgroups below one ancestor', () => {
  const warningsOf = (claims: Record<string, bigint>, text?: string) =>
    ancestorWarnings(
      ancestorShortfalls(
        Object.entries(claims).map(([cgroup, bytes]) => ({ cgroup, file: 'memory.min', bytes })),
        { readFile: () => (text === undefined ? { kind: 'missing' } : { kind: 'read', text }) },
      ),
    ).map(({ message }) => message);

  it('add up, and the advice for systemd gives the sum', () => {
    expect(warningsOf({ 'a.slice/b': 300n, 'a.slice/c': 400n }, '500\n')).toEqual([
      'a.slice has memory.min 500 bytes and needs 700 bytes, so that protection of a.slice/b and a.slice/c holds only in part against node-wide reclaim; nodeqos does not write there: run systemctl set-property a.slice MemoryMin=700',
    ]);
  });

  it('count once if one contains the other, and a planned ancestor is checked by its planned value', () => {
    expect(warningsOf({ 'a/b': 400n, 'a/b/c': 300n }, '400\n')).toEqual([]);
    expect(warningsOf({ a: 200n, 'a/b': 300n }, 'max\n')).toEqual([
      expect.stringMatching(/^a has memory.min 200 bytes and needs 300 bytes.*raise its reservation/),
    ]);
  });

  it("give no warning if the ancestor's file cannot be read", () => {
    expect(warningsOf({ 'a/b': 400n })).toEqual([]);
  });
});
