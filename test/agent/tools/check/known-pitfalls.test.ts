import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';

/** What people reported about configurations that were read wrongly: `check` on the smallest input of each. */
const inputs = new CommandInputs();
afterAll(() => {
  inputs.remove();
});

interface Diagnostic {
  readonly path: string;
  readonly line?: number;
}

interface Effective {
  readonly evictionThresholds: readonly {
    readonly signal: string;
    readonly type: string;
    readonly value: { readonly quantity?: number; readonly percentage?: number };
    readonly gracePeriodMs: number;
    readonly minReclaim: unknown;
  }[];
  readonly [field: string]: unknown;
}

interface Report {
  readonly valid: boolean;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  readonly effective?: Effective;
}

async function check(fields: string, dropIn?: string, status?: number): Promise<Report> {
  const args = ['check', '--kubelet-config', inputs.kubelet(fields)];
  return report(
    dropIn === undefined ? args : [...args, '--kubelet-config-dir', dropInFolder(dropIn)],
    status,
  );
}

async function report(args: readonly string[], status?: number): Promise<Report> {
  return (await inputs.document(args, status)) as unknown as Report;
}

function dropInFolder(text: string): string {
  const folder = join(inputs.folder, 'drop-ins');
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    join(folder, '10-a.conf'),
    `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${text}\n`,
  );
  return folder;
}

/** Each threshold but the copies for all pods, as `signal type amount`. */
function thresholds(found: Report): readonly string[] {
  const all = found.effective?.evictionThresholds ?? [];
  return all
    .filter(({ signal }) => signal !== 'allocatableMemory.available')
    .map(({ signal, type, value }) => `${signal} ${type} ${value.quantity ?? `${value.percentage ?? '?'}x`}`);
}

const IMAGEFS = 'imagefs.available hard 0.15000000596046448x';
const IMAGEFS_INODES = 'imagefs.inodesFree hard 0.05000000074505806x';
const NODEFS = 'nodefs.available hard 0.10000000149011612x';
const NODEFS_INODES = 'nodefs.inodesFree hard 0.05000000074505806x';
const DISK = [NODEFS, NODEFS_INODES];
const IMAGES = [IMAGEFS, IMAGEFS_INODES];

describe('setting one hard threshold turns off the default ones', () => {
  it.each<[string, string, readonly string[]]>([
    [
      'one threshold replaces all defaults',
      'evictionHard: {memory.available: 500Mi}',
      ['memory.available hard 524288000'],
    ],
    ['an empty map leaves no thresholds', 'evictionHard: {}', []],
    [
      'null keeps the defaults',
      'evictionHard: null',
      [...IMAGES, 'memory.available hard 104857600', ...DISK],
    ],
    ['an absent map keeps the defaults', '', [...IMAGES, 'memory.available hard 104857600', ...DISK]],
    [
      'mergeDefaultEvictionSettings adds the missing defaults',
      'evictionHard: {memory.available: 500Mi}\nmergeDefaultEvictionSettings: true',
      [...IMAGES, 'memory.available hard 524288000', ...DISK],
    ],
  ])('%s', async (_name, fields, expected) => {
    expect(thresholds(await check(fields))).toEqual(expected);
  });

  it('check warns about it', async () => {
    const { warnings } = await check('evictionHard: {memory.available: 500Mi}');
    expect(warnings.map(({ path }) => path)).toEqual(['evictionHard']);
  });
});

describe('a kubelet drop-in', () => {
  it.each<[string, string, string, readonly string[]]>([
    [
      'merges into the default thresholds that the main file implies',
      '',
      'evictionHard: {memory.available: 500Mi}',
      [...IMAGES, 'memory.available hard 524288000', ...DISK],
    ],
    ['removes all thresholds with evictionHard: null', '', 'evictionHard: null', []],
    [
      'removes one threshold with a null value',
      '',
      'evictionHard: {memory.available: null}',
      [...IMAGES, ...DISK],
    ],
    [
      'cannot bring back the defaults with mergeDefaultEvictionSettings',
      'evictionHard: {memory.available: 1Gi}',
      'mergeDefaultEvictionSettings: true',
      ['memory.available hard 1073741824'],
    ],
  ])('%s', async (_name, main, dropIn, expected) => {
    expect(thresholds(await check(main, dropIn))).toEqual(expected);
  });

  it('replaces a list instead of merging it', async () => {
    const merged = await check('enforceNodeAllocatable: [pods]', 'enforceNodeAllocatable: [none]');
    expect(merged.effective?.['enforceNodeAllocatable']).toEqual(['none']);
  });

  it('gets no default thresholds without a main file', async () => {
    const alone = await report([
      'check',
      '--kubelet-config-dir',
      dropInFolder('evictionPressureTransitionPeriod: 1m'),
    ]);
    expect([thresholds(alone), alone.effective?.['evictionPressureTransitionPeriodMs']]).toEqual([
      [],
      60_000,
    ]);
  });
});

describe('memoryThrottlingFactor', () => {
  it.each<[string, string, unknown]>([
    ['means no throttling if it is absent', '', null],
    ['means no throttling if it is null', 'memoryThrottlingFactor: null', null],
    ['may be 1', 'memoryThrottlingFactor: 1', 1],
    ['may be 0.01', 'memoryThrottlingFactor: 0.01', 0.01],
  ])('%s', async (_name, fields, expected) => {
    expect((await check(fields)).effective?.['memoryThrottlingFactor']).toBe(expected);
  });

  it.each<[string, string, string]>([
    ['a factor of 0', 'memoryThrottlingFactor: 0', 'memoryThrottlingFactor'],
    ['a factor above 1', 'memoryThrottlingFactor: 1.01', 'memoryThrottlingFactor'],
    [
      'a reservation policy with the MemoryQoS gate off',
      'featureGates: {MemoryQoS: false}\nmemoryReservationPolicy: TieredReservation',
      'memoryReservationPolicy',
    ],
    [
      'a factor other than 0.9 with the gate off',
      'featureGates: {MemoryQoS: false}\nmemoryThrottlingFactor: 0.8',
      'memoryThrottlingFactor',
    ],
  ])('check rejects %s', async (_name, fields, path) => {
    expect((await check(fields, undefined, 1)).errors.map((error) => error.path)).toEqual([path]);
  });

  it('may be the former default of 0.9 with the gate off', async () => {
    const { effective } = await check('featureGates: {MemoryQoS: false}\nmemoryThrottlingFactor: 0.9');
    expect([effective?.['memoryThrottlingFactor'], effective?.['memoryQosGate']]).toEqual([0.9, false]);
  });
});

describe('check rejects, before the kubelet starts,', () => {
  it.each<[string, string, string]>([
    ['a number where a string belongs', 'kubeReserved: {memory: 1000}', 'kubeReserved.memory'],
    ['a number with an exponent', 'systemReserved: {memory: 1e9}', 'systemReserved.memory'],
    ['nil, which is a string in YAML', 'evictionSoft: nil', 'evictionSoft'],
    [
      'a soft threshold without grace',
      'evictionSoft: {memory.available: 1Gi}',
      'evictionSoft.memory.available',
    ],
    ['a grace in days', soft('1d'), 'evictionSoftGracePeriod.memory.available'],
    ['a grace without a unit', soft('30'), 'evictionSoftGracePeriod.memory.available'],
    ['a grace with a blank', soft('1m 30s'), 'evictionSoftGracePeriod.memory.available'],
    ['a negative grace', soft('-30s'), 'evictionSoftGracePeriod.memory.available'],
    ['a threshold of 0', hard('"0"'), 'evictionHard.memory.available'],
    ['a negative threshold', hard('"-1Mi"'), 'evictionHard.memory.available'],
    ['101%', hard('101%'), 'evictionHard.memory.available'],
    ['-1%', hard('"-1%"'), 'evictionHard.memory.available'],
    ['an empty text', hard('""'), 'evictionHard.memory.available'],
    ['a blank before a percent', hard('" 5%"'), 'evictionHard.memory.available'],
    ['a blank inside a percent', hard('"5 %"'), 'evictionHard.memory.available'],
    ['two percent signs, which only the kubelet reads', hard('5%%'), 'evictionHard.memory.available'],
    ['a signed percent', hard('"+5%"'), 'evictionHard.memory.available'],
    ['a percent with an exponent', hard('1e1%'), 'evictionHard.memory.available'],
    ['minimum reclaim of 0%', reclaim('0%'), 'evictionMinimumReclaim.memory.available'],
    ['a negative minimum reclaim', reclaim('"-1Mi"'), 'evictionMinimumReclaim.memory.available'],
    ['reserved huge pages', 'kubeReserved: {hugepages-2Mi: 1Gi}', 'kubeReserved.hugepages-2Mi'],
    ['a negative reservation', 'kubeReserved: {memory: "-1Gi"}', 'kubeReserved.memory'],
    ['a percent of the machine reserved', 'systemReserved: {memory: 5%}', 'systemReserved.memory'],
  ])('%s', async (_name, fields, path) => {
    const { valid, errors } = await check(fields, undefined, 1);
    expect([valid, errors.map((error) => error.path)]).toEqual([false, [path]]);
    expect(errors[0]?.line).toBe(3);
  });

  it('a duplicate key in a drop-in', async () => {
    const main = inputs.kubelet('');
    const folder = dropInFolder('cgroupRoot: /a\ncgroupRoot: /b');
    const { errors } = await report(['check', '--kubelet-config', main, '--kubelet-config-dir', folder], 1);
    expect(errors.map(({ path, line }) => [path, line])).toEqual([['cgroupRoot', 4]]);
  });
});

describe('check accepts what the kubelet accepts', () => {
  it.each<[string, string, readonly string[]]>([
    ['0% and 100% disable a threshold', 'evictionHard: {memory.available: 0%, nodefs.available: 100%}', []],
    ['0.0% is a threshold that is never met', hard('0.0%'), ['memory.available hard 0x']],
    ['100.0% is a threshold that is always met', hard('100.0%'), ['memory.available hard 1x']],
    ['a fraction of a percent', hard('.5%'), ['memory.available hard 0.004999999888241291x']],
    [
      'a soft threshold of 0%, needing no grace',
      'evictionHard: {}\nevictionSoft: {memory.available: 0%}',
      [],
    ],
    ['a grace period of 0s makes a soft threshold hard', soft('0s'), ['memory.available hard 1073741824']],
    ['null for no soft thresholds', 'evictionHard: {}\nevictionSoft: ~', []],
    ['a grace without a threshold', 'evictionHard: {}\nevictionSoftGracePeriod: {nodefs.available: 1m}', []],
  ])('%s', async (_name, fields, expected) => {
    expect(thresholds(await check(fields))).toEqual(expected);
  });

  it('a minimum reclaim of 0 or above 100%, applied to each threshold of its signal', async () => {
    const found = await check(
      `${soft('1m')}\nevictionMinimumReclaim: {memory.available: "0", nodefs.available: 200%}`,
    );
    const memory = found.effective?.evictionThresholds.filter(({ signal }) => signal === 'memory.available');
    expect(memory?.map(({ type, minReclaim }) => [type, minReclaim])).toEqual([['soft', { quantity: 0 }]]);
    const copied = (await check('evictionMinimumReclaim: {memory.available: 5%}')).effective
      ?.evictionThresholds;
    expect(
      copied
        ?.filter(({ minReclaim }) => minReclaim !== null)
        .map(({ signal, minReclaim }) => [signal, minReclaim]),
    ).toEqual([
      ['allocatableMemory.available', { percentage: 0.05000000074505806 }],
      ['memory.available', { percentage: 0.05000000074505806 }],
    ]);
  });

  it('a negative evictionMaxPodGracePeriod, shown unchanged with a warning', async () => {
    const found = await check('evictionMaxPodGracePeriod: -1');
    expect(found.effective?.['evictionMaxPodGracePeriodSeconds']).toBe(-1);
    expect(found.warnings.map(({ path }) => path)).toEqual(['evictionMaxPodGracePeriod']);
  });

  it('unknown, misplaced and duplicate fields of the main file, with a warning each', async () => {
    const found = await check(
      'metadata: {name: a}\nEvictionHard: {memory.available: 1Gi}\ncgroupRoot: /a\ncgroupRoot: /b\nfeatureGates: {NoSuchGate: true}',
    );
    expect(found.effective?.['cgroupRoot']).toBe('/b');
    expect(thresholds(found)).toHaveLength(5);
    expect(new Set(found.warnings.map(({ path }) => path))).toEqual(
      new Set(['metadata', 'EvictionHard', 'cgroupRoot', 'featureGates.NoSuchGate']),
    );
  });

  it('an unknown feature gate, without losing MemoryQoS: false beside it', async () => {
    const { effective } = await check('featureGates: {DynamicKubeletConfig: true, MemoryQoS: false}');
    expect(effective?.['memoryQosGate']).toBe(false);
  });

  it('several YAML documents, of which only the first is read', async () => {
    const path = inputs.write(
      'two.yaml',
      '---\napiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ncgroupRoot: /first\n---\ncgroupRoot: /second\n',
    );
    expect((await report(['check', '--kubelet-config', path])).effective?.['cgroupRoot']).toBe('/first');
  });

  it('reserved amounts, each in its canonical form', async () => {
    const { effective } = await check(
      'kubeReserved: {memory: 1.5Gi, cpu: "0.07", pid: "1000", ephemeral-storage: 1e3}\nsystemReserved: {memory: 1.1Gi}'.replace(
        '1e3',
        '"1e3"',
      ),
    );
    expect([effective?.['kubeReserved'], effective?.['systemReserved']]).toEqual([
      { cpu: '70m', 'ephemeral-storage': '1e3', memory: '1536Mi', pid: '1k' },
      { memory: '1181116006400m' },
    ]);
  });
});

function hard(value: string): string {
  return `evictionHard: {memory.available: ${value}}`;
}

function soft(grace: string): string {
  return `evictionSoftGracePeriod: {memory.available: ${grace}}\nevictionSoft: {memory.available: 1Gi}\nevictionHard: {}`;
}

function reclaim(value: string): string {
  return `evictionMinimumReclaim: {memory.available: ${value}}`;
}
