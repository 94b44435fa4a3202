import { describe, expect, it } from 'vitest';
import { type KubeletReading, readKubeletConfiguration } from '#config/kubelet/read.ts';
import { formatQuantity } from '#config/numbers/quantity.ts';
import { lines } from '../text/documents.ts';

const HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';

function read(main: string | undefined, ...dropIns: readonly string[]): KubeletReading {
  return readKubeletConfiguration(
    main === undefined ? undefined : { file: 'main', text: `${HEAD}${main}` },
    dropIns.map((text, index) => ({ file: `${index}.conf`, text: `${HEAD}${text}` })),
  );
}

function thresholds(reading: KubeletReading): readonly string[] | undefined {
  return reading.settings?.evictionThresholds.map(({ id, derived }) => (derived ? `${id} (copy)` : id));
}

const DEFAULTS = [
  'allocatableMemory.available hard 100Mi (copy)',
  'imagefs.available hard 15%',
  'imagefs.inodesFree hard 5%',
  'memory.available hard 100Mi',
  'nodefs.available hard 10%',
  'nodefs.inodesFree hard 5%',
];

describe("the kubelet's defaults", () => {
  it.each([
    ['no file at all', read(undefined)],
    ['a file without settings', read('')],
    ['evictionHard null', read('evictionHard: ~')],
  ])('are complete with %s', (_name, reading) => {
    expect(lines([...reading.errors, ...reading.warnings])).toEqual([]);
    expect(thresholds(reading)).toEqual(DEFAULTS);
    expect({ ...reading.settings, evictionThresholds: undefined }).toEqual({
      evictionThresholds: undefined,
      evictionPressureTransitionPeriodMs: 300_000,
      evictionMaxPodGracePeriodSeconds: 0,
      memoryThrottlingFactor: null,
      memoryReservationPolicy: 'None',
      memoryQosGate: true,
      isMemoryQosExplicitlyOff: false,
      cgroupDriver: 'cgroupfs',
      isCgroupDriverExplicit: false,
      cgroupRoot: '/',
      kubeReserved: new Map(),
      systemReserved: new Map(),
      enforceNodeAllocatable: ['pods'],
      staticPodPath: null,
    });
  });

  it('are overridden by every explicit setting', () => {
    const { settings, errors } = read(
      [
        'evictionHard: {memory.available: 1Gi}',
        'evictionPressureTransitionPeriod: 30s',
        'evictionMaxPodGracePeriod: -5',
        'memoryThrottlingFactor: 0.8',
        'memoryReservationPolicy: TieredReservation',
        'featureGates: {MemoryQoS: true}',
        'cgroupDriver: systemd',
        'cgroupRoot: /a/b',
        'kubeReserved: {memory: 1.5Gi, cpu: "0.07"}',
        'systemReserved: {memory: 512Mi}',
        'kubeReservedCgroup: /kube',
        'systemReservedCgroup: /system',
        'enforceNodeAllocatable: [kube-reserved]',
        'staticPodPath: /etc/static',
        'containerRuntimeEndpoint: unix:///run/crio/crio.sock',
        'readOnlyPort: 10255',
        'shutdownGracePeriodByPodPriority: [{priority: 1000, shutdownGracePeriodSeconds: 60}, {shutdownGracePeriodSeconds: 5}, {priority: -1}]',
      ].join('\n'),
    );
    expect(errors).toEqual([]);
    expect({ ...settings, kubeReserved: undefined, systemReserved: undefined }).toEqual({
      evictionThresholds: [
        {
          id: 'memory.available hard 1Gi',
          signal: 'memory.available',
          type: 'hard',
          value: { quantity: 1073741824n },
          gracePeriodMs: 0,
          minReclaim: null,
          derived: false,
        },
      ],
      evictionPressureTransitionPeriodMs: 30_000,
      evictionMaxPodGracePeriodSeconds: -5,
      memoryThrottlingFactor: 0.8,
      memoryReservationPolicy: 'TieredReservation',
      memoryQosGate: true,
      isMemoryQosExplicitlyOff: false,
      isMemoryQosExplicitlyOn: true,
      cgroupDriver: 'systemd',
      isCgroupDriverExplicit: true,
      cgroupRoot: '/a/b',
      kubeReserved: undefined,
      systemReserved: undefined,
      kubeReservedCgroup: '/kube',
      systemReservedCgroup: '/system',
      enforceNodeAllocatable: ['kube-reserved'],
      staticPodPath: '/etc/static',
      containerRuntimeEndpoint: 'unix:///run/crio/crio.sock',
      readOnlyPort: 10255,
      shutdownGraceByPriority: [
        { priority: 1000, seconds: 60 },
        { priority: 0, seconds: 5 },
        { priority: -1, seconds: 0 },
      ],
    });
    expect(
      [...(settings?.kubeReserved ?? [])].map(([name, value]) => `${name} ${formatQuantity(value)}`),
    ).toEqual(['memory 1536Mi', 'cpu 70m']);
    expect([...(settings?.systemReserved.keys() ?? [])]).toEqual(['memory']);
  });

  it('in 1.37 have no throttling factor, and turn MemoryQoS on unless it is set to false', () => {
    expect(read('featureGates: {MemoryQoS: false}').settings).toMatchObject({
      memoryThrottlingFactor: null,
      memoryQosGate: false,
      isMemoryQosExplicitlyOff: true,
    });
    expect(read('featureGates: {EventedPLEG: false}').settings).toMatchObject({ memoryQosGate: true });
  });

  it('for evictionHard are all lost if it has a single key or is an empty map', () => {
    expect(thresholds(read('evictionHard: {nodefs.available: 1%}'))).toEqual(['nodefs.available hard 1%']);
    expect(thresholds(read('evictionHard: {}'))).toEqual([]);
  });

  it('are merged into evictionHard by mergeDefaultEvictionSettings, and explicit values win', () => {
    expect(
      thresholds(
        read('evictionHard: {memory.available: 1Gi, pid.available: 5%}\nmergeDefaultEvictionSettings: true'),
      ),
    ).toEqual([
      'allocatableMemory.available hard 1Gi (copy)',
      'imagefs.available hard 15%',
      'imagefs.inodesFree hard 5%',
      'memory.available hard 1Gi',
      'nodefs.available hard 10%',
      'nodefs.inodesFree hard 5%',
      'pid.available hard 5%',
    ]);
    expect(
      thresholds(read('evictionHard: {pid.available: 5%}\nmergeDefaultEvictionSettings: false')),
    ).toEqual(['pid.available hard 5%']);
  });

  it('include the allocatableMemory.available copies only if allocatable is enforced on pods', () => {
    expect(thresholds(read('enforceNodeAllocatable: []'))).toEqual(DEFAULTS.slice(1));
    expect(thresholds(read('enforceNodeAllocatable: ~'))).toEqual(DEFAULTS);
  });
});

const NO_HARD =
  'no hard threshold is set, because there is no main file or a drop-in deletes the defaults with null; set the thresholds explicitly';

describe('drop-ins', () => {
  it('are merged into the main file after its defaults were applied', () => {
    expect(thresholds(read('', 'evictionHard: {memory.available: 500Mi}'))).toEqual([
      'allocatableMemory.available hard 500Mi (copy)',
      ...DEFAULTS.slice(1, 3),
      'memory.available hard 500Mi',
      ...DEFAULTS.slice(4),
    ]);
  });

  it('delete all of evictionHard with null', () => {
    const reading = read('', 'evictionHard: ~');
    expect(thresholds(reading)).toEqual([]);
    expect(lines(reading.warnings)).toEqual([`0.conf:3:1: evictionHard: ${NO_HARD}`]);
  });

  it('without a main file get every default except evictionHard', () => {
    const { settings } = read(undefined, 'evictionHard: {memory.available: 500Mi}');
    expect(settings?.evictionThresholds.map(({ id }) => id)).toEqual([
      'allocatableMemory.available hard 500Mi',
      'memory.available hard 500Mi',
    ]);
    expect(settings?.evictionPressureTransitionPeriodMs).toBe(300_000);
    expect(thresholds(read(undefined, 'maxPods: 5'))).toEqual([]);
    expect(lines(read(undefined, 'maxPods: 5').warnings)).toEqual([`0.conf:2:1: evictionHard: ${NO_HARD}`]);
  });

  it('are applied in order, replacing lists and merging maps by key', () => {
    const { settings } = read(
      'enforceNodeAllocatable: [pods, kube-reserved]\nkubeReservedCgroup: /a\nkubeReserved: {cpu: 1, memory: 1Gi}'.replace(
        'cpu: 1',
        'cpu: "1"',
      ),
      'enforceNodeAllocatable: [none]\nkubeReserved: {cpu: "2", memory: ~}',
      'kubeReserved: {cpu: "3"}\nkubeReservedCgroup: ~',
    );
    expect(settings?.enforceNodeAllocatable).toEqual(['none']);
    expect(
      [...(settings?.kubeReserved ?? [])].map(([name, value]) => `${name} ${formatQuantity(value)}`),
    ).toEqual(['cpu 3']);
    expect(settings?.kubeReservedCgroup).toBeUndefined();
  });

  it.each([
    'evictionPressureTransitionPeriod: 0s',
    'evictionPressureTransitionPeriod: ~',
    'enforceNodeAllocatable: ~',
    'nodeLeaseDurationSeconds: 0',
  ])('get the defaults again after the merge: %s', (text) => {
    expect(read('', text)).toEqual(read(''));
  });

  it('reset an empty list of the main file to its default, but keep an empty list of their own', () => {
    expect(read('enforceNodeAllocatable: []', 'maxPods: 5').settings?.enforceNodeAllocatable).toEqual([
      'pods',
    ]);
    expect(read('', 'enforceNodeAllocatable: []').settings?.enforceNodeAllocatable).toEqual([]);
    expect(lines(read('cgroupsPerQOS: false\nenforceNodeAllocatable: []', 'maxPods: 5').errors)).toEqual([
      'main:3:1: enforceNodeAllocatable[0]: needs cgroupsPerQOS: true; set that, or write ["none"] here',
    ]);
  });

  it('match field names in any letter case', () => {
    const { settings, warnings } = read('', 'MemoryThrottlingFactor: 0.7');
    expect(settings?.memoryThrottlingFactor).toBe(0.7);
    expect(lines(warnings)).toEqual([
      expect.stringMatching(/^0.conf:3:1: .*; write memoryThrottlingFactor$/),
    ]);
    expect(
      read('memoryThrottlingFactor: 0.8', 'MemoryThrottlingFactor: 0.7').settings?.memoryThrottlingFactor,
    ).toBe(0.8);
    expect(read('', 'MemoryThrottlingFactor: 7').errors).toMatchObject([{ file: '0.conf', line: 3 }]);
  });

  it('cannot repair a locked gate of the main file', () => {
    expect(read('featureGates: {NodeSwap: false}', 'featureGates: ~').errors).toMatchObject([
      { file: 'main', path: 'featureGates.NodeSwap' },
    ]);
  });

  it('must give an absolute podLogsDir, although the main file may give a relative one', () => {
    expect(read('', 'podLogsDir: logs').errors).toMatchObject([{ path: 'podLogsDir' }]);
    expect(read('podLogsDir: logs')).toMatchObject({ errors: [], warnings: [{ path: 'podLogsDir' }] });
  });

  it('are applied too late for mergeDefaultEvictionSettings to have an effect', () => {
    const reading = read('evictionHard: {pid.available: 5%}', 'mergeDefaultEvictionSettings: true');
    expect(thresholds(reading)).toEqual(['pid.available hard 5%']);
    expect(lines(reading.warnings)[1]).toBe(
      '0.conf:3:1: mergeDefaultEvictionSettings: has no effect in a drop-in, which is applied after the defaults; remove it, and list every signal that you need in evictionHard',
    );
    expect(lines(read('', 'mergeDefaultEvictionSettings: ~').warnings)).toEqual([]);
  });

  it('are rejected for a duplicate key, unlike the main file', () => {
    expect(lines(read('', 'address: a\naddress: b').errors)).toEqual([
      '0.conf:4:1: address: appears twice, which is not allowed in a drop-in; remove one',
    ]);
  });

  it("have their errors reported in their own file, and the main file's errors in the main file", () => {
    const reading = read(
      'maxPods: x\nkubeReserved:\n  memory: q',
      'kubeReserved:\n  cpu: z\nfoo: 1',
      'maxPods: -1',
    );
    expect(lines(reading.errors)).toEqual([
      'main:3:1: maxPods: expected a whole number, got a string "x"; write a whole number or remove the key',
      'main:5:3: kubeReserved.memory: "q" is not a quantity; write a number such as 512Mi, 1.5Gi, 200m or 1e9',
      '0.conf:4:3: kubeReserved.cpu: "z" is not a quantity; write a number such as 512Mi, 1.5Gi, 200m or 1e9',
      '1.conf:3:1: maxPods: -1 is out of range; use a number of 0 or more',
    ]);
    expect(lines(reading.warnings)).toEqual([
      '0.conf:5:1: foo: unknown field, which the kubelet ignores; KubeletConfiguration has no such key: remove it or move it to where it belongs',
    ]);
  });

  it('can set cgroupDriver explicitly, while an empty string counts as unset', () => {
    expect(read('', 'cgroupDriver: systemd').settings).toMatchObject({
      cgroupDriver: 'systemd',
      isCgroupDriverExplicit: true,
    });
    expect(read('cgroupDriver: ""').settings).toMatchObject({
      cgroupDriver: 'cgroupfs',
      isCgroupDriverExplicit: false,
    });
  });
});

describe('the document itself', () => {
  const V1 = 'apiVersion: is missing; write kubelet.config.k8s.io/v1beta1';
  it.each([
    [
      'an empty file',
      '',
      [
        'f: is empty; write apiVersion: kubelet.config.k8s.io/v1beta1 and kind: KubeletConfiguration, or remove the file',
      ],
    ],
    [
      'comments',
      '# x\n',
      [
        'f: is empty; write apiVersion: kubelet.config.k8s.io/v1beta1 and kind: KubeletConfiguration, or remove the file',
      ],
    ],
    [
      'null',
      '---\n',
      [
        'f: is empty; write apiVersion: kubelet.config.k8s.io/v1beta1 and kind: KubeletConfiguration, or remove the file',
      ],
    ],
    ['a list', '\n- a', ['f:2:1: expected a map, got a list; write a KubeletConfiguration']],
    ['a text', 'hello', ['f:1:1: expected a map, got a string; write a KubeletConfiguration']],
    ['no kind', 'maxPods: x', [`f: ${V1}`, 'f: kind: is missing; write KubeletConfiguration']],
    [
      'another kind',
      'apiVersion: v1\nkind: Pod\nmaxPods: x',
      [
        'f:2:1: kind: is "Pod", not a KubeletConfiguration of kubelet.config.k8s.io/v1beta1; check that it is the right file',
      ],
    ],
    [
      'a kind that is no text',
      '{apiVersion: kubelet.config.k8s.io/v1beta1, kind: 5}',
      ['f:1:45: kind: is a number; write KubeletConfiguration'],
    ],
    [
      'an old version',
      'apiVersion: kubelet.config.k8s.io/v1alpha1\nkind: KubeletConfiguration',
      ['f:1:1: apiVersion: is "kubelet.config.k8s.io/v1alpha1"; write kubelet.config.k8s.io/v1beta1'],
    ],
    [
      'no YAML',
      'a: [',
      [
        'f:1:5: is not YAML: Flow sequence in block collection must be sufficiently indented and end with a ]; fix this line or the one before it',
      ],
    ],
    [
      'junk',
      '\u0000',
      ['f:1:1: contains the control character U+0000, so it is neither YAML nor JSON; use a text file'],
    ],
  ])('is refused: %s', (_name, text, expected) => {
    const { errors, warnings, settings } = readKubeletConfiguration({ file: 'f', text }, []);
    expect([lines(errors), lines(warnings), settings]).toEqual([expected, [], undefined]);
    expect(lines(readKubeletConfiguration(undefined, [{ file: 'f', text }]).errors)).toEqual(expected);
  });

  it('may be JSON', () => {
    const text =
      '{"apiVersion": "kubelet.config.k8s.io/v1beta1",\n"kind": "KubeletConfiguration",\n"maxPods": "x",\n"address": "a", "address": "b"}';
    const reading = readKubeletConfiguration({ file: 'f', text }, []);
    expect(lines(reading.errors)).toEqual([
      'f:3:1: maxPods: expected a whole number, got a string "x"; write a whole number or remove the key',
    ]);
    expect(lines(reading.warnings)).toEqual([
      'f:4:17: address: appears twice, and the last one wins; remove one',
    ]);
  });
});
