import { qualifiedNameProblem } from '#config/taints/taint.ts';
import type { ObjectFields } from '../files/fields.ts';
import {
  integer,
  type ManifestFieldCheck,
  type ManifestProblem,
  type ManifestSchema,
  manifestError,
  manifestWarning,
  oneOf,
  repeated,
  text,
  textIncludingEmpty,
  texts,
} from './manifest-schema.ts';
import {
  AFFINITY,
  dnsLabelProblem,
  LABEL_SELECTOR,
  LABELS,
  SPREAD_CONSTRAINT,
  subdomainProblem,
  TOLERATION,
} from './placement-schemas.ts';
import { AMOUNTS, BYTES, CONTAINER_RESOURCES, POD_RESOURCES, podLevelProblems } from './resource-schemas.ts';

// The fields are those of Kubernetes 1.37 and the releases before it. Those of later releases are listed in `added`.

const SHORT_NAME = text(dnsLabelProblem);
const NAME = text(subdomainProblem);
const RESTART_POLICY = text(oneOf('Always', 'OnFailure', 'Never'));
export const PREEMPTION_POLICY = textIncludingEmpty(oneOf('PreemptLowerPriority', 'Never'));

/** The API ignores the names in a template. */
export const TEMPLATE_METADATA: ManifestSchema = {
  fields: { labels: LABELS },
  others: `name generateName namespace annotations uid resourceVersion generation selfLink creationTimestamp
    deletionTimestamp deletionGracePeriodSeconds ownerReferences finalizers managedFields`,
};

export const METADATA: ManifestSchema = {
  ...TEMPLATE_METADATA,
  fields: {
    labels: LABELS,
    // Skip a name that ManifestCheck has copied from generateName, which may end in a dash.
    name: (owner, key, minor) =>
      owner.text(key) === owner.text('generateName') ? [] : NAME(owner, key, minor),
    generateName: text((prefix) => subdomainProblem(prefix.replace(/(?<=.)-$/, 'x'))),
    namespace: SHORT_NAME,
  },
  required: ['name'],
};

const PORT: ManifestSchema = {
  fields: {
    containerPort: integer(1, 65_535),
    hostPort: integer(0, 65_535),
    protocol: text(oneOf('TCP', 'UDP', 'SCTP')),
  },
  others: 'name hostIP',
  required: ['containerPort'],
};

const CONTAINER: ManifestSchema = {
  fields: { name: SHORT_NAME, resources: CONTAINER_RESOURCES, ports: [PORT], restartPolicy: RESTART_POLICY },
  others: `image imagePullPolicy command args workingDir env envFrom resizePolicy restartPolicyRules volumeMounts
    volumeDevices livenessProbe readinessProbe startupProbe lifecycle terminationMessagePath terminationMessagePolicy
    securityContext stdin stdinOnce tty`,
  added: { hostCgroupNamespace: 38 },
  required: ['name'],
};

const INIT_CONTAINER: ManifestSchema = {
  ...CONTAINER,
  rule: (container) =>
    ['livenessProbe', 'readinessProbe', 'startupProbe', 'lifecycle'].flatMap((key) =>
      manifestError(
        container,
        key,
        container.has(key) &&
          container.text('restartPolicy') !== 'Always' &&
          'only a sidecar may have this; add restartPolicy: Always',
      ),
    ),
};

const STORAGE: ManifestSchema = {
  fields: { storage: BYTES },
  required: ['storage'],
  rule: (requests) =>
    manifestError(requests, 'storage', requests.quantity('storage')?.unscaled === 0n && 'write more than 0'),
};

export const CLAIM_SPEC: ManifestSchema = {
  fields: {
    accessModes: texts(oneOf('ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod')),
    resources: { fields: { requests: STORAGE }, others: 'limits', required: ['requests'] },
    selector: LABEL_SELECTOR,
    storageClassName: NAME,
    volumeMode: textIncludingEmpty(oneOf('Filesystem', 'Block')),
  },
  others: 'volumeName dataSource dataSourceRef volumeAttributesClassName',
  required: ['accessModes', 'resources'],
};

/** The API takes any medium; the kubelet then fails to mount the volume. */
const MEDIUM: ManifestFieldCheck = (owner, key) => {
  const medium = owner.text(key) ?? 'Memory';
  return manifestWarning(
    owner,
    key,
    !medium.startsWith('HugePages-') && oneOf('Memory', 'HugePages')(medium),
  );
};

const VOLUME: ManifestSchema = {
  fields: {
    name: SHORT_NAME,
    emptyDir: { fields: { medium: MEDIUM, sizeLimit: BYTES }, others: 'mode' },
    persistentVolumeClaim: {
      fields: { claimName: text(() => undefined) },
      others: 'readOnly',
      required: ['claimName'],
    },
    ephemeral: {
      fields: {
        volumeClaimTemplate: {
          fields: { metadata: TEMPLATE_METADATA, spec: CLAIM_SPEC },
          required: ['spec'],
        },
      },
      required: ['volumeClaimTemplate'],
    },
  },
  others: `hostPath configMap secret projected downwardAPI csi image nfs iscsi fc rbd cephfs glusterfs gitRepo
    awsElasticBlockStore azureDisk azureFile cinder flexVolume flocker gcePersistentDisk photonPersistentDisk
    portworxVolume quobyte scaleIO storageos vsphereVolume`,
  required: ['name'],
  rule: (volume) => {
    const [first, second] = volume.keys().filter((key) => key !== 'name' && volume.has(key));
    return second === undefined
      ? []
      : manifestError(volume, second, `the volume is ${first ?? ''} already; remove one`);
  },
};

const RESOURCE_CLAIM: ManifestSchema = {
  fields: {
    name: SHORT_NAME,
    resourceClaimName: textIncludingEmpty(subdomainProblem),
    resourceClaimTemplateName: textIncludingEmpty(subdomainProblem),
  },
  required: ['name'],
  rule: (claim) =>
    manifestError(
      claim,
      'resourceClaimName',
      claim.has('resourceClaimName') === claim.has('resourceClaimTemplateName') &&
        'state either this or resourceClaimTemplateName',
    ),
};

export const POD_SPEC: ManifestSchema = {
  fields: {
    containers: [CONTAINER],
    initContainers: [INIT_CONTAINER],
    resources: POD_RESOURCES,
    overhead: AMOUNTS,
    priorityClassName: NAME,
    preemptionPolicy: PREEMPTION_POLICY,
    tolerations: [TOLERATION],
    nodeName: NAME,
    nodeSelector: LABELS,
    affinity: AFFINITY,
    topologySpreadConstraints: [SPREAD_CONSTRAINT],
    schedulingGates: [{ fields: { name: text(qualifiedNameProblem) }, required: ['name'] }],
    volumes: [VOLUME],
    resourceClaims: [RESOURCE_CLAIM],
    restartPolicy: RESTART_POLICY,
    os: { fields: { name: text(oneOf('linux', 'windows')) }, required: ['name'] },
  },
  others: `ephemeralContainers priority runtimeClassName schedulerName schedulingGroup workloadRef evictionResponders
    terminationGracePeriodSeconds activeDeadlineSeconds serviceAccountName serviceAccount automountServiceAccountToken
    hostNetwork hostPID hostIPC hostUsers shareProcessNamespace securityContext imagePullSecrets hostname subdomain
    hostnameOverride setHostnameAsFQDN hostAliases dnsPolicy dnsConfig readinessGates enableServiceLinks`,
  added: { podNetwork: 38 },
  required: ['containers'],
  rule: (spec, minor) => {
    const containers = [...spec.maps('containers'), ...spec.maps('initContainers')];
    const runtimeClass = spec.text('runtimeClassName');
    const hasOverhead = spec.map('overhead').keys().length > 0;
    return [
      ...[
        containers,
        spec.maps('volumes'),
        spec.maps('resourceClaims'),
        spec.maps('schedulingGates'),
      ].flatMap((items) => repeated(items, 'name')),
      ...repeated(
        spec.maps('topologySpreadConstraints'),
        'topologyKey',
        (one) => `${one.text('topologyKey') ?? ''} with ${one.text('whenUnsatisfiable') ?? ''}`,
      ),
      ...podLevelProblems(spec, minor),
      ...hostPortProblems(spec),
      ...unknownClaims(spec, containers, minor),
      ...manifestError(
        spec,
        'overhead',
        hasOverhead &&
          runtimeClass === undefined &&
          'overhead comes from a RuntimeClass; add runtimeClassName',
      ),
      ...manifestWarning(
        spec,
        'runtimeClassName',
        runtimeClass !== undefined && !spec.has('overhead') && uncountedOverhead(runtimeClass),
      ).map((problem) => ({ ...problem, uncountedRuntimeClass: runtimeClass })),
    ];
  },
};

function uncountedOverhead(runtimeClass: string): string {
  return `any overhead of RuntimeClass ${runtimeClass} is not counted; copy its overhead.podFixed to overhead, or write overhead: {}`;
}

function hostPortProblems(spec: ObjectFields): readonly ManifestProblem[] {
  const isOnHostNetwork = spec.flag('hostNetwork') === true;
  const numberOf = (port: ObjectFields, key: string): bigint => port.integer(key, 32) ?? 0n;
  const ports = spec.maps('containers').flatMap((container) => container.maps('ports'));
  const differing = ports.filter(
    (port) => isOnHostNetwork && ![0n, numberOf(port, 'containerPort')].includes(numberOf(port, 'hostPort')),
  );
  const taken = (port: ObjectFields): string | undefined => {
    const number = numberOf(port, isOnHostNetwork ? 'containerPort' : 'hostPort');
    const address = port.text('hostIP') ?? '';
    return number === 0n ? undefined : `host port ${address}:${number}/${port.text('protocol') ?? 'TCP'}`;
  };
  return [
    ...differing.flatMap((port) =>
      manifestError(port, 'hostPort', 'with hostNetwork, hostPort must equal containerPort'),
    ),
    // Init containers run one at a time, so each may reuse a host port.
    ...[ports, ...spec.maps('initContainers').map((container) => container.maps('ports'))].flatMap(
      (together) => repeated(together, 'hostPort', taken),
    ),
  ];
}

function unknownClaims(
  spec: ObjectFields,
  containers: readonly ObjectFields[],
  minor: number,
): readonly ManifestProblem[] {
  const names = spec.maps('resourceClaims').map((claim) => claim.text('name') ?? '');
  const known = text(
    names.length === 0 ? (name) => `add ${name} to the pod's resourceClaims` : oneOf(...names),
  );
  return containers.flatMap((container) =>
    container
      .map('resources')
      .maps('claims')
      .flatMap((claim) => known(claim, 'name', minor)),
  );
}
