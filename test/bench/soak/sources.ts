// The pod sources of the soak, each with the evictor that goes with it.
import { renameSync, writeFileSync } from 'node:fs';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { EventWrites } from '#test/fakes/api-server/events.ts';
import { Evictions } from '#test/fakes/api-server/eviction.ts';
import type { ApiObject } from '#test/fakes/api-server/objects.ts';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';
import { KubeletServer, sendJson } from '#test/fakes/peers/kubelet-server.ts';
import { FakePodsApi, field } from '#test/fakes/peers/pods-api-server.ts';
import { NODE_NAME } from '../fake-node.ts';
import type { SoakNode, SoakPod } from './soak-node.ts';

export interface Source {
  /** Its part of nodeqos.yaml. */
  readonly settings: object;
  readonly add?: (pod: SoakPod) => void;
  readonly remove?: (pod: SoakPod) => void;
  readonly beforeTick?: () => void;
  readonly isEvicted: (pod: SoakPod) => boolean;
  readonly stop?: () => Promise<void> | void;
}

const REQUEST = '512Mi';

function manifestOf({ namespace, name, uid, qosClass, containerId }: SoakPod): ApiObject {
  const resources = qosClass === 'Burstable' ? { requests: { memory: REQUEST } } : {};
  const owner = { apiVersion: 'batch/v1', kind: 'Job', name, uid, controller: true };
  const status = { name: 'c', containerID: `containerd://${containerId}`, state: { running: {} } };
  return {
    metadata: { namespace, name, uid, ownerReferences: [owner] },
    spec: { nodeName: NODE_NAME, priority: 0, containers: [{ name: 'c', image: 'i', resources }] },
    status: { phase: 'Running', qosClass, containerStatuses: [status] },
  };
}

function podList({ pods }: SoakNode): object {
  return { apiVersion: 'v1', kind: 'PodList', items: [...pods].map(manifestOf) };
}

/** The fields are numbered as in agent/peers/pods-api/wire.ts. */
function encoded({ namespace, name, uid, qosClass, containerId }: SoakPod): Buffer {
  const requests = qosClass === 'Burstable' ? field(2, field(1, 'memory'), field(2, field(1, REQUEST))) : '';
  const status = field(8, field(1, 'c'), field(2, field(2)), field(8, `containerd://${containerId}`));
  return Buffer.concat([
    field(1, field(1, name), field(3, namespace), field(5, uid)),
    field(2, field(2, field(1, 'c'), field(8, requests))),
    field(3, field(1, 'Running'), status, field(9, qosClass)),
  ]);
}

async function api({ root }: SoakNode): Promise<Source> {
  const server = new ApiServer();
  const evictions = new Evictions(server);
  evictions.kubeletMs = undefined;
  new EventWrites(server);
  server.tokens.set(SECRET_TOKEN, AGENT);
  server.store.put('nodes', { metadata: { name: NODE_NAME }, spec: {}, status: {} });
  await server.start();
  writeFileSync(`${root}/kubeconfig`, JSON.stringify(kubeconfigOf(server)));
  return {
    settings: { pods: { source: 'api' }, api: { kubeconfig: '/kubeconfig' } },
    add: (pod) => {
      server.store.put('pods', manifestOf(pod));
    },
    remove: ({ namespace, name, uid }) => {
      evictions.end(namespace, name, uid);
    },
    isEvicted: (pod) => evictions.told.some(({ uid }) => uid === pod.uid),
    stop: () => server.stop(),
  };
}

async function kubelet(node: SoakNode): Promise<Source> {
  const cluster = await api(node);
  const server = await KubeletServer.start({});
  server.instead = (response) => {
    sendJson(response, podList(node));
  };
  return {
    ...cluster,
    settings: { ...cluster.settings, pods: { source: `kubelet:${server.url}` } },
    stop: async () => {
      await server.stop();
      await cluster.stop?.();
    },
  };
}

async function podsApi(node: SoakNode): Promise<Source> {
  const cluster = await api(node);
  const server = await new FakePodsApi().start();
  return {
    ...cluster,
    settings: { ...cluster.settings, pods: { source: `pods-api:${server.socket}` } },
    add: (pod) => {
      cluster.add?.(pod);
      server.send('added', encoded(pod));
    },
    remove: (pod) => {
      cluster.remove?.(pod);
      server.send('deleted', encoded(pod));
    },
    beforeTick: () => {
      server.pods = [...node.pods].map(encoded);
    },
    stop: async () => {
      server.remove();
      await cluster.stop?.();
    },
  };
}

async function cri(): Promise<Source> {
  const server = await FakeCriServer.started();
  const sandboxes = new WeakMap<SoakPod, string>();
  return {
    settings: { pods: { source: `cri:${server.socket}` } },
    add: (pod) => {
      const sandbox = server.pod(pod);
      sandboxes.set(pod, sandbox);
      pod.containerId = server.container(sandbox, { name: pod.name });
    },
    remove: (pod) => {
      server.forget(sandboxes.get(pod) ?? '');
    },
    isEvicted: (pod) => !server.running.includes(pod.name),
    stop: () => {
      server.remove();
    },
  };
}

function file(node: SoakNode): Source {
  const path = `${node.root}/pods.json`;
  return {
    settings: { pods: { source: 'file:/pods.json' } },
    beforeTick: () => {
      writeFileSync(`${path}.new`, JSON.stringify(podList(node)));
      renameSync(`${path}.new`, path);
    },
    isEvicted: (pod) => node.isSet(pod, 'cgroup.kill'),
  };
}

export const SOURCES: Readonly<Record<string, (node: SoakNode) => Promise<Source> | Source>> = {
  api,
  kubelet,
  'pods-api': podsApi,
  cri,
  file,
};
