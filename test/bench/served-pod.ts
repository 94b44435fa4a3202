import type { ApiObject } from '../fakes/api-server/objects.ts';

interface BarePod {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly containers: readonly object[] };
  readonly status: object;
}

const TIME = '2025-01-01T00:00:00Z';
const numbered = <T>(count: number, one: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => one(index));

/** The pod with what a Deployment and an API server add, about 8 kB. The agent uses little of it, but has to read it all. */
export function servedPod({ metadata, spec, status }: BarePod): ApiObject {
  const app = `${metadata.name}-app`;
  const fieldsV1 = Object.fromEntries(
    numbered(45, (index) => [`k:{"name":"FIELD_${index}"}`, { '.': {}, 'f:name': {}, 'f:value': {} }]),
  );
  const probe = { httpGet: { path: '/healthz', port: 8080, scheme: 'HTTP' }, periodSeconds: 10 };
  return {
    metadata: {
      ...metadata,
      labels: {
        'app.kubernetes.io/name': app,
        'app.kubernetes.io/version': '1',
        'pod-template-hash': '7c5b8d9f6',
      },
      annotations: { 'checksum/config': 'c'.repeat(64), 'prometheus.io/scrape': 'true' },
      ownerReferences: [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: app, uid: app, controller: true }],
      managedFields: ['kube-controller-manager', 'kubelet'].map((manager) => ({
        manager,
        time: TIME,
        fieldsV1,
      })),
    },
    spec: {
      ...spec,
      containers: spec.containers.map((container) => ({
        ...container,
        env: numbered(10, (index) => ({ name: `SETTING_${index}`, value: `${app}-${index}` })),
        livenessProbe: probe,
        readinessProbe: probe,
        volumeMounts: [{ name: 'config', mountPath: '/etc/app', readOnly: true }],
      })),
      volumes: [{ name: 'config', configMap: { name: app } }],
      tolerations: ['not-ready', 'unreachable'].map((key) => ({
        key: `node.kubernetes.io/${key}`,
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: 300,
      })),
    },
    status: {
      ...status,
      startTime: TIME,
      conditions: ['Initialized', 'Ready', 'ContainersReady', 'PodScheduled'].map((type) => ({
        type,
        status: 'True',
        lastTransitionTime: TIME,
      })),
    },
  };
}
