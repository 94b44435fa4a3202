// The fields that the API server refuses to change, according to its update validation in 1.36 and 1.37. Objects that only kubelets
// and drivers write, such as Nodes and ResourceSlices, are left out.

import { compareQuantities, parseQuantity } from '#config/numbers/quantity.ts';
import { asList, asRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';

/** Two versions of an object: the one in the file, and the one in the cluster. */
export interface Versions {
  readonly applied: PlainValue;
  readonly installed: PlainValue;
}

export interface ImmutableField {
  /** Keys, separated by dots. */
  readonly path: string;
  /**
   * The value that an omitted field means (null for none). It is given only for fields that nobody but the object's author sets.
   * The API server or an admission plugin may add to any other field, so only the parts that the file declares are compared.
   */
  readonly valueIfOmitted?: PlainValue;
  /** Reduces the field to the part that cannot change. */
  readonly fixedPart?: (value: PlainValue) => PlainValue;
  /** Whether the API server makes an exception for this update. */
  readonly mayChange?: (versions: Versions) => boolean;
}

export function valueAtPath(object: PlainValue | undefined, path: string): PlainValue | undefined {
  return path.split('.').reduce((value, key) => valueAt(asRecord(value), key), object);
}

/** Makes a number and a bigint comparable. Empty for anything but a string, a number or a boolean. */
export function scalarText(value: PlainValue | undefined): string {
  return value === undefined || typeof value === 'object' ? '' : String(value);
}

function without(...keys: readonly string[]): (value: PlainValue) => PlainValue {
  return (value) =>
    Object.fromEntries(Object.entries(asRecord(value) ?? {}).filter(([key]) => !keys.includes(key)));
}

function ofEachItem(part: (item: PlainValue) => PlainValue): (list: PlainValue) => PlainValue {
  return (list) => (asList(list) ?? []).map(part);
}

/** A field that may be set once. */
function onceSet(path: string): ImmutableField {
  return { path, mayChange: ({ installed }) => valueAtPath(installed, path) === undefined };
}

/** `basic` or `gang`. */
function policyName(policy: PlainValue): PlainValue {
  return valueAtPath(policy, 'gang') === undefined ? 'basic' : 'gang';
}

/** `single` or `all`, which 1.36 calls Pod and PodGroup. */
function disruptionModeName(mode: PlainValue): PlainValue {
  return mode === 'PodGroup' || valueAtPath(mode, 'all') !== undefined ? 'all' : 'single';
}

const OF_GROUPS: readonly ImmutableField[] = [
  { path: 'spec.parentCompositePodGroupName', valueIfOmitted: null },
  { path: 'spec.workloadRef', valueIfOmitted: null },
  { path: 'spec.podGroupTemplateRef', valueIfOmitted: null },
  { path: 'spec.schedulingPolicy', fixedPart: policyName },
  { path: 'spec.schedulingConstraints', valueIfOmitted: null },
  { path: 'spec.resourceClaims', valueIfOmitted: null },
  { path: 'spec.disruptionMode', valueIfOmitted: 'Pod', fixedPart: disruptionModeName },
  { path: 'spec.priorityClassName' },
  { path: 'spec.priority' },
  { path: 'spec.preemptionPolicy' },
];

/** A gang's minimum is immutable only in the API version of 1.36. */
function hasAdjustableMinimum({ applied }: Versions): boolean {
  return valueAtPath(applied, 'apiVersion') !== 'scheduling.k8s.io/v1alpha2';
}

/** A suspended Job's template counts as mutable, since the parts that may change depend on the release and its feature gates. */
function isSuspended({ installed }: Versions): boolean {
  return valueAtPath(installed, 'spec.suspend') === true;
}

function scalesIndexedJob({ applied }: Versions): boolean {
  return (
    valueAtPath(applied, 'spec.completionMode') === 'Indexed' &&
    scalarText(valueAtPath(applied, 'spec.completions')) ===
      scalarText(valueAtPath(applied, 'spec.parallelism') ?? 1)
  );
}

const OF_JOBS: readonly ImmutableField[] = [
  { path: 'spec.template', mayChange: isSuspended },
  { path: 'spec.selector' },
  { path: 'spec.completions', mayChange: scalesIndexedJob },
  { path: 'spec.completionMode', valueIfOmitted: 'NonIndexed' },
  { path: 'spec.backoffLimitPerIndex', valueIfOmitted: null },
  { path: 'spec.managedBy' },
  { path: 'spec.podFailurePolicy' },
  { path: 'spec.successPolicy' },
  { path: 'spec.scheduling', fixedPart: without('schedulingPolicy') },
  { path: 'spec.scheduling.schedulingPolicy', fixedPart: policyName },
];

function isGated({ installed }: Versions): boolean {
  return (asList(valueAtPath(installed, 'spec.schedulingGates')) ?? []).length > 0;
}

const OF_PODS: readonly ImmutableField[] = [
  { path: 'spec.containers', fixedPart: ofEachItem(without('image')) },
  { path: 'spec.initContainers', fixedPart: ofEachItem(without('image')) },
  { path: 'spec.nodeSelector', mayChange: isGated },
  { path: 'spec.affinity.nodeAffinity', mayChange: isGated },
  { path: 'spec.affinity', fixedPart: without('nodeAffinity') },
  { path: 'spec.priorityClassName' },
  {
    path: 'spec',
    fixedPart: without(
      ...['containers', 'initContainers', 'nodeSelector', 'affinity', 'priorityClassName'],
      ...['tolerations', 'schedulingGates', 'activeDeadlineSeconds'],
    ),
  },
];

function isBound({ installed }: Versions): boolean {
  return valueAtPath(installed, 'status.phase') === 'Bound';
}

/** A bound claim may grow or, after a failed expansion, lower its request to any size above its current capacity. */
function growsBoundClaim(versions: Versions): boolean {
  const request = 'spec.resources.requests.storage';
  const wanted = parseQuantity(scalarText(valueAtPath(versions.applied, request)));
  const exceeds = (path: string): boolean => {
    const size = parseQuantity(scalarText(valueAtPath(versions.installed, path)));
    return wanted.ok && size.ok && compareQuantities(wanted.value, size.value) > 0;
  };
  return isBound(versions) && (exceeds(request) || exceeds('status.capacity.storage'));
}

const OF_VOLUME_CLAIMS: readonly ImmutableField[] = [
  { path: 'spec.resources', mayChange: growsBoundClaim },
  { path: 'spec.volumeAttributesClassName', mayChange: isBound },
  { path: 'spec.accessModes' },
  { path: 'spec.volumeMode', valueIfOmitted: 'Filesystem' },
  { path: 'spec.selector', valueIfOmitted: null },
  { path: 'spec.dataSource' },
  { path: 'spec.dataSourceRef' },
  onceSet('spec.storageClassName'),
  onceSet('spec.volumeName'),
];

const OF_VOLUMES: readonly ImmutableField[] = [
  { path: 'spec.csi', fixedPart: without('controllerExpandSecretRef') },
  ...['hostPath', 'local', 'nfs', 'iscsi', 'fc'].map((source) => ({ path: `spec.${source}` })),
  { path: 'spec.volumeMode', valueIfOmitted: 'Filesystem' },
  onceSet('spec.nodeAffinity'),
];

/** The versions of resource.k8s.io nest a request differently, so they cannot be compared. */
const DEVICE_CLAIM_SPEC: ImmutableField = {
  path: 'spec',
  mayChange: ({ applied, installed }) =>
    valueAtPath(applied, 'apiVersion') !== valueAtPath(installed, 'apiVersion'),
};

/** The selector is compared only if both versions have one. A hand-written workload may lack it, although the API requires it. */
const SELECTOR: ImmutableField = {
  path: 'spec.selector',
  valueIfOmitted: null,
  mayChange: ({ applied, installed }) =>
    [applied, installed].some((one) => valueAtPath(one, 'spec.selector') === undefined),
};

export const IMMUTABLE_FIELDS: ReadonlyMap<string, readonly ImmutableField[]> = new Map<
  string,
  readonly ImmutableField[]
>([
  [
    'PriorityClass',
    [
      { path: 'value', valueIfOmitted: 0 },
      { path: 'preemptionPolicy', valueIfOmitted: 'PreemptLowerPriority' },
    ],
  ],
  [
    'PodGroup',
    [...OF_GROUPS, { path: 'spec.schedulingPolicy.gang.minCount', mayChange: hasAdjustableMinimum }],
  ],
  ['CompositePodGroup', [...OF_GROUPS, { path: 'spec.schedulingPolicy.gang.minGroupCount' }]],
  ['Pod', OF_PODS],
  ['Job', OF_JOBS],
  ['Deployment', [SELECTOR]],
  ['ReplicaSet', [SELECTOR]],
  ['DaemonSet', [SELECTOR]],
  [
    'StatefulSet',
    [
      SELECTOR,
      { path: 'spec.serviceName', valueIfOmitted: null },
      { path: 'spec.podManagementPolicy', valueIfOmitted: 'OrderedReady' },
      { path: 'spec.volumeClaimTemplates', fixedPart: ofEachItem(without('apiVersion', 'kind', 'status')) },
      {
        path: 'spec.volumeClaimTemplates',
        valueIfOmitted: [],
        fixedPart: ofEachItem((claim) => valueAtPath(claim, 'metadata.name') ?? null),
      },
    ],
  ],
  [
    'Service',
    [
      {
        path: 'spec.clusterIP',
        mayChange: ({ applied, installed }) =>
          [applied, installed].some((one) => (valueAtPath(one, 'spec.clusterIP') ?? '') === ''),
      },
    ],
  ],
  ['RuntimeClass', [{ path: 'handler' }]],
  [
    'ResourceQuota',
    [
      {
        path: 'spec.scopes',
        valueIfOmitted: [],
        fixedPart: (scopes) => (asList(scopes) ?? []).map(scalarText).toSorted(),
      },
    ],
  ],
  ['PersistentVolumeClaim', OF_VOLUME_CLAIMS],
  ['PersistentVolume', OF_VOLUMES],
  [
    'StorageClass',
    [
      { path: 'provisioner' },
      { path: 'parameters', valueIfOmitted: null },
      { path: 'reclaimPolicy', valueIfOmitted: 'Delete' },
      { path: 'volumeBindingMode', valueIfOmitted: 'Immediate' },
    ],
  ],
  [
    'CSIDriver',
    [
      { path: 'spec.attachRequired', valueIfOmitted: true },
      { path: 'spec.volumeLifecycleModes', valueIfOmitted: ['Persistent'] },
    ],
  ],
  ['ResourceClaim', [DEVICE_CLAIM_SPEC]],
  ['ResourceClaimTemplate', [DEVICE_CLAIM_SPEC]],
]);
