import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';
import { run } from '#test/fakes/program/run-command.ts';

const MI = 2 ** 20;
const TIERED = ['--reservation-policy', 'TieredReservation'];
const GATE_ON = 'featureGates: {MemoryQoS: true}';

const inputs = new CommandInputs();
afterAll(() => {
  inputs.remove();
});

function pod(name: string, containers: Readonly<Record<string, object>>, resources?: object): object {
  const listed = Object.entries(containers).map(([key, own]) => ({ name: key, resources: own }));
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, uid: name },
    spec: { nodeName: 'n', resources, containers: listed },
  };
}

const BURSTING = { requests: { memory: '100Mi' }, limits: { memory: '200Mi' } };
const PODS = inputs.write('pods.json', {
  apiVersion: 'v1',
  kind: 'List',
  items: [
    pod('guaranteed', { a: { limits: { memory: '50Mi', cpu: '1' } } }),
    pod('burstable', { a: BURSTING }),
    pod('besteffort', { a: {} }),
    pod('shared', { a: {}, b: { requests: { memory: '20Mi' } } }, BURSTING),
  ],
});
const OFFLINE = ['--offline', '--memory-capacity', '1000Mi', '--pods', PODS];

async function plan(kubelet: string, ...args: readonly string[]): Promise<MemoryQosPlan> {
  const all = ['plan', ...OFFLINE, '--kubelet-config', inputs.kubelet(kubelet), ...args];
  return (await inputs.document(all)) as unknown as MemoryQosPlan;
}

/** Every value but 0 and max, in MiB. */
function valuesMib({ entries }: MemoryQosPlan): Readonly<Record<string, number>> {
  return Object.fromEntries(
    entries
      .filter(({ desired }) => desired !== '0' && desired !== 'max')
      .map(({ level, pod: name, container, file, desired }) => [
        `${name ?? level}${container === null ? '' : `/${container}`} ${file.replace('memory.', '')}`,
        Number(desired) / MI,
      ]),
  );
}

const codes = ({ warnings }: MemoryQosPlan): readonly string[] => warnings.map(({ code }) => code);
const burstableBy = (file: string): object => ({
  [`qos ${file}`]: 200,
  [`burstable ${file}`]: 100,
  [`burstable/a ${file}`]: 100,
  [`shared ${file}`]: 100,
  [`shared/b ${file}`]: 20,
});
const HARD = { 'node min': 250, 'guaranteed min': 50, 'guaranteed/a min': 50 };
const OLD_HIGH = { 'burstable/a high': 190, 'shared/b high': 902 };
const UNTIERED = { ...HARD, ...burstableBy('min'), ...OLD_HIGH };

describe('--kubelet-version', () => {
  it.each([
    ['1.33', [], UNTIERED],
    ['1.34', [], UNTIERED],
    ['1.35', TIERED, UNTIERED],
    ['1.35', ['--reservation-policy', 'None'], OLD_HIGH],
    ['1.36', [], OLD_HIGH],
    ['1.36', TIERED, { ...HARD, ...burstableBy('low'), ...OLD_HIGH }],
    ['1.36', ['--throttling-factor', '0.5'], { 'burstable/a high': 150, 'shared/b high': 510 }],
    ['1.37', [], {}],
    ['1.37', TIERED, { ...HARD, ...burstableBy('low'), 'node low': 200 }],
    [
      '1.37',
      ['--throttling-factor', '0.9'],
      { 'burstable/a high': 190, 'besteffort/a high': 900, 'shared high': 190 },
    ],
  ])('%s with %j plans the values of that release', async (version, args, expected) => {
    expect(valuesMib(await plan('', '--kubelet-version', version, ...args))).toEqual(expected);
  });

  it('includes Burstable pods in the memory.min of kubepods under safe protection, if they have one', async () => {
    const values = valuesMib(await plan('', '--kubelet-version', '1.34', '--protection', 'safe'));
    expect(values).toMatchObject({ 'node min': 245, 'qos min': 200, 'guaranteed/a min': 45 });
  });

  it('names the release in the plan', async () => {
    expect((await plan('', '--kubelet-version', '1.34')).policy).toMatchObject({ kubeletVersion: '1.34' });
    const { stdout } = await inputs.run(['plan', ...OFFLINE, '--kubelet-version', '1.34']);
    expect(stdout).toContain('rules of kubelet 1.34, which protects every request');
  });

  it.each([
    ['1.35', '', [], []],
    ['1.35', GATE_ON, [], ['memory-qos-gate']],
    ['1.35', '', TIERED, ['older-kubelet-rules']],
    ['1.36', '', TIERED, ['older-kubelet-rules']],
    ['1.37', '', TIERED, []],
    ['1.37', GATE_ON, [], []],
    ['1.37', 'memoryReservationPolicy: TieredReservation', [], ['memory-qos-gate']],
  ])(
    '%s with the kubelet configuration "%s" and the options %j gives the warnings %j',
    async (version, kubelet, args, expected) => {
      const found = codes(await plan(kubelet, '--kubelet-version', version, ...args));
      expect(found.filter((code) => code !== 'min-equals-limit')).toEqual(expected);
    },
  );
});

describe("the version in the Node's status", () => {
  const status = { nodeInfo: { kubeletVersion: 'v1.34.3' } };
  const node = inputs.write('node.json', { apiVersion: 'v1', kind: 'Node', metadata: { name: 'n' }, status });

  it("selects that release's rules if the kubelet's MemoryQoS gate is on", async () => {
    expect(valuesMib(await plan(GATE_ON, '--node', node))).toEqual(UNTIERED);
  });

  it('enables nothing, and keeps Burstable pods on memory.low, if the MemoryQoS gate is off', async () => {
    expect(valuesMib(await plan('', '--node', node))).toEqual({});
    expect(valuesMib(await plan('', '--node', node, ...TIERED))).toMatchObject(burstableBy('low'));
  });
});

describe.each(['None', 'TieredReservation'])(
  'protection left in the QoS cgroups, with policy %s',
  (policy) => {
    it.each([['apply'], ['run', '--once', '--enforce', '--listen', 'none']])(
      'is cleared by %s and restored by reset',
      async (...command) => {
        const root = join(inputs.folder, `${policy}-${command.length}`);
        await inputs.run(['fake-tree', '--pods', PODS, '--dir', root, '--driver', 'cgroupfs']);
        const files = ['burstable/memory.min', 'besteffort/memory.min', 'besteffort/memory.low'].map((file) =>
          join(root, 'sys/fs/cgroup/kubepods', file),
        );
        const contents = (): readonly string[] => files.map((file) => readFileSync(file, 'utf8').trim());
        const config = inputs.write(
          'nodeqos.yaml',
          `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmemoryQos: {reservationPolicy: ${policy}, onStop: keep}`,
        );
        const node = ['--root', root, '--pods', PODS, '--config', config];
        for (const file of files) writeFileSync(file, '8192\n');

        expect(await inputs.run([...command, ...node])).toMatchObject({ ended: 0 });
        expect(contents()).toEqual(['0', '0', '0']);
        const { entries } = (await inputs.document(['plan', '--check', ...node])) as unknown as MemoryQosPlan;
        expect(entries.filter(({ level }) => level === 'qos')).toHaveLength(1);

        await inputs.document(['reset', '--root', root]);
        expect(contents()).toEqual(['8192', '8192', '8192']);
      },
    );
  },
);

it("marks a container's limit that comes from the pod-level limit", async () => {
  const { pod: entry, sentences } = await inputs.document(['explain', 'default/shared', ...OFFLINE]);
  const inherited = { memoryLimitBytes: null, memoryLimitFromPodBytes: 200 * MI };
  expect(entry).toMatchObject({ containers: [inherited, inherited] });
  expect(sentences).toContain(
    'The pod-level limit of 200Mi applies to a and b, since no container limit is set.',
  );
  const { stdout } = await inputs.run(['qos', ...OFFLINE]);
  expect(stdout.split('\n').filter((line) => line.includes('Mi*'))).toEqual([
    expect.stringContaining('default/shared'),
  ]);
});

describe('Kubernetes 1.38', () => {
  const V38 = ['--kubelet-version', '1.38'];
  const PROTECT = ['--profile', 'protect'];
  const policy = (name: string): string =>
    `featureGates: {NodeMemoryReservationPolicy: true}\nmemoryReservationPolicy: ${name}`;
  const protection = (planned: MemoryQosPlan): object =>
    Object.fromEntries(Object.entries(valuesMib(planned)).filter(([key]) => !key.endsWith('high')));
  const SOFT = { 'node low': 250, 'guaranteed low': 50, 'guaranteed/a low': 50, ...burstableBy('low') };

  it('plans TieredReservation and throttling as 1.37 does', async () => {
    for (const kubelet of ['', 'memoryReservationPolicy: TieredReservation\nmemoryThrottlingFactor: 0.8'])
      expect((await plan(kubelet, ...V38)).entries).toEqual((await plan(kubelet)).entries);
  });

  it.each([
    ['Soft', V38, SOFT],
    ['Soft', [], SOFT],
    ['Soft', [...V38, ...PROTECT], SOFT],
    ['Hard', V38, { ...HARD, ...burstableBy('min') }],
    ['Soft', [...V38, ...TIERED], { ...HARD, 'node low': 200, ...burstableBy('low') }],
  ])('plans the protection of the policy %s with the options %j', async (name, args, expected) => {
    expect(protection(await plan(policy(name), ...args))).toEqual(expected);
  });

  it.each(['1.34', '1.36', '1.37'])('gives the values of Soft under the rules of %s too', async (version) => {
    const args = ['--kubelet-version', version, '--reservation-policy', 'Soft'];
    expect(protection(await plan('featureGates: {MemoryQoS: true}', ...args))).toEqual(SOFT);
  });

  it.each([
    [policy('Soft'), [], undefined],
    [policy('Soft'), ['--protection', 'safe'], undefined],
    [policy('Soft'), TIERED, /replace memoryReservationPolicy/],
    [policy('Hard'), [], /replace memoryReservationPolicy/],
    [
      `${policy('Soft')}\nmemoryThrottlingFactor: 0.7`,
      [],
      /, move memoryThrottlingFactor to [^,]*, and restart the kubelet$/,
    ],
  ])('warns of a second writer only if it competes: %j with %j', async (kubelet, args, remedy) => {
    const { warnings } = await plan(kubelet, ...V38, ...args);
    const message = warnings.find(({ code }) => code === 'memory-qos-gate')?.message;
    expect(message).toEqual(remedy && expect.stringMatching(remedy));
  });

  it('keeps Hard under the protect profile, and leaves headroom for page cache', async () => {
    const values = valuesMib(await plan(policy('Hard'), ...V38, ...PROTECT));
    // The containers under a pod-level limit share their pod's value.
    expect(values).not.toHaveProperty('shared/b min');
    expect({ ...values, 'shared/b min': 20 }).toMatchObject(burstableBy('min'));
    expect(values['guaranteed/a min']).toBeLessThan(50);
  });

  it.each([[['--throttling-factor', '0.9']], [[...PROTECT, '--throttling-factor', '0.9']]])(
    'writes no protection under an unknown reservation policy, but still throttles: %j',
    async (args) => {
      const planned = await plan(policy('New'), ...args);
      expect(new Set(planned.entries.map(({ file }) => file))).toEqual(new Set(['memory.high']));
      expect(valuesMib(planned)).toMatchObject({ 'burstable/a high': 190 });
      expect(codes(planned)).toContain('protection-left-to-kubelet');
    },
  );
});

it('an unknown eviction signal is accepted with pods.source: api, since the kubelet may be newer, and rejected otherwise', async () => {
  const kubelet = inputs.kubelet('evictionHard: {swap.available: 1Gi}');
  const statusWith = async (source: string): Promise<number> => {
    const own = inputs.write('source.json', {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      pods: { source },
    });
    return (await run('plan', ...OFFLINE, '--kubelet-config', kubelet, '--config', own)).status;
  };
  expect([await statusWith('api'), await statusWith('auto')]).toEqual([0, 65]);
});
