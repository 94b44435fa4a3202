import type { CasePod, Labels } from '../case.ts';
import { type Draft, specify, ZONE, ZONES } from './draft.ts';

const DRIVER = 'disk.example.com';

interface VolumeOptions {
  readonly accessMode?: string;
  readonly labels?: Labels;
  readonly nodeAffinity?: object;
}

function addBoundClaim({ objects }: Draft, name: string, options: VolumeOptions = {}): void {
  const { accessMode = 'ReadWriteOnce', labels, nodeAffinity } = options;
  const size = { storage: '1Gi' };
  objects.push(
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name, labels },
      spec: {
        capacity: size,
        accessModes: [accessMode],
        csi: { driver: DRIVER, volumeHandle: name },
        claimRef: { namespace: 'a', name },
        nodeAffinity,
      },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { namespace: 'a', name, annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } },
      spec: { accessModes: [accessMode], resources: { requests: size }, volumeName: name },
      status: { phase: 'Bound' },
    },
  );
}

function mount(pod: CasePod, claimName: string): void {
  const earlier = (pod.spec?.['volumes'] ?? []) as object[];
  specify(pod, { volumes: [...earlier, { name: claimName, persistentVolumeClaim: { claimName } }] });
}

function inOwnNamespace(pods: readonly CasePod[]): readonly CasePod[] {
  return pods.filter(({ name }) => name.startsWith('a/'));
}

/** Bound to zones by node affinity or by the older label. */
export function zonalVolume(draft: Draft): void {
  const values = draft.dice.some(ZONES, 1, 2);
  const nodeSelectorTerms = [{ matchExpressions: [{ key: ZONE, operator: 'In', values }] }];
  const options = draft.dice.chance(0.6)
    ? { nodeAffinity: { required: { nodeSelectorTerms } } }
    : { labels: { [ZONE]: values.join('__') } };
  addBoundClaim(draft, 'zonal', options);
  mount(draft.wanted, 'zonal');
}

export function exclusiveVolume(draft: Draft): void {
  addBoundClaim(draft, 'exclusive', { accessMode: 'ReadWriteOncePod' });
  for (const pod of [draft.wanted, ...draft.dice.some(inOwnNamespace(draft.running), 0, 1)]) {
    mount(pod, 'exclusive');
  }
}

/** Pods share some of the volumes, which then count once per node. */
export function volumeLimits(draft: Draft): void {
  const { dice } = draft;
  const claims = ['disk-1', 'disk-2', 'disk-3', 'disk-4'];
  for (const claim of claims) addBoundClaim(draft, claim, { accessMode: 'ReadWriteMany' });
  for (const claim of dice.some(claims, 1, 2)) mount(draft.wanted, claim);
  for (const pod of inOwnNamespace(draft.running)) {
    if (dice.chance(0.8)) mount(pod, dice.one(claims));
  }
  for (const { name } of draft.nodes) {
    const drivers = [{ name: DRIVER, nodeID: name, allocatable: { count: dice.whole(1, 3) } }];
    draft.objects.push({
      apiVersion: 'storage.k8s.io/v1',
      kind: 'CSINode',
      metadata: { name },
      spec: { drivers },
    });
  }
}

/** Claims that wait for their pod, with a few available volumes and perhaps a provisioner. */
export function unboundClaims({ dice, objects, wanted }: Draft): void {
  const size = (): object => ({ storage: dice.one(['1Gi', '1Gi', '5Gi']) });
  const zones = (): object => ({ key: ZONE, values: dice.some(ZONES, 1, 2) });
  const common = { storageClassName: 'disk', accessModes: ['ReadWriteOnce'] };
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'disk' },
    provisioner: dice.one([DRIVER, 'kubernetes.io/no-provisioner']),
    volumeBindingMode: dice.chance(0.9) ? 'WaitForFirstConsumer' : 'Immediate',
    ...(dice.chance(0.7) && { allowedTopologies: [{ matchLabelExpressions: [zones()] }] }),
  };
  const volumes = dice.times(0, 4, (index) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `free-${index}` },
    spec: {
      ...common,
      capacity: size(),
      csi: { driver: DRIVER, volumeHandle: `free-${index}` },
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [{ ...zones(), operator: 'In' }] }] },
      },
    },
    status: { phase: dice.chance(0.9) ? 'Available' : 'Released' },
  }));
  const claims = dice.times(1, 2, (index) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { namespace: 'a', name: `new-${index}` },
    spec: { ...common, resources: { requests: size() } },
    status: { phase: 'Pending' },
  }));
  objects.push(storageClass, ...volumes, ...claims);
  for (const { metadata } of claims) mount(wanted, metadata.name);
}
