import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  type ClusterPodParts,
  namesOf,
  nodeNamed,
  planFor,
  podNamed,
  snapshotOf,
} from '#test/fakes/cluster/cluster.ts';

const ZONE = 'topology.kubernetes.io/zone';
const object = (kind: string, name: string, rest: PlainRecord): PlainRecord => ({
  kind,
  metadata: { name, resourceVersion: '1' },
  ...rest,
});
const inZone = (zone: string): PlainRecord => ({
  nodeSelectorTerms: [{ matchExpressions: [{ key: ZONE, operator: 'In', values: [zone] }] }],
});

/** On two nodes that are named after their zones: the outcome, then the fitting nodes or the victims. */
function answer(objects: readonly PlainRecord[]): string {
  const plan = planFor(
    snapshotOf(...['a', 'b'].map((zone) => nodeNamed(zone, { labels: { [ZONE]: zone } })), ...objects),
  );
  return [plan.outcome, ...(plan.scores ?? []).map(({ node }) => node).sort(), ...namesOf(plan.victims)].join(
    ' ',
  );
}

describe('volume claims', () => {
  const user = (name: string, claimName: string, parts: ClusterPodParts): PlainRecord =>
    podNamed(name, { ...parts, spec: { volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] } });
  const claim = (name: string, spec: PlainRecord = {}): PlainRecord =>
    object('PersistentVolumeClaim', name, {
      spec: { storageClassName: 's', resources: { requests: { storage: '2Gi' } }, ...spec },
    });
  const volume = (name: string, spec: PlainRecord = {}): PlainRecord =>
    object('PersistentVolume', name, {
      spec: {
        storageClassName: 's',
        capacity: { storage: '2Gi' },
        csi: { driver: 'd', volumeHandle: name },
        nodeAffinity: { required: inZone('b') },
        ...spec,
      },
    });
  const storageClass = (rest: PlainRecord = {}): PlainRecord =>
    object('StorageClass', 's', { provisioner: 'd', volumeBindingMode: 'WaitForFirstConsumer', ...rest });
  const manual = storageClass({ provisioner: 'kubernetes.io/no-provisioner' });
  const bound = claim('c', { volumeName: 'v' });
  const limited = [
    bound,
    volume('v'),
    object('CSINode', 'b', { spec: { drivers: [{ name: 'd', allocatable: { count: 1 } }] } }),
  ];
  const full = [...limited, claim('e', { volumeName: 'w' }), volume('w'), user('other', 'e', { node: 'b' })];
  const tracked = [claim('c'), storageClass(), object('CSIDriver', 'd', { spec: { storageCapacity: true } })];
  const capacity = (zone: string, size: string): PlainRecord =>
    object('CSIStorageCapacity', zone, {
      storageClassName: 's',
      capacity: size,
      nodeTopology: { matchLabels: { [ZONE]: zone } },
    });

  it.each<readonly [string, readonly PlainRecord[], string]>([
    ['a missing claim', [], 'not-known'],
    [
      'a missing claim where no node has room anyway',
      ['a', 'b'].map((node) => podNamed(node, { node, priority: 'high', requests: 'XL' })),
      'no-candidate',
    ],
    ['a missing volume', [bound], 'not-known'],
    ['a missing class', [claim('c')], 'not-known'],
    ['a bound volume with node affinity', [bound, volume('v')], 'not-needed b'],
    [
      'a bound volume with zone labels',
      [
        bound,
        {
          kind: 'PersistentVolume',
          metadata: { name: 'v', labels: { 'failure-domain.beta.kubernetes.io/zone': 'c__a' } },
        },
      ],
      'not-needed a',
    ],
    [
      'immediate binding that has not happened',
      [{ ...claim('c'), status: { phase: 'Pending' } }, storageClass({ volumeBindingMode: 'Immediate' })],
      'no-candidate',
    ],
    [
      'immediate binding of a new claim',
      [claim('c'), storageClass({ volumeBindingMode: 'Immediate' })],
      'not-known',
    ],
    ['a volume that can be provisioned', [claim('c'), storageClass()], 'not-needed a b'],
    ['an available volume', [claim('c'), manual, volume('v')], 'not-needed b'],
    [
      'a volume that is too small',
      [claim('c'), manual, volume('v', { capacity: { storage: '1Gi' } })],
      'no-candidate',
    ],
    [
      'a volume that a pod ahead in the queue takes',
      [claim('c'), manual, volume('v'), claim('e'), user('first', 'e', { priority: 'high' })],
      'no-candidate',
    ],
    ['tracked storage capacity that the snapshot lacks', tracked, 'not-known'],
    [
      'enough storage capacity on only one node',
      [...tracked, capacity('a', '2Gi'), capacity('b', '1Gi')],
      'not-needed a',
    ],
    ['a node at its attach limit', full, 'planned other'],
    [
      'an already attached volume on a node at its attach limit',
      [...limited, user('other', 'c', { node: 'b' })],
      'not-needed b',
    ],
    [
      'an attachment that outlives its pod',
      [
        ...full,
        object('VolumeAttachment', 'x', { spec: { nodeName: 'b', source: { persistentVolumeName: 'w' } } }),
      ],
      'no-candidate',
    ],
    [
      'a ReadWriteOncePod claim that another pod uses',
      [
        claim('c', { volumeName: 'v', accessModes: ['ReadWriteOncePod'] }),
        volume('v'),
        user('other', 'c', { node: 'b' }),
      ],
      'planned other',
    ],
  ])('%s gives $2', (_, objects, expected) => {
    expect(answer([user('p', 'c', { priority: 'mid' }), ...objects])).toBe(expected);
  });
});

describe('device claims', () => {
  const cel = (expression: string): PlainRecord => ({ selectors: [{ cel: { expression } }] });
  const spec = (...requests: readonly PlainRecord[]): PlainRecord => ({
    devices: {
      requests: requests.map((one, at) => ({ name: `r${at}`, exactly: { deviceClassName: 'gpu', ...one } })),
    },
  });
  const claim = (...requests: readonly PlainRecord[]): PlainRecord =>
    object('ResourceClaim', 'c', { spec: spec(...requests) });
  const allocated = (name: string, zone: string): PlainRecord =>
    object('ResourceClaim', name, {
      status: {
        allocation: {
          nodeSelector: inZone(zone),
          devices: { results: [{ driver: 'd', pool: 'b', device: 'large' }] },
        },
      },
    });
  const large = cel(`device.attributes['d'].size == "large"`);
  const rule = object('DeviceTaintRule', 'r', {
    spec: { deviceSelector: {}, taint: { key: 'worn', effect: 'NoSchedule' } },
  });
  const first = podNamed('first', {
    priority: 'high',
    spec: { resourceClaims: [{ name: 'x', resourceClaimTemplateName: 't' }] },
  });
  const devices = ['large', 'small'].map((name) => ({ name, attributes: { size: { string: name } } }));
  const cluster = [
    podNamed('p', { spec: { resourceClaims: [{ name: 'x', resourceClaimName: 'c' }] } }),
    object('DeviceClass', 'gpu', { spec: cel("device.driver == 'd'") }),
    object('ResourceSlice', 's', { spec: { driver: 'd', pool: { name: 'b' }, nodeName: 'b', devices } }),
  ];

  it.each<readonly [string, readonly PlainRecord[], string]>([
    ['a missing claim', [], 'not-known'],
    ['enough devices', [claim({ count: 2 })], 'not-needed b'],
    ['too few devices', [claim({ count: 3 })], 'no-candidate'],
    ['a request that must leave the large device to another request', [claim({}, large)], 'not-needed b'],
    ['two requests for one device', [claim(large, large)], 'no-candidate'],
    ['a device of another claim', [claim(large), allocated('other', 'b')], 'no-candidate'],
    [
      'a device that a pod ahead in the queue takes',
      [claim({ count: 2 }), first, object('ResourceClaimTemplate', 't', { spec: { spec: spec({}) } })],
      'no-candidate',
    ],
    ['an untolerated device taint', [claim({}), rule], 'no-candidate'],
    ['a tolerated taint', [claim({ tolerations: [{ operator: 'Exists' }] }), rule], 'not-needed b'],
    ['a claim that is already allocated', [allocated('c', 'b')], 'not-needed b'],
    ['an allocation that the scheduler would release', [allocated('c', 'gone')], 'not-known'],
    [
      'an unsupported CEL expression',
      [claim(cel('device.driver == "x" || device.driver == "d"'))],
      'not-known',
    ],
    ['a request for all devices', [claim({ allocationMode: 'All' })], 'not-known'],
  ])('%s gives $2', (_, objects, expected) => {
    expect(answer([...cluster, ...objects])).toBe(expected);
  });
});
