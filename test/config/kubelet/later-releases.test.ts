import { describe, expect, it } from 'vitest';
import { redactedConfiguration } from '#agent/tools/capture/redacted-configuration.ts';
import { KUBELET_RULES } from '#agent/tools/capture/secret-fields.ts';
import {
  type KubeletReading,
  type KubeletReadOptions,
  readKubeletConfiguration,
} from '#config/kubelet/read.ts';
import { lines } from '../text/documents.ts';

const HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
const SOFT = 'featureGates: {NodeMemoryReservationPolicy: true}\nmemoryReservationPolicy: Soft';
const OWN_SWAP =
  'featureGates: {WorkloadControlledSwap: true}\nmemorySwap: {swapBehavior: WorkloadControlledSwap}';
const MERGED = 'mergeDefaultEvictionSettings: true\n';

function read(fields: string, options: KubeletReadOptions, head = HEAD): KubeletReading {
  return readKubeletConfiguration({ file: 'f', text: head + fields }, [], options);
}

const checkOf = (minor: number): KubeletReadOptions => ({ version: { minor, source: 'node' } });
const agentOf = (minor: number): KubeletReadOptions => ({ ...checkOf(minor), isLenient: true });

function verdict({ errors, warnings }: KubeletReading): string {
  if (errors.length > 0) return 'error';
  return warnings.length > 0 ? 'warning' : 'ok';
}

describe('the severity of a setting for check on 1.37, 1.38 and 1.39, and for other commands without a kubelet on 1.38, 1.39 and an unknown release', () => {
  const SETTINGS = [
    [SOFT, 'error ok ok ok ok warning'],
    [OWN_SWAP, 'error ok ok ok ok warning'],
    ['memoryReservationPolicy: Hard', 'error error warning error warning warning'],
    [
      'featureGates: {NodeMemoryReservationPolicy: true, MemoryQoS: false}',
      'error error warning error warning warning',
    ],
    ['featureGates: {KubeletTracing: true}', 'ok error warning error warning ok'],
    ['featureGates: {WatchList: false}', 'ok error error error warning ok'],
    ['featureGates: {memoryqos: true}', 'error error warning error warning warning'],
    ['featureGates: {New: true}', 'error error warning error warning warning'],
    ['clientCertificateKeyAlgorithm: RSA-2048', 'warning ok ok ok ok warning'],
    ['serverCertificateKeyAlgorithm: RSA-512', 'warning error warning error warning warning'],
    ['newField: 1', 'warning warning warning warning warning warning'],
    ['defaultPodSysctls: {net.a: "1"}', 'error ok ok ok ok warning'],
    ['kubeReserved: {hugepages-2Mi: 2Mi}', 'error ok ok ok ok warning'],
    ['kubeReserved: {hugepages-2Mi: 1Mi}', 'error error error error warning warning'],
    [
      'topologyManagerPolicy: restricted\ntopologyManagerPolicyOptions: {new: "true"}',
      'error error warning error warning warning',
    ],
    ['memoryReservationPolicy: New', 'error error warning error warning warning'],
    ['hairpinMode: new', 'error error warning error warning warning'],
    ['hairpinMode: None', 'error error error error warning error'],
    [`${MERGED}evictionHard: {swap.available: 1Gi}`, 'error error error error warning error'],
    ['maxPods: auto', 'error error error error warning error'],
    ['runOnce: true', 'error error error error warning error'],
  ] as const;

  it.each(SETTINGS)('%j: %s', (fields, expected) => {
    const readers = [checkOf(37), checkOf(38), checkOf(39), agentOf(38), agentOf(39), { isLenient: true }];
    expect(readers.map((reader) => verdict(read(fields, reader))).join(' ')).toBe(expected);
  });

  it.each(SETTINGS)('beside a kubelet, %j is at most a warning for a starting agent', (fields) => {
    for (const minor of [34, 37, 38]) {
      const ofCheck = verdict(read(fields, { ...checkOf(minor), hasKubelet: true }));
      expect(ofCheck).toBe(verdict(read(fields, checkOf(minor))));
      expect(verdict(read(fields, { ...agentOf(minor), hasKubelet: true, mustContinue: true }))).toBe(
        ofCheck === 'ok' ? 'ok' : 'warning',
      );
    }
    expect(read(fields, { isLenient: true, hasKubelet: true }).errors).toEqual([]);
  });

  it.each([34, 37, 38])(
    'beside kubelet 1.%d, a mistyped threshold is an error for other commands',
    (minor) => {
      const reading = read(`${MERGED}evictionHard: {memory.available: 500MB}`, {
        ...agentOf(minor),
        hasKubelet: true,
      });
      expect(verdict(reading)).toBe('error');
    },
  );

  it.each([
    [SOFT, 37, 'None'],
    ['memoryReservationPolicy: Soft', 38, 'None'],
    ['memoryReservationPolicy: Hard', 38, 'None'],
    [SOFT, 38, 'Soft'],
    ['memoryReservationPolicy: Soft', 39, 'Soft'],
  ])('with %j, the policy of kubelet 1.%d counts as %s', (fields, minor, policy) => {
    const { settings } = read(fields, { ...agentOf(minor), hasKubelet: true, mustContinue: true });
    expect(settings?.memoryReservationPolicy).toBe(policy);
  });

  it('a file that cannot be parsed is always an error', () => {
    expect(verdict(read('a: [', { ...agentOf(39), hasKubelet: true }))).toBe('error');
  });
});

describe('a release newer than the tables', () => {
  it('keeps the settings that nodeqos understands, and uses the defaults for the rest', () => {
    const known = `${MERGED}evictionHard: {memory.available: 1Gi}\nkubeReserved: {memory: 1Gi}\nenforceNodeAllocatable: [pods]`;
    const changed = `${MERGED}evictionHard: {memory.available: 1Gi, swap.available: 5%}\nkubeReserved: {memory: 1Gi, gpu: "1"}
enforceNodeAllocatable: [new, pods]\nmemoryThrottlingFactor: 7\ncgroupDriver: auto\nevictionPressureTransitionPeriod: {}`;
    const reading = read(changed, agentOf(40));
    expect(reading.settings).toEqual(read(known, agentOf(40)).settings);
    expect(reading.warnings).toHaveLength(6);
    expect(lines(reading.warnings)).toContain(
      'f:8:1: cgroupDriver: "auto" is not supported; write cgroupfs or systemd (kubelet 1.40 may accept it, so nodeqos continues)',
    );
  });

  it('may have another API version', () => {
    const head = HEAD.replace('v1beta1', 'v1');
    expect(read('memoryThrottlingFactor: 0.8', agentOf(39), head)).toMatchObject({
      settings: { memoryThrottlingFactor: 0.8 },
      warnings: [{ path: 'apiVersion' }],
    });
    expect(verdict(read('', agentOf(38), head))).toBe('error');
  });
});

it('Soft applies if the release is unknown, but not for a release that ignores memoryReservationPolicy', () => {
  expect(read(SOFT, { isLenient: true }).settings?.memoryReservationPolicy).toBe('Soft');
  expect(read('memoryReservationPolicy: Soft', agentOf(35)).settings?.memoryReservationPolicy).toBe('None');
});

it('a capture keeps swapBehavior, and the redacted value in an older capture is not treated as an unknown behaviour', () => {
  const captured = (text: string): unknown => {
    const { settings, warnings } = read(text, { ...agentOf(38), isRedacted: true }, '');
    return [settings?.unmodelled, warnings];
  };
  expect(captured(redactedConfiguration(HEAD + OWN_SWAP, KUBELET_RULES) ?? '')).toEqual([['swap'], []]);
  expect(captured(`${HEAD}memorySwap: {swapBehavior: redacted}`)).toEqual([undefined, []]);
});
