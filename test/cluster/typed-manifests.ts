/** Valid manifests with every field that an answer rests on, and the mistakes that can be made in them. */

type Value = string | number | boolean | null | undefined | readonly Value[] | Manifest;
export interface Manifest {
  readonly [key: string]: Value;
}

export const CLASSES: readonly Manifest[] = [
  { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name: 'high' }, value: 1000 },
];
export const OVERHEAD = { cpu: '250m', memory: '120Mi' };

const container = (name: string, more: Manifest = {}) => ({ name, image: 'example', ...more });
const sized = (request: string, limit: string) => ({
  resources: { requests: { memory: request }, limits: { memory: limit } },
});
const pod = (spec: Manifest, metadata: Manifest = { name: 'web' }) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata,
  spec: { containers: [container('main')], ...spec },
});
const selector = { matchLabels: { app: 'web' }, matchExpressions: [{ key: 'tier', operator: 'Exists' }] };
const nodeTerm = {
  matchExpressions: [
    { key: 'zone', operator: 'In', values: ['a'] },
    { key: 'cores', operator: 'Gt', values: ['4'] },
  ],
  matchFields: [{ key: 'metadata.name', operator: 'NotIn', values: ['n2'] }],
};
const podTerm = {
  topologyKey: 'zone',
  labelSelector: selector,
  namespaces: ['shop'],
  matchLabelKeys: ['hash'],
};
const claim = {
  accessModes: ['ReadWriteOnce'],
  storageClassName: 'fast',
  volumeMode: 'Filesystem',
  resources: { requests: { storage: '1Gi' } },
};
const template = (spec: Manifest = {}) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [container('main', sized('1Gi', '2Gi'))], ...spec },
});
const workload = (kind: string, spec: Manifest = {}) => ({
  apiVersion: 'apps/v1',
  kind,
  metadata: { name: 'web' },
  spec: { selector: { matchLabels: { app: 'web' } }, template: template(), ...spec },
});
const job = { template: template({ restartPolicy: 'Never' }) };

export const VALID: Readonly<Record<string, Manifest>> = {
  resources: pod({
    initContainers: [
      container('setup', sized('1Gi', '2Gi')),
      container('proxy', { restartPolicy: 'Always', startupProbe: { exec: { command: ['true'] } } }),
    ],
    containers: [
      container('main', {
        resources: {
          requests: { cpu: '1', memory: '1Gi', 'ephemeral-storage': '1Gi' },
          limits: { cpu: '2', memory: '2Gi', 'ephemeral-storage': '2Gi' },
        },
      }),
    ],
  }),
  devices: pod({
    containers: [
      container('main', {
        resources: {
          requests: { 'example.com/gpu': '2', 'hugepages-2Mi': '4Mi' },
          limits: { 'example.com/gpu': '2', 'hugepages-2Mi': '4Mi', memory: '1Gi' },
          claims: [{ name: 'gpu' }],
        },
      }),
    ],
    resourceClaims: [{ name: 'gpu', resourceClaimName: 'shared' }],
  }),
  'pod level': pod({
    resources: { requests: { cpu: '1', memory: '2Gi' }, limits: { cpu: '2', memory: '3Gi' } },
    containers: [
      container('main', sized('1Gi', '2Gi')),
      container('side', { resources: { limits: { memory: '512Mi' } } }),
    ],
  }),
  overhead: pod({ runtimeClassName: 'sandbox', overhead: OVERHEAD }),
  priority: pod(
    { priorityClassName: 'high', priority: 1000, preemptionPolicy: 'PreemptLowerPriority' },
    { generateName: 'web-', labels: { app: 'web' } },
  ),
  tolerations: pod({
    nodeSelector: { disk: 'ssd' },
    schedulingGates: [{ name: 'quota' }],
    os: { name: 'linux' },
    tolerations: [
      { key: 'team', operator: 'Equal', value: 'blue', effect: 'NoExecute', tolerationSeconds: 30 },
      { operator: 'Exists' },
    ],
  }),
  'node affinity': pod({
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [nodeTerm] },
        preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 10, preference: nodeTerm }],
      },
    },
  }),
  'pod affinity': pod({
    affinity: {
      podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [podTerm] },
      podAntiAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [
          {
            weight: 10,
            podAffinityTerm: { topologyKey: 'zone', labelSelector: {}, namespaceSelector: selector },
          },
        ],
      },
    },
  }),
  spread: pod({
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        minDomains: 2,
        topologyKey: 'zone',
        whenUnsatisfiable: 'DoNotSchedule',
        labelSelector: selector,
        nodeAffinityPolicy: 'Honor',
        nodeTaintsPolicy: 'Ignore',
      },
    ],
  }),
  ports: pod({
    containers: [container('main', { ports: [{ containerPort: 80, hostPort: 8080, protocol: 'TCP' }] })],
  }),
  'host network': pod({
    hostNetwork: true,
    containers: [container('main', { ports: [{ containerPort: 80, hostPort: 80 }, { containerPort: 81 }] })],
  }),
  volumes: pod({
    volumes: [
      { name: 'cache', emptyDir: { medium: 'Memory', sizeLimit: '1Gi' } },
      { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
      { name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claim } } },
    ],
  }),
  Deployment: workload('Deployment'),
  ReplicaSet: workload('ReplicaSet'),
  DaemonSet: workload('DaemonSet'),
  StatefulSet: workload('StatefulSet'),
  ReplicationController: {
    ...workload('ReplicationController', { selector: { app: 'web' } }),
    apiVersion: 'v1',
  },
  Job: { apiVersion: 'batch/v1', kind: 'Job', metadata: { generateName: 'web-' }, spec: job },
  CronJob: {
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    metadata: { name: 'web' },
    spec: { schedule: '0 * * * *', jobTemplate: { spec: job } },
  },
  claim: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec: claim },
  budget: {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'web' },
    spec: { selector, minAvailable: '50%' },
  },
  class: { ...CLASSES[0], metadata: { name: 'low' }, preemptionPolicy: 'Never', globalDefault: false },
};

const initAbovePod = (more: Manifest = {}) => ({
  resources: { limits: { memory: '3Gi' } },
  initContainers: [container('setup', { ...sized('1Gi', '4Gi'), ...more })],
});

/** Manifests that only one of 1.37 and 1.38 accepts. */
export const SINCE_1_38: Readonly<Record<string, Manifest>> = {
  "an init container's limit above the pod's": pod(initAbovePod()),
  "a sidecar's limit above the pod's": pod(initAbovePod({ restartPolicy: 'Always' })),
  "such a limit in a Deployment's template": workload('Deployment', { template: template(initAbovePod()) }),
  podNetwork: pod({ podNetwork: 'Default' }),
  hostCgroupNamespace: pod({ containers: [container('main', { hostCgroupNamespace: false })] }),
  "a Deployment's scheduling": workload('Deployment', { scheduling: { schedulingPolicy: { basic: {} } } }),
};

/** No answer rests on these, so nodeqos takes a sketch without them, and does not look at their values. */
const UNCHECKED = ['apiVersion', 'kind', 'image', 'schedule', 'startupProbe', 'runtimeClassName'];

const TEXTS = ['', 'Not Valid', 'other', 7];
const AMOUNTS = ['512m', '3Mi', '64Gi', '0', '1500m', '1GB', '-1', 4];
const NUMBERS = [0, -1, 81, 101, 70_000, '1', 1.5];
const WORDS = ['Exists', 'NoSchedule', 'ScheduleAnyway', 'Never', '101%'];

function otherValues(value: Value): readonly Value[] {
  if (typeof value === 'number') return NUMBERS;
  if (typeof value === 'boolean') return ['true'];
  if (typeof value === 'string') {
    if (/^\d+(?:[MG]i|m)?$/.test(value)) return AMOUNTS;
    return /^[A-Z\d]/.test(value) ? [...TEXTS, value.toLowerCase(), ...WORDS] : TEXTS;
  }
  // An item without its dash, or an item twice; a dash too many.
  return isList(value) ? [[], value[0], [...value, value[0]]] : [[value], 'text'];
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** Each variant of a value with one change, and its description. */
export function* variants(value: Value, path = ''): Generator<readonly [change: string, changed: Value]> {
  if (isList(value)) {
    for (const [at, item] of value.entries()) {
      for (const [change, changed] of variants(item, `${path}[${at}]`))
        yield [change, value.with(at, changed)];
      if (typeof item === 'string') yield [`${path}[${at}] = "Not Valid"`, value.with(at, 'Not Valid')];
    }
  } else if (typeof value === 'object' && value !== null) {
    for (const key of Object.keys(value))
      if (!UNCHECKED.includes(key)) yield* fieldVariants(value, key, `${path}.${key}`);
  }
}

function* fieldVariants(owner: Manifest, key: string, path: string): ReturnType<typeof variants> {
  const { [key]: value, ...rest } = owner;
  yield [`${path} left out`, rest];
  for (const typo of [key.slice(0, -1), key.replace(/^./, (first) => first.toUpperCase())])
    yield [`${path} as ${typo}`, { ...rest, [typo]: value }];
  if (typeof value === 'object' && !isList(value)) yield [`${path} flattened`, { ...value, ...rest }];
  for (const other of otherValues(value))
    yield [`${path} = ${JSON.stringify(other)}`, { ...rest, [key]: other }];
  for (const [change, changed] of variants(value, path)) yield [change, { ...rest, [key]: changed }];
}
