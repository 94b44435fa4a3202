import { describe, expect, it } from 'vitest';
import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import { planWarnings } from '#agent/decide/memory-qos/plan-warnings.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { cgroupTree, type FakeTree } from '#test/fakes/files/tree.ts';
import {
  kubeletSettings,
  MACHINE,
  planInputs,
  planOn,
  podOf,
  policyWith,
} from '#test/fakes/memory-qos/planning.ts';

function warned(changes: Partial<PlanInputs>) {
  return planWarnings(planInputs([], changes), undefined);
}

function snapshotOf(tree: FakeTree) {
  return readCgroupSnapshot(tree, { layout: cgroupLayout('systemd', '/'), reserved: [], workingSets: false });
}

describe('planWarnings', () => {
  it('counts the running pods that are missing from the list', () => {
    expect(warned({ unlistedPods: 2 })).toEqual([
      {
        code: 'pods-not-listed',
        message:
          'pod cgroups below kubepods.slice that match no pod in the list: 2; their requests are missing in the sums, so check that the list is complete and for this node',
        cgroup: 'kubepods.slice',
        pod: null,
      },
    ]);
  });

  it('is empty for a healthy node', () => {
    expect(warned({})).toEqual([]);
  });

  it.each(['5.8.18', '5.4.0-150-generic', '4.19.0', '3.10.0-1160.el7', '5.0'])(
    'warns that kernel %s is too old',
    (release) => {
      expect(warned({ machine: { ...MACHINE, kernelRelease: release } })).toEqual([
        {
          code: 'kernel-too-old',
          message: `kernel ${release} is older than 5.9: a process above memory.high can be stuck there forever`,
          cgroup: null,
          pod: null,
        },
      ]);
    },
  );

  it.each(['5.9.0', '5.10.0-28-amd64', '6.1', '6.0.0', '10.1.2', 'unknown', 'x5.4', '5'])(
    'does not warn about kernel %s',
    (release) => {
      expect(warned({ machine: { ...MACHINE, kernelRelease: release } })).toEqual([]);
    },
  );

  it('does not warn about an unknown kernel', () => {
    expect(warned({ machine: { pageSizeBytes: 4096 } })).toEqual([]);
  });

  const GATE_ON = {
    isMemoryQosExplicitlyOff: false,
    memoryThrottlingFactor: null,
    memoryReservationPolicy: 'None',
  } as const;
  const release = (minor: number) => ({ version: { minor, source: 'node' } }) as const;

  it.each([
    {},
    release(34),
    release(37),
    { ...release(37), isMemoryQosExplicitlyOn: true },
    { ...release(34), memoryThrottlingFactor: 0.9 },
    { isMemoryQosExplicitlyOff: true, memoryThrottlingFactor: 0.9 },
  ] as const)('does not warn about a kubelet with %j, which writes no Memory QoS values', (stated) => {
    expect(warned({ kubelet: kubeletSettings({ ...GATE_ON, ...stated }) })).toEqual([]);
  });

  it.each([
    [
      { ...release(36), isMemoryQosExplicitlyOn: true },
      /^kubelet 1\.36 .* set featureGates.MemoryQoS: false/,
    ],
    [{ isMemoryQosExplicitlyOn: true }, /^the kubelet .* follow "Other writers"/],
    [
      { ...release(37), memoryThrottlingFactor: 0.9 },
      /nodeqos, move memoryThrottlingFactor to memoryQos.throttlingFactor in nodeqos.yaml, and restart the kubelet$/,
    ],
    [{ ...release(99), unmodelled: ['protection'] }, /^kubelet 1\.99 .* follow "Other writers"/],
    [{ memoryThrottlingFactor: 0.9, memoryReservationPolicy: 'Soft' }, /nodeqos, follow "Other writers"/],
  ] as const)(
    'warns, with a matching remedy, about a kubelet with %j, which writes Memory QoS values',
    (stated, message) => {
      const [gate] = warned({ kubelet: kubeletSettings({ ...GATE_ON, ...stated }) });
      expect([gate?.code, gate?.message]).toEqual(['memory-qos-gate', expect.stringMatching(message)]);
    },
  );

  it('warns that protection: safe needs a running agent only if its values are written without one', () => {
    const policy = policyWith({ protection: 'safe' });
    expect(warned({ policy })).toEqual([]);
    expect(warned({ policy, withoutAgent: true, hasAgent: true })).toEqual([]);
    expect(warned({ policy, withoutAgent: true })).toEqual([
      {
        code: 'protection-safe',
        message:
          'with protection: safe, the protection of kubepods has to follow what the pods use; only nodeqos run keeps it up to date',
        cgroup: null,
        pod: null,
      },
    ]);
    expect(
      warned({ policy: policyWith({ ...policy, memoryReservationPolicy: 'None' }), withoutAgent: true }),
    ).toEqual([]);
  });

  it('warns about a tree without kubepods', () => {
    const machine = { pageSizeBytes: 4096 };
    expect(warned({ machine, snapshot: snapshotOf(cgroupTree({})) })).toEqual([
      {
        code: 'kubepods-not-found',
        message:
          'there is no cgroup kubepods.slice: either no kubelet has run here, or cgroupRoot or the cgroup driver differs',
        cgroup: 'kubepods.slice',
        pod: null,
      },
    ]);
  });

  it('warns if the mount options are unknown', () => {
    const snapshot = snapshotOf(cgroupTree({ 'kubepods.slice': {} }));
    expect(warned({ machine: { pageSizeBytes: 4096 }, snapshot })).toEqual([
      {
        code: 'memory-recursiveprot-unknown',
        message:
          'whether the cgroup2 mount has memory_recursiveprot is not known; effective protection is computed without it',
        cgroup: null,
        pod: null,
      },
    ]);
    expect(warned({ machine: { pageSizeBytes: 4096, memoryRecursiveProt: false }, snapshot })).toEqual([]);
  });

  it('lists its own warnings after those about the inputs and the tree, in a fixed order', () => {
    const tree = cgroupTree({ 'kubepods.slice': {} }).write('kubepods.slice/memory.low', '');
    const first = { code: 'first', message: 'm', cgroup: null, pod: null };
    const pod = podOf({ metadata: { name: 'x', uid: 'x' }, spec: { containers: [{ name: 'c' }] } });
    const { warnings } = planOn(tree, [pod], {
      kubelet: kubeletSettings({ isMemoryQosExplicitlyOff: false, memoryThrottlingFactor: 0.9 }),
      policy: policyWith({ protection: 'safe' }),
      machine: { pageSizeBytes: 4096, kernelRelease: '5.4' },
      withoutAgent: true,
      warnings: [first],
    });
    expect(warnings.map(({ code }) => code)).toEqual([
      'first',
      'unreadable-file',
      'container-without-id',
      'pod-not-found',
      'kernel-too-old',
      'memory-qos-gate',
      'protection-safe',
      'memory-recursiveprot-unknown',
    ]);
  });
});

describe('the warning about unused protection that leaks to other pods', () => {
  const guaranteed = podOf({
    metadata: { name: 'g', uid: 'g' },
    spec: { containers: [{ name: 'c', resources: { limits: { memory: '8192', cpu: '1' } } }] },
  });
  const cgroups = {
    'kubepods.slice': { current: 13000n },
    'kubepods.slice/kubepods-besteffort.slice': { current: 6000n },
    'kubepods.slice/kubepods-burstable.slice': { current: 6000n },
    'kubepods.slice/kubepods-podg.slice': { current: 1000n },
  };

  function leaks(tree: FakeTree, recursive: boolean) {
    const { warnings } = planOn(tree, [guaranteed], {
      machine: { ...MACHINE, memoryRecursiveProt: recursive },
    });
    return warnings.filter(({ code }) => code === 'protection-leak');
  }

  it('gives the amounts', () => {
    expect(leaks(cgroupTree(cgroups), true)).toEqual([
      {
        code: 'protection-leak',
        message:
          '7Ki of the memory.min of kubepods is unused and passes to Burstable and BestEffort pods, so system services would lose their page cache first; add --protection safe, or set memoryQos.protection: safe, preferably with the reservation policy Soft',
        cgroup: 'kubepods.slice',
        pod: null,
      },
    ]);
  });

  it('is not given without memory_recursiveprot, or if all protection is used', () => {
    expect(leaks(cgroupTree(cgroups), false)).toEqual([]);
    const busy = { ...cgroups, 'kubepods.slice/kubepods-podg.slice': { current: 8192n } };
    expect(leaks(cgroupTree(busy), true)).toEqual([]);
  });

  it('is not given under protection: safe, whose margin is intended', () => {
    const tree = cgroupTree({ ...cgroups, 'kubepods.slice': { current: 13000n, min: 4096n } });
    const { warnings, effective } = planOn(tree, [guaranteed], {
      policy: policyWith({ protection: 'safe' }),
    });
    expect(effective?.find(({ cgroup }) => cgroup.endsWith('besteffort.slice'))?.min).toBeGreaterThan(0n);
    expect(warnings.map(({ code }) => code)).not.toContain('protection-leak');
  });

  it('includes a tier whose own memory.min the plan clears', () => {
    const asking = {
      ...cgroups,
      'kubepods.slice/kubepods-besteffort.slice': { current: 6000n, min: 4096n },
      'kubepods.slice/kubepods-burstable.slice': { current: 0n },
    };
    expect(leaks(cgroupTree(asking), true)).toMatchObject([{ code: 'protection-leak' }]);
  });
});
