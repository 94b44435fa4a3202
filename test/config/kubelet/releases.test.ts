import { describe, expect, it } from 'vitest';
import STAGES from '#config/kubelet/gate-stages.json' with { type: 'json' };
import {
  type KubeletReading,
  type KubeletReadOptions,
  readKubeletConfiguration,
} from '#config/kubelet/read.ts';
import { NEWEST_MINOR, OLDEST_MINOR, parseMinor } from '#config/kubelet/version.ts';
import { lines } from '../text/documents.ts';

function read(fields: string, options: KubeletReadOptions = {}): KubeletReading {
  const text = `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${fields}`;
  return readKubeletConfiguration({ file: 'f', text }, [], options);
}

const SYSCTLS = 'featureGates: {DefaultPodSysctls: true}\ndefaultPodSysctls:';
const ALLOWLIST =
  'featureGates: {KubeletEnsureSecretPulledImages: true}\nimagePullCredentialsVerificationPolicy: NeverVerifyAllowlistedImages\npreloadedImagesVerificationAllowlist:';
const STATIC_MEMORY = 'memoryManagerPolicy: Static\nkubeReserved: {memory: 1Gi}\nreservedMemory:';

describe('the releases that accept a configuration', () => {
  it.each([
    ['featureGates: {AllAlpha: false}', '33 34 35 36 37'],
    ['featureGates: {HugepageAwareEviction: false}', '37'],
    ['featureGates: {CRIListStreaming: true}', '36 37'],
    ['featureGates: {ControllerManagerReleaseLeaderElectionLockOnExit: true}', '36 37'],
    [`${ALLOWLIST} [a.test/b]`, '33 34 35 36 37'],
    [`${ALLOWLIST} [b, team/b, docker.io/b, Host/b]`, '36 37'],
    [`${ALLOWLIST} ["b:1"]`, ''],
    [`${ALLOWLIST} [B]`, ''],
    ['featureGates: {SizeMemoryBackedVolumes: true}', '33 34'],
    ['featureGates: {constructor: true}', ''],
    ['featureGates: {KubeletFineGrainedAuthz: false}', '33 34 35'],
    ['featureGates: {GracefulNodeShutdown: false}', '33 34'],
    [
      'featureGates: {GracefulNodeShutdown: false, GracefulNodeShutdownBasedOnPodPriority: false, WindowsGracefulNodeShutdown: false}',
      '33 34 35 36 37',
    ],
    ['featureGates: {MemoryQoS: false}\nmemoryThrottlingFactor: 0.8', '33 34 35 36'],
    ['memoryReservationPolicy: TieredReservation', '33 34 35 36 37'],
    ['cpuCFSQuotaPeriod: 50ms', '36 37'],
    ['crashLoopBackOff: {maxContainerRestartPeriod: 10s}', '35 36 37'],
    ['enableSystemLogQuery: true', '36 37'],
    ['imageMinimumGCAge: -1m', '33 34 35'],
    ['showHiddenMetricsForVersion: "1.34"', '35'],
    ['tlsCurvePreferences: [29, 29]', '33 34 35'],
    ['allowedUnsafeSysctls: [kernel.domainname]', '37'],
    ['defaultPodSysctls: {net.a: "1"}', '33 34 35 36'],
    [`${SYSCTLS} {net.a: "1"}`, '37'],
    [`${SYSCTLS} {vm.a: "1"}`, ''],
    [`${SYSCTLS} {net.a: "1", net/a: "1"}`, ''],
    [
      'cpuManagerPolicy: static\nreservedSystemCPUs: "0"\ncpuManagerPolicyOptions: {prefer-align-cpus-by-uncorecache: "true"}',
      '34 35 36 37',
    ],
    [`${STATIC_MEMORY} [{limits: {memory: 1Gi}}, {numaNode: 1, limits: {memory: 100Mi}}]`, '33 34 35 36 37'],
    ['featureGates: {NodeSwap: false}\nmemorySwap: {swapBehavior: LimitedSwap}', ''],
    ['memorySwap: {swapBehavior: UnlimitedSwap}', ''],
    ['containerLogMaxFiles: 0', ''],
    ['containerLogMonitorInterval: 1s', ''],
    ['crashLoopBackOff: {maxContainerRestartPeriod: 10m}', ''],
    ['registerWithTaints: [{key: a, effect: NoRun}]', ''],
    ['reservedSystemCPUs: a-b', ''],
    ['runOnce: true', ''],
  ])('%j: %s', (fields, expected) => {
    const accepting = [33, 34, 35, 36, 37].filter(
      (minor) => read(fields, { version: { minor, source: 'node' } }).errors.length === 0,
    );
    expect(accepting.join(' ')).toBe(expected);
  });

  it('range over the same releases as the gate table', () => {
    const minors = Object.values(STAGES).flatMap((changes) => Object.keys(changes).map(Number));
    expect([Math.min(...minors), Math.max(...minors)]).toEqual([OLDEST_MINOR, NEWEST_MINOR]);
  });
});

describe('1.38', () => {
  const V38: KubeletReadOptions = { version: { minor: 38, source: 'option' } };
  const TOPOLOGY =
    'featureGates: {TopologyManagerPolicyAlphaOptions: true}\ntopologyManagerPolicy: restricted\ntopologyManagerPolicyOptions:';
  const PAGES = `systemReserved: {hugepages-1Gi: 2Gi}\n${STATIC_MEMORY}`;

  it.each([
    'cgroupDriver: cgroupfs',
    'featureGates: {EnvFiles: false, AllAlpha: false}',
    'featureGates: {PerPodPIDLimit: false, CgroupOptions: true}',
    'defaultPodSysctls: {net.core.somaxconn: "1024"}',
    'kubeReserved: {hugepages-1Gi: 2Gi, hugepages-2Mi: "0"}',
    `${PAGES} [{limits: {memory: 1124Mi, hugepages-1Gi: 2Gi}}]`,
    'clientCertificateKeyAlgorithm: ML-DSA-44',
    'serverCertificateKeyAlgorithm: ML-DSA-87\ntlsMinVersion: VersionTLS13',
    'tlsCurvePreferences: [514]',
    `${TOPOLOGY} {numa-allocation-strategy: least-allocated}`,
    `${TOPOLOGY} {numa-score-weights: "cpu = 100,, hugepages-1Gi=0, a.test/gpu=7"}`,
  ])('accepts %j without a warning', (fields) => {
    expect(read(fields, V38)).toMatchObject({ errors: [], warnings: [] });
  });

  it.each([
    ['featureGates: {LegacyCgroupDriverFallback: false}', 'unknown feature gate, so kubelet 1.38 will not'],
    ['featureGates: {NodeSwap: false}', '1.37 is the last release that has it'],
    ['featureGates: {PodLevelResources: false, MemoryQoS: true}', 'is locked to true'],
    ['kubeReserved: {hugepages-2Mi: 3Mi}', 'reserve a multiple of 2Mi'],
    ['kubeReserved: {hugepages-0: "0"}', 'is not a page size'],
    [`${PAGES} [{limits: {memory: 1124Mi}}]`, 'has 0 of hugepages-1Gi'],
    ['serverCertificateKeyAlgorithm: Ed25519', 'is not supported'],
    ['clientCertificateKeyAlgorithm: ""', 'must not be empty'],
    ['serverCertificateKeyAlgorithm: ML-DSA-44', 'needs tlsMinVersion: VersionTLS13'],
    [
      'topologyManagerPolicy: restricted\ntopologyManagerPolicyOptions: {numa-allocation-strategy: none}',
      'needs the feature gate TopologyManagerPolicyAlphaOptions',
    ],
    [`${TOPOLOGY} {numa-allocation-strategy: ""}`, 'write none or most-allocated'],
    [`${TOPOLOGY} {numa-score-weights: cpu=101}`, 'from 0 to 100'],
    [`${TOPOLOGY} {numa-score-weights: gpu=1}`, 'cannot have a weight'],
    [`${TOPOLOGY} {numa-score-weights: "cpu=1,cpu=2"}`, 'cpu appears twice'],
  ])('rejects %j: %s', (fields, message) => {
    expect(lines(read(fields, V38).errors)).toEqual([expect.stringContaining(message)]);
  });

  it('has policy options that 1.37 lacks', () => {
    expect(lines(read(`${TOPOLOGY} {numa-score-weights: cpu=1}`).errors)).toEqual([
      expect.stringMatching(/is new in 1\.38.*accepted by 1\.38/),
    ]);
  });

  it('warns about an unknown field as 1.37 does', () => {
    expect(read('newField: 1', V38).warnings).toEqual(read('newField: 1').warnings);
  });
});

describe('without a version', () => {
  it('a setting that some release accepts is an error for check, and otherwise a warning', () => {
    const fields = 'featureGates: {NodeSwap: false}';
    const diagnostic =
      'f:3:16: featureGates.NodeSwap: is locked to true in kubelet 1.37; remove it (accepted by 1.33: see --kubelet-version)';
    expect(lines(read(fields).errors)).toEqual([diagnostic]);
    expect(lines(read(fields, { isLenient: true }).warnings)).toEqual([diagnostic]);
    expect(read('runOnce: true', { isLenient: true }).settings).toBeUndefined();
  });

  it('a removed gate shows that the file is for an older release', () => {
    expect(read('featureGates: {NodeSwap: false, SizeMemoryBackedVolumes: true}').errors).toEqual([]);
  });
});

it('an unknown gate or field may be new in a release that is not modelled', () => {
  const message = expect.stringContaining('nodeqos does not know this') as string;
  expect(
    read('featureGates: {New: true}\nnewField: 1', { version: { minor: 50, source: 'node' } }),
  ).toMatchObject({
    errors: [],
    warnings: [
      { path: 'featureGates.New', message },
      { path: 'newField', message },
    ],
  });
});

it('parses the version strings of distributions such as EKS and k3s', () => {
  expect(['1.33', 'v1.34.1-eks-113cf36', 'v1.35.2+k3s1', '34', '2.34'].map(parseMinor)).toEqual([
    33,
    34,
    35,
    undefined,
    undefined,
  ]);
});

describe('remedies', () => {
  it.each([
    ['eviction-hard: memory.available<1Gi', 'write evictionHard'],
    ['pod-manifest-path: /a', 'write staticPodPath'],
    [
      'evictionHard: memory.available<900Mi,pid.available<100',
      'write {memory.available: 900Mi, pid.available: "100"}',
    ],
    ['enforceNodeAllocatable: pods,kube-reserved', 'write [pods, kube-reserved]'],
    ['evictionSoftGracePeriod: {memory.available: 30}', 'such as "30s"'],
    ['evictionHard: {memory.available: 500m}', 'write 500Mi'],
    ['kubeReserved: {memory: 500m}', 'write 500Mi'],
    ['featureGates: {memoryqos: true}', 'write MemoryQoS'],
    [
      'cgroupDriver: systemd\nkubeReservedCgroup: /system.slice/kubelet.service',
      'looks for kubelet.service.slice',
    ],
    [`${STATIC_MEMORY} [{limits: {memory: 1Gi}}]`, 'reserve 1124Mi'],
  ])('%j: %s', (fields, remedy) => {
    const { errors, warnings } = read(fields);
    expect(lines([...errors, ...warnings]).join('\n')).toContain(remedy);
  });
});
