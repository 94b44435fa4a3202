import { expect, it } from 'vitest';
import {
  nodeSettingsDisagreement,
  withHigherThreshold,
  withImpliedAmounts,
} from '#agent/decide/node/implied-kubelet.ts';
import { absoluteAllocatableBytes } from '#cgroup/memory-qos/allocatable.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { MIB } from '#config/numbers/bytes.ts';

const CAPACITY_MIB = 8192;
const bytes = (mib: number) => BigInt(Math.round(mib * 1024)) * 1024n;

function kubeletEvidenceOf(fields: object) {
  const text = JSON.stringify({
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    ...fields,
  });
  const { settings } = readKubeletConfiguration({ file: 'config.yaml', text }, []);
  if (settings === undefined) throw new Error(`${text} is invalid`);
  return settings;
}

/** The Node and the limit of kubepods of a kubelet that really has these amounts. */
function real(reservedMib: number, thresholdMib: number, hugepagesMib = 0) {
  const node = {
    capacityBytes: bytes(CAPACITY_MIB),
    allocatableBytes: bytes(CAPACITY_MIB - reservedMib - thresholdMib - hugepagesMib),
    hugepagesBytes: bytes(hugepagesMib),
  };
  return [node, bytes(CAPACITY_MIB - reservedMib)] as const;
}

const stating = (reserved: string, threshold: string) => ({
  kubeReserved: { memory: reserved },
  evictionHard: { 'memory.available': threshold, 'nodefs.available': '10%' },
});

it.each([
  ['the defaults', {}, real(0, 100)],
  ['absolute quantities', stating('1Gi', '500Mi'), real(1024, 500)],
  ['a percentage', stating('1Gi', '5%'), real(1024, 409.6)],
  ['decimal units', stating('1G', '500M'), real(953.675, 476.837)],
  ['huge pages', stating('1Gi', '500Mi'), real(1024, 500, 2048)],
  ['no memory threshold', { evictionHard: { 'nodefs.available': '5%' } }, real(0, 0)],
  ['no limit of kubepods', stating('1Gi', '500Mi'), [real(1024, 500)[0], undefined]],
  ['a limit that somebody has lowered', stating('1Gi', '500Mi'), [real(1024, 500)[0], bytes(2000)]],
  [
    'a limit that is the capacity, since allocatable is not enforced',
    { ...stating('1Gi', '500Mi'), enforceNodeAllocatable: ['none'] },
    [real(1024, 500)[0], bytes(CAPACITY_MIB)],
  ],
] as const)(
  "the Node's allocatable memory matches the kubelet's configuration with %s",
  (_, fields, [node, limitBytes]) => {
    expect(nodeSettingsDisagreement(kubeletEvidenceOf(fields), node, limitBytes)).toBeUndefined();
  },
);

it.each([
  ['a higher threshold', real(1024, 750), 750],
  ['the same total, split differently between reservation and threshold', real(524, 1000), 1000],
  ['a lower threshold', real(1024, 100), 500],
  ['a larger reservation but the same threshold', real(3000, 500), 500],
  ['a larger total and no kubepods limit to split it by', [real(1024, 900)[0], undefined], 900],
] as const)(
  "a Node that implies %s contradicts the kubelet's configuration, and the higher threshold is used",
  (_, [node, limitBytes], mib) => {
    const kubelet = kubeletEvidenceOf({
      ...stating('1Gi', '500Mi'),
      evictionMinimumReclaim: { 'memory.available': '50Mi' },
    });
    const found = nodeSettingsDisagreement(kubelet, node, limitBytes);
    const threshold = { value: { quantity: bytes(mib) }, minReclaim: { quantity: 50n * MIB } };
    expect(found && withHigherThreshold(kubelet, found).evictionThresholds).toMatchObject([
      { signal: 'allocatableMemory.available', ...threshold },
      { signal: 'memory.available', ...threshold },
      { signal: 'nodefs.available' },
    ]);
  },
);

it.each([
  [1500, 750],
  [0, 50],
  [300, 0],
])(
  'without a kubelet configuration, a reservation of %dMi and a threshold of %dMi are inferred from the Node',
  (reservedMib, thresholdMib) => {
    const found = nodeSettingsDisagreement(kubeletEvidenceOf({}), ...real(reservedMib, thresholdMib));
    const kubelet = withImpliedAmounts(kubeletEvidenceOf({}), found ?? expect.unreachable());
    const own = kubelet.evictionThresholds.find(({ signal }) => signal === 'memory.available');
    expect(own?.value).toEqual(thresholdMib === 0 ? undefined : { quantity: bytes(thresholdMib) });
    expect(absoluteAllocatableBytes(bytes(CAPACITY_MIB), kubelet)).toBe(bytes(CAPACITY_MIB - reservedMib));
  },
);
