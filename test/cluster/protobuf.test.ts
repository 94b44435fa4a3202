import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { PodsApi } from '#agent/peers/pods-api/pods-api.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { podOf } from '../fakes/memory-qos/planning.ts';
import { FakePodsApi } from '../fakes/peers/pods-api-server.ts';
import { ControlPlane } from './control-plane.ts';

const PODS = '/api/v1/namespaces/default/pods';
const SAMPLE = new URL('../fixtures/protobuf-pods.json', import.meta.url);
const TIME = '2026-03-01T10:00:00Z';

const amounts = (request: string, limit: string): object => ({
  requests: { memory: request, cpu: '250m' },
  limits: { memory: limit, cpu: '1' },
});
const container = (name: string, more: object = {}): object => ({ name, image: 'x', ...more });
const statusOf = (name: string, more: object): object => ({
  name,
  image: 'x',
  containerID: `containerd://${name}1`,
  ...more,
});
const OOM_KILLED = { terminated: { exitCode: 137, reason: 'OOMKilled', startedAt: TIME, finishedAt: TIME } };

/** In the order of their names. `status` is written after the rest. */
const RICH = [
  { metadata: { name: 'bare' }, spec: { containers: [container('a')] }, status: {} },
  {
    metadata: {
      name: 'busy',
      labels: { app: 'shop', empty: '' },
      annotations: { 'nodeqos.dev/evict': 'never', other: 'größer' },
      finalizers: ['example.com/kept'],
      ownerReferences: [
        { apiVersion: 'v1', kind: 'ConfigMap', name: 'other', uid: 'u-1', controller: false },
        { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'shop-1', uid: 'u-2', controller: true },
      ],
    },
    spec: {
      nodeName: 'n1',
      priorityClassName: 'low',
      priority: -5,
      runtimeClassName: 'sandbox',
      overhead: { memory: '120Mi' },
      terminationGracePeriodSeconds: 0,
      tolerations: [
        { operator: 'Exists' },
        { key: 'a', value: 'b', effect: 'NoExecute', tolerationSeconds: 0 },
        { key: 'c', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: -(2 ** 40) },
      ],
      volumes: [
        { name: 'disk', emptyDir: {} },
        { name: 'shm', emptyDir: { medium: 'Memory', sizeLimit: '1.5Gi' } },
        { name: 'host', hostPath: { path: '/tmp' } },
        { name: 'map', configMap: { name: 'm' } },
        { name: 'git', gitRepo: { repository: 'r' } },
        { name: 'secret', secret: { secretName: 's' } },
      ],
      initContainers: [
        container('setup', { resources: amounts('1e9', '2G') }),
        container('proxy', {
          restartPolicy: 'Always',
          ports: [{ containerPort: 53, hostPort: 53, protocol: 'UDP' }],
        }),
      ],
      containers: [
        container('app', {
          env: [{ name: 'A', value: 'b' }],
          ports: [{ containerPort: 80 }, { containerPort: 443, hostPort: 8443, hostIP: '127.0.0.1' }],
          resources: {
            requests: { memory: '100Mi', cpu: '0' },
            limits: { 'example.com/gpu': '1', 'hugepages-2Mi': '4Mi', 'ephemeral-storage': '1Ti' },
          },
        }),
      ],
    },
    status: {
      phase: 'Running',
      startTime: TIME,
      conditions: [
        { type: 'PodResizePending', status: 'True', reason: 'Deferred' },
        { type: 'PodResizeInProgress', status: 'True' },
      ],
      initContainerStatuses: [
        statusOf('setup', { state: { terminated: { exitCode: 0 } } }),
        statusOf('proxy', { state: { running: {} } }),
      ],
      containerStatuses: [
        statusOf('app', {
          restartCount: 3,
          lastState: OOM_KILLED,
          allocatedResources: { memory: '90Mi' },
          resources: amounts('80Mi', '1Gi'),
        }),
      ],
      ephemeralContainerStatuses: [statusOf('debug', { state: OOM_KILLED })],
    },
  },
  {
    metadata: {
      name: 'mirror',
      annotations: {
        'kubernetes.io/config.mirror': 'abc',
        'kubernetes.io/config.hash': 'abc',
        'kubernetes.io/config.source': 'file',
      },
    },
    spec: {
      nodeName: 'n1',
      priority: 0,
      hostNetwork: true,
      resources: amounts('1Gi', '2Gi'),
      containers: [
        container('a', { ports: [{ containerPort: 2379 }] }),
        container('b', { resources: amounts('1500m', '1Gi') }),
      ],
    },
    status: {
      phase: 'Pending',
      conditions: [{ type: 'PodResizePending', status: 'True', reason: 'Infeasible' }],
    },
  },
];

let plane: ControlPlane;
let kubelet: FakePodsApi;
beforeAll(async () => {
  [plane, kubelet] = await Promise.all([ControlPlane.startBare(), new FakePodsApi().start()]);
});
afterAll(async () => {
  kubelet.remove();
  await plane.stop();
});

/** After the magic number come the type, then the object as Pod.Marshal gives it, which is what a kubelet sends. */
function outOfEnvelope(envelope: Buffer): Buffer {
  let at = 6 + envelope.readUInt8(5) + 1;
  let length = 0;
  for (let shift = 0, byte = 128; byte >= 128; shift += 7) {
    byte = envelope.readUInt8(at++);
    length += (byte % 128) << shift;
  }
  return envelope.subarray(at, at + length);
}

it('a pod that a real API server encodes as protobuf is read like its JSON', async () => {
  const { api } = plane;
  // Field ownership is most of a pod's bytes, and one empty entry clears it.
  const unmanaged = { metadata: { managedFields: [{}] } };
  await api.send('POST', '/apis/node.k8s.io/v1/runtimeclasses', {
    metadata: { name: 'sandbox' },
    handler: 'runsc',
    overhead: { podFixed: { memory: '120Mi' } },
  });
  for (const { metadata, spec } of RICH) await api.send('POST', PODS, { metadata, spec });
  await api.send('PATCH', `${PODS}/busy/ephemeralcontainers`, {
    spec: { ephemeralContainers: [container('debug')] },
  });
  for (const { metadata, status } of RICH) {
    await api.send('PATCH', `${PODS}/${metadata.name}/status`, { status });
    await api.send('PATCH', `${PODS}/${metadata.name}`, unmanaged);
  }
  await api.send('DELETE', `${PODS}/busy`);
  const pods = await api.list<PlainRecord>(PODS);
  kubelet.pods = await Promise.all(
    RICH.map(async ({ metadata }) => outOfEnvelope(await api.protobuf(`${PODS}/${metadata.name}`))),
  );

  const source = new PodsApi({ socket: kubelet.socket, deadlineMs: 60_000, clock: systemClock });
  const listed = await source.list(new AbortController().signal);
  source.close();
  expect(listed.pods).toEqual(pods.map(podOf));
  expect(listed.pods[1]).toMatchObject({
    terminating: true,
    priority: -5,
    isResizeDeferred: true,
    containers: { length: 4 },
  });
  if (process.env['UPDATE'] === '1') {
    const sample = pods.map((json, index) => ({ json, protobuf: kubelet.pods[index]?.toString('base64') }));
    writeFileSync(SAMPLE, `${JSON.stringify(sample, undefined, 2)}\n`);
  }
});
