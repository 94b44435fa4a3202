import { describe, expect, it } from 'vitest';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';

const KUBELET = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const PLATFORMS = {
  Talos: (extraConfig: object) => ({ machine: { kubelet: { extraConfig } } }),
  OpenShift: (kubeletConfig: object) => ({ kind: 'KubeletConfig', spec: { kubeletConfig } }),
  EKS: (config: object) => ({ kind: 'NodeConfig', spec: { kubelet: { config } } }),
};
const STATIC_MEMORY = {
  memoryManagerPolicy: 'Static',
  reservedMemory: [{ numaNode: 0, limits: { memory: '1124Mi' } }],
};

function read(document: object, minor = 37) {
  const file = { file: 'f', text: JSON.stringify(document) };
  return readKubeletConfiguration(file, [], { version: { minor, source: 'option' } });
}

describe.each(Object.entries(PLATFORMS))('a patch for %s', (_, wrapped) => {
  it.each([
    [{ cpuManagerPolicy: 'static' }, 'systemReserved.cpu'],
    [{ cpuManagerPolicyOptions: { 'full-pcpus-only': 'true' } }, 'cpuManagerPolicy'],
    [STATIC_MEMORY, 'systemReserved.memory'],
    [{ enforceNodeAllocatable: ['pods', 'kube-reserved'] }, 'kubeReservedCgroup'],
    [{ shutdownGracePeriodCriticalPods: '10s' }, 'shutdownGracePeriod'],
    [{ imageGCHighThresholdPercent: 70 }, 'imageGCLowThresholdPercent'],
    [{ cpuCFSQuotaPeriod: '50ms' }, 'featureGates.CustomCPUCFSQuotaPeriod'],
  ])('with %j only warns, since the platform may set %s', (fields, needed) => {
    expect(read({ ...KUBELET, ...fields }, 34).errors).toHaveLength(1);
    const { errors, warnings } = read(wrapped(fields), 34);
    expect([errors, warnings.map(({ message }) => message)]).toEqual([
      [],
      [expect.stringMatching(`^[^;]*; the platform may set [^;]*${needed}[^;]*configz$`)],
    ]);
  });

  it.each([
    { shutdownGracePeriod: '5s', shutdownGracePeriodCriticalPods: '10s' },
    { evictionHard: { 'memory.available': 'plenty' } },
  ])('with %j is an error on any platform', (fields) => {
    expect(read(wrapped(fields)).errors).toHaveLength(1);
  });
});

it("an EKS patch adds to the platform's hard thresholds", () => {
  const { settings, warnings } = read(PLATFORMS.EKS({ evictionHard: { 'nodefs.available': '15%' } }));
  const signals = settings?.evictionThresholds.map(({ signal }) => signal);
  expect([signals, warnings]).toEqual([
    expect.arrayContaining(['memory.available', 'nodefs.inodesFree']),
    [],
  ]);
});
