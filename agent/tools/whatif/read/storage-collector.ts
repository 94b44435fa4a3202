import { podName } from '#agent/decide/pods/pod.ts';
import type {
  ClusterStorage,
  CsiDriver,
  CsiNode,
  CsiVolume,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageCapacity,
  StorageClass,
  VolumeAttachment,
  VolumeProperties,
} from '#agent/model/storage.ts';
import { ObjectFields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, namespacedName, requiredName } from '#agent/observe/files/manifest-objects.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { quantityToInteger, ZERO } from '#config/numbers/quantity.ts';
import { readLabelSelector, readNodeTerms } from './selectors.ts';

/** The API group of each storage kind. */
export const STORAGE_KINDS: ReadonlyMap<string, string> = new Map([
  ['PersistentVolumeClaim', ''],
  ['PersistentVolume', ''],
  ['StorageClass', 'storage.k8s.io'],
  ['CSINode', 'storage.k8s.io'],
  ['CSIDriver', 'storage.k8s.io'],
  ['CSIStorageCapacity', 'storage.k8s.io'],
  ['VolumeAttachment', 'storage.k8s.io'],
]);

/** Collects the storage objects of a snapshot. */
export class StorageCollector implements ClusterStorage {
  readonly claims = new Map<string, PersistentVolumeClaim>();
  readonly volumes = new Map<string, PersistentVolume>();
  readonly classes = new Map<string, StorageClass>();
  readonly csiNodes = new Map<string, CsiNode>();
  readonly csiDrivers = new Map<string, CsiDriver>();
  readonly capacities: StorageCapacity[] = [];
  readonly attachments: VolumeAttachment[] = [];

  /** Adds an object of one of STORAGE_KINDS. Throws InvalidFieldError. */
  add(kind: string, object: ObjectFields): void {
    const name = requiredName(object, kind);
    const spec = object.map('spec');
    switch (kind) {
      case 'PersistentVolumeClaim': {
        const claim = readClaim(object);
        this.claims.set(podName(claim), claim);
        break;
      }
      case 'PersistentVolume':
        this.volumes.set(name, readVolume(name, object));
        break;
      case 'StorageClass':
        this.classes.set(name, readClass(name, object));
        break;
      case 'CSINode':
        this.csiNodes.set(name, { name, limits: new Map(spec.maps('drivers').map(readLimit)) });
        break;
      case 'CSIDriver':
        this.csiDrivers.set(name, {
          name,
          reportsCapacity: spec.flag('storageCapacity') === true,
          mustBeInstalled: spec.flag('preventPodSchedulingIfMissing') === true,
        });
        break;
      case 'CSIStorageCapacity':
        this.capacities.push(readCapacity(object));
        break;
      case 'VolumeAttachment':
        this.attachments.push({
          nodeName: spec.text('nodeName'),
          volumeName: spec.map('source').text('persistentVolumeName'),
        });
        break;
    }
  }
}

/**
 * The storage after these claims are created (unless they already exist), and after admission has assigned the default
 * StorageClass.
 */
export function withCreatedClaims(
  storage: ClusterStorage,
  created: readonly ManifestObject[],
): ClusterStorage {
  const [defaultClass] = [...storage.classes.values()]
    .filter(({ defaultSinceMs }) => defaultSinceMs !== undefined)
    .sort(NEWEST_DEFAULT_FIRST);
  const claims = [
    ...created.map(({ value, path }) => readClaim(new ObjectFields(value, path))),
    ...storage.claims.values(),
  ];
  const admitted = (claim: PersistentVolumeClaim): PersistentVolumeClaim =>
    claim.takesDefaultClass ? { ...claim, storageClassName: defaultClass?.name } : claim;
  return { ...storage, claims: new Map(claims.map((claim) => [podName(claim), admitted(claim)])) };
}

/** Validates the claims and returns them unchanged. Throws InvalidFieldError if one is malformed. */
export function checkedClaims(claims: readonly ManifestObject[]): readonly ManifestObject[] {
  for (const { value, path } of claims) readClaim(new ObjectFields(value, path));
  return claims;
}

const NEWEST_DEFAULT_FIRST = orderedBy<StorageClass>(
  reversed(byNumber(({ defaultSinceMs = 0 }) => defaultSinceMs)),
  byText(({ name }) => name),
);

function readProperties(object: ObjectFields, size: ObjectFields): VolumeProperties {
  const metadata = object.map('metadata');
  const spec = object.map('spec');
  return {
    storageClassName:
      metadata.map('annotations').text('volume.beta.kubernetes.io/storage-class') ??
      spec.text('storageClassName'),
    attributesClassName: spec.text('volumeAttributesClassName'),
    accessModes: spec.textItems('accessModes'),
    volumeMode: spec.text('volumeMode') ?? 'Filesystem',
    sizeBytes: quantityToInteger(size.quantity('storage') ?? ZERO),
    phase: object.map('status').text('phase'),
    terminating: metadata.has('deletionTimestamp'),
  };
}

function readClaim(object: ObjectFields): PersistentVolumeClaim {
  const spec = object.map('spec');
  const properties = readProperties(object, spec.map('resources').map('requests'));
  return {
    ...namespacedName(object, 'PersistentVolumeClaim'),
    ...properties,
    takesDefaultClass:
      (properties.storageClassName ?? spec.text('volumeName')) === undefined &&
      spec.plain('storageClassName') !== '',
    volumeName: spec.text('volumeName'),
    selector: readLabelSelector(spec, 'selector'),
    selectedNode: object.map('metadata').map('annotations').text('volume.kubernetes.io/selected-node'),
  };
}

function readVolume(name: string, object: ObjectFields): PersistentVolume {
  const spec = object.map('spec');
  const claim = spec.map('claimRef');
  return {
    name,
    ...readProperties(object, spec.map('capacity')),
    labels: object.map('metadata').texts('labels'),
    nodeTerms: readNodeTerms(spec.map('nodeAffinity'), 'required'),
    claim: spec.has('claimRef') ? `${claim.text('namespace') ?? ''}/${claim.text('name') ?? ''}` : undefined,
    csi: readCsiVolume(spec),
  };
}

/** In-tree disks count against the limit of the CSI driver that replaced them. */
const MIGRATED_DISKS = [
  { source: 'awsElasticBlockStore', id: 'volumeID', provisioner: 'aws-ebs', driver: 'ebs.csi.aws.com' },
  { source: 'gcePersistentDisk', id: 'pdName', provisioner: 'gce-pd', driver: 'pd.csi.storage.gke.io' },
  { source: 'azureDisk', id: 'diskURI', provisioner: 'azure-disk', driver: 'disk.csi.azure.com' },
  { source: 'cinder', id: 'volumeID', provisioner: 'cinder', driver: 'cinder.csi.openstack.org' },
  { source: 'portworxVolume', id: 'volumeID', provisioner: 'portworx-volume', driver: 'pxd.portworx.com' },
] as const;

function readCsiVolume(spec: ObjectFields): CsiVolume | undefined {
  const driver = spec.map('csi').text('driver');
  if (driver !== undefined) return { driver, handle: spec.map('csi').text('volumeHandle') ?? '' };
  const disk = MIGRATED_DISKS.find(({ source }) => spec.has(source));
  return disk && { driver: disk.driver, handle: spec.map(disk.source).text(disk.id) ?? '' };
}

function readClass(name: string, object: ObjectFields): StorageClass {
  const provisioner = object.text('provisioner');
  const migrated = MIGRATED_DISKS.find((disk) => `kubernetes.io/${disk.provisioner}` === provisioner);
  const metadata = object.map('metadata');
  const isDefault = ['storageclass.kubernetes.io', 'storageclass.beta.kubernetes.io'].some(
    (prefix) => metadata.map('annotations').plain(`${prefix}/is-default-class`) === 'true',
  );
  const nodeTerms = object.maps('allowedTopologies').map((term) => ({
    matchExpressions: term
      .maps('matchLabelExpressions')
      .map((one) => ({ key: one.text('key') ?? '', operator: 'In', values: one.textItems('values') })),
    matchFields: [],
  }));
  return {
    name,
    provisioner:
      provisioner === 'kubernetes.io/no-provisioner' ? undefined : (migrated?.driver ?? provisioner),
    waitsForConsumer: object.text('volumeBindingMode') === 'WaitForFirstConsumer',
    defaultSinceMs: isDefault ? (metadata.timeMs('creationTimestamp') ?? Number.MAX_SAFE_INTEGER) : undefined,
    nodeTerms: nodeTerms.length === 0 ? undefined : nodeTerms,
  };
}

function readLimit(driver: ObjectFields): readonly [string, number | undefined] {
  const count = driver.map('allocatable').integer('count', 32);
  return [driver.text('name') ?? '', count === undefined ? undefined : Number(count)];
}

function readCapacity(object: ObjectFields): StorageCapacity {
  const capacity = object.quantity('capacity');
  const size = object.quantity('maximumVolumeSize') ?? capacity;
  return {
    storageClassName: object.text('storageClassName'),
    nodeSelector: readLabelSelector(object, 'nodeTopology'),
    maxVolumeBytes: size && quantityToInteger(size),
    capacityBytes: capacity && quantityToInteger(capacity),
  };
}
