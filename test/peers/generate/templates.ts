// A workload that is applied twice. The second time, one detail of its pod template may be written differently.

import { type Dice } from './draft.ts';
import { WORKLOAD_NAMESPACE, type WorkloadCluster } from './workloads.ts';

/** Ways to write one detail. Some mean the same to the API server, and the recording tells which. */
interface Detail {
  readonly of: 'metadata' | 'pod' | 'container';
  readonly ways: readonly object[];
}

/** `undefined` leaves the field out. */
function field(of: Detail['of'], key: string, ...values: readonly unknown[]): Detail {
  return { of, ways: values.map((value) => ({ [key]: value })) };
}

function volume(...sources: readonly object[]): Detail {
  return field('pod', 'volumes', ...sources.map((source) => [{ name: 'data', ...source }]));
}

function variable(...values: readonly object[]): Detail {
  return field('container', 'env', ...values.map((value) => [{ name: 'V', ...value }]));
}

function requests(resource: string, ...amounts: readonly unknown[]): Detail {
  return field('container', 'resources', ...amounts.map((one) => ({ requests: { [resource]: one } })));
}

function probe(key: string, ...more: readonly object[]): Detail {
  return field('container', key, ...more.map((one) => ({ httpGet: { port: 80 }, ...one })));
}

function pulled(image: string): Detail {
  const ways = [undefined, 'Always', 'IfNotPresent'].map((imagePullPolicy) => ({ image, imagePullPolicy }));
  return { of: 'container', ways };
}

const CLAIM = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const claim = (more: object): object => ({
  ephemeral: { volumeClaimTemplate: { spec: { ...CLAIM, ...more } } },
});
const token = (more: object): object => ({
  projected: { sources: [{ serviceAccountToken: { path: 'token', ...more } }] },
});
const ofField = (more: object): object => ({
  valueFrom: { fieldRef: { fieldPath: 'metadata.name', ...more } },
});
const ofLimit = (divisor?: string): object => ({
  valueFrom: { resourceFieldRef: { resource: 'limits.memory', divisor } },
});
const ofSecret = (optional?: boolean): object => ({
  valueFrom: { secretKeyRef: { name: 's', key: 'k', optional } },
});
const helper = (more: object): object => [{ name: 'helper', image: 'helper:1', ...more }];
const ISCSI = { targetPortal: '192.0.2.1:3260', iqn: 'iqn.2001-04.com.example:disk', lun: 0 };

const DETAILS: readonly Detail[] = [
  field('metadata', 'annotations', undefined, {}, { note: '' }, { note: '1' }, { note: '1.0' }),
  field('metadata', 'creationTimestamp', undefined, null),
  field('pod', 'terminationGracePeriodSeconds', undefined, 30, 0, 120),
  field('pod', 'dnsPolicy', undefined, 'ClusterFirst', 'Default'),
  field('pod', 'restartPolicy', undefined, 'Always'),
  field('pod', 'schedulerName', undefined, '', 'default-scheduler', 'other'),
  field('pod', 'securityContext', undefined, {}, { runAsUser: 0 }, { runAsNonRoot: false }),
  field('pod', 'hostNetwork', undefined, false, true),
  field('pod', 'automountServiceAccountToken', undefined, false, true),
  field('pod', 'enableServiceLinks', undefined, false, true),
  field('pod', 'affinity', undefined, null, {}, { nodeAffinity: {} }),
  field('pod', 'nodeSelector', undefined, {}, { disk: '' }),
  field('pod', 'tolerations', undefined, [], [{ key: 'a' }], [{ key: 'a', operator: 'Equal', value: '' }]),
  field('pod', 'priorityClassName', undefined, '', 'high'),
  field('pod', 'initContainers', helper({}), helper({ resources: {} }), helper({ restartPolicy: 'Always' })),
  {
    of: 'pod',
    ways: [{}, { serviceAccount: 'a' }, { serviceAccountName: 'a' }, { serviceAccountName: 'b' }],
  },
  volume({}, { emptyDir: {} }, { emptyDir: { medium: '' } }, { emptyDir: { medium: 'Memory' } }),
  volume(...['1Gi', '1024Mi', '1073741824', '1G'].map((sizeLimit) => ({ emptyDir: { sizeLimit } }))),
  volume(...[undefined, 420, 256].map((defaultMode) => ({ configMap: { name: 'c', defaultMode } }))),
  volume(...[undefined, 420, 0].map((defaultMode) => ({ secret: { secretName: 's', defaultMode } }))),
  volume(...[undefined, '', 'Directory'].map((type) => ({ hostPath: { path: '/data', type } }))),
  volume(
    ...[undefined, false, true].map((readOnly) => ({ persistentVolumeClaim: { claimName: 'c', readOnly } })),
  ),
  volume(...[undefined, false].map((readOnly) => ({ csi: { driver: 'disk.example.com', readOnly } }))),
  volume(
    ...[undefined, 'Always', 'IfNotPresent'].map((pullPolicy) => ({
      image: { reference: 'x:1', pullPolicy },
    })),
  ),
  volume(
    ...[undefined, 'default', 'other'].map((iscsiInterface) => ({ iscsi: { ...ISCSI, iscsiInterface } })),
  ),
  volume(token({}), token({ expirationSeconds: 3600 }), token({ expirationSeconds: 7200 })),
  volume(claim({}), claim({ volumeMode: 'Filesystem' }), claim({ storageClassName: '' })),
  ...['app', 'app:latest', 'app:1', 'registry.example:5000/app', `app@sha256:${'0'.repeat(64)}`].map(pulled),
  variable({}, { value: '' }, { value: '2.1' }, { value: '2.10' }),
  variable(ofField({}), ofField({ apiVersion: 'v1' })),
  variable(ofLimit(), ofLimit('0'), ofLimit('1'), ofLimit('1Mi')),
  variable(ofSecret(), ofSecret(false)),
  requests('cpu', 1, '1', '1000m', 0.5, '500m', '0.4999'),
  requests('memory', '1Gi', '1024Mi', '1073741824', '0.5Gi', '512Mi'),
  requests('memory', '1G', '1000M', '1e9', '1.1Gi', '1181116006400m'),
  field('container', 'resources', undefined, {}, { limits: {} }, { requests: { cpu: 0 } }),
  field('container', 'securityContext', undefined, {}, { privileged: false }, { capabilities: {} }),
  field('container', 'args', undefined, [], [''], ['1000m'], ['1']),
  field('container', 'tty', undefined, false, true),
  field('container', 'lifecycle', undefined, {}, { preStop: { httpGet: { port: 80 } } }),
  field('container', 'terminationMessagePolicy', undefined, 'File', 'FallbackToLogsOnError'),
  field('container', 'terminationMessagePath', undefined, '/dev/termination-log', '/tmp/last'),
  field(
    'container',
    'ports',
    ...[{}, { protocol: 'TCP' }, { hostPort: 0 }, { name: 'web' }].map((one) => [
      { containerPort: 80, ...one },
    ]),
  ),
  probe(
    'readinessProbe',
    {},
    { httpGet: { port: 80, path: '/', scheme: 'HTTP' } },
    { httpGet: { port: 80, path: '/up' } },
  ),
  probe('livenessProbe', {}, { initialDelaySeconds: 0 }, { timeoutSeconds: 1 }, { timeoutSeconds: 5 }),
  probe('startupProbe', {}, { periodSeconds: 0 }, { failureThreshold: 3 }, { failureThreshold: 30 }),
  field(
    'container',
    'readinessProbe',
    ...[undefined, '', 'up'].map((service) => ({ grpc: { port: 80, service } })),
  ),
];

export function templateCase(dice: Dice): WorkloadCluster {
  const kind = dice.one(['Deployment', 'StatefulSet', 'DaemonSet']);
  const others = dice.some(DETAILS, 0, 2).map(({ of, ways }) => ({ of, way: dice.one(ways) }));
  const { of, ways } = dice.one(DETAILS);
  const [first = {}, second = {}] = dice.some(ways, 2);
  const manifestWith = (way: object): NonNullable<WorkloadCluster['applied']> => {
    const written = (part: Detail['of']): object =>
      [...others, { of, way }].reduce((all, one) => (one.of === part ? { ...all, ...one.way } : all), {});
    const labels = { app: 'app' };
    const containers = [{ name: 'main', image: 'app:1', ...written('container') }];
    const template = {
      metadata: { labels, ...written('metadata') },
      spec: { containers, ...written('pod') },
    };
    const spec = {
      ...(kind !== 'DaemonSet' && { replicas: 0 }),
      selector: { matchLabels: labels },
      template,
    };
    return [{ apiVersion: 'apps/v1', kind, metadata: { namespace: WORKLOAD_NAMESPACE, name: 'app' }, spec }];
  };
  const applied = manifestWith(dice.chance(0.15) ? first : second);
  return { nodes: [], pods: [], objects: [], installed: manifestWith(first), applied };
}
