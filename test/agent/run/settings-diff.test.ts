import { expect, it } from 'vitest';
import { settingsDiff } from '#agent/run/settings-diff.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';

function kubelet(fields: string): object {
  const text = `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nmergeDefaultEvictionSettings: true\n${fields}`;
  return readKubeletConfiguration({ file: 'f', text }, []).settings ?? expect.unreachable();
}

const SOFT = 'evictionSoft: {memory.available: 10%}\nevictionSoftGracePeriod: {memory.available: 90s}';

it.each([
  [
    '',
    'evictionHard: {memory.available: 300Mi}',
    'evictionThresholds[hard memory.available]: 100Mi -> 300Mi',
  ],
  ['', SOFT, 'evictionThresholds[soft memory.available]: none -> 10% for 90 s'],
  [
    '',
    'evictionMinimumReclaim: {memory.available: 1Gi}',
    'evictionThresholds[hard memory.available]: 100Mi -> 100Mi (minimum reclaim 1Gi)',
  ],
  [
    'evictionSoft: {memory.available: 1Gi}\nevictionSoftGracePeriod: {memory.available: 0s}',
    'evictionSoft: {memory.available: 1Gi}\nevictionSoftGracePeriod: {memory.available: 0s}\nevictionHard: {memory.available: 200Mi}',
    'evictionThresholds[hard memory.available]: 100Mi and 1Gi -> 200Mi and 1Gi',
  ],
  ['kubeReserved: {memory: 1Gi}', 'kubeReserved: {memory: 1500M}', 'kubeReserved.memory: 1Gi -> 1500M'],
])('names only the change from %j to %j', (before, after, change) => {
  expect(settingsDiff(kubelet(before), kubelet(after))).toEqual([change]);
});

it('names only the item of a list that has changed', () => {
  const rule = { namespaces: ['a'] };
  expect(settingsDiff({ rules: [rule, rule] }, { rules: [rule, { namespaces: [] }] })).toEqual([
    'rules[1].namespaces: ["a"] -> []',
  ]);
  expect(settingsDiff({ rules: [] }, { rules: [rule] })).toEqual(['rules[0].namespaces: none -> ["a"]']);
});
