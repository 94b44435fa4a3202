import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { demoFiles } from '#agent/tools/demo/demo-node.ts';
import { CertificateAuthority } from '../fakes/peers/certificates.ts';
import { KubeletServer, sendJson } from '../fakes/peers/kubelet-server.ts';
import type { Api } from './api.ts';
import { ControlPlane } from './control-plane.ts';
import { startNodeTunnel } from './node-tunnel.ts';
import { until } from './until.ts';

interface ApiPod {
  readonly metadata: { readonly namespace: string; readonly name: string; readonly uid?: string };
  readonly spec: { readonly priority: number; readonly containers: readonly { readonly name: string }[] };
}

/** From a range for documentation. */
const NODE_ADDRESS = '203.0.113.3';
const MIB = 1024 * 1024;
const CAPACITY_BYTES = 10_240 * MIB;
const DAEMONS_BYTES = 600 * MIB;
const SYSTEM_CLASSES = new Map([
  [2_000_001_000, 'system-node-critical'],
  [2_000_000_000, 'system-cluster-critical'],
]);

/** As a kubelet of 1.34 answers: no kind, and defaults filled in, among them a throttling factor that its gate leaves unused. */
const CONFIGZ = {
  kubeletconfig: {
    staticPodPath: '/etc/kubernetes/manifests',
    cgroupsPerQOS: true,
    cgroupDriver: 'systemd',
    maxPods: 110,
    evictionHard: {
      'imagefs.available': '15%',
      'imagefs.inodesFree': '5%',
      'memory.available': '500Mi',
      'nodefs.available': '10%',
      'nodefs.inodesFree': '5%',
    },
    evictionPressureTransitionPeriod: '5m0s',
    mergeDefaultEvictionSettings: false,
    failSwapOn: true,
    memorySwap: {},
    kubeReserved: { cpu: '100m', memory: '512Mi' },
    enforceNodeAllocatable: ['pods'],
    shutdownGracePeriod: '0s',
    memoryThrottlingFactor: 0.9,
  },
};

export interface ProxiedCluster {
  readonly plane: ControlPlane;
  readonly kubelet: KubeletServer;
  /** The Unix sockets that the pod proxy reaches, by `address:port`. */
  readonly podSockets: Map<string, string>;
  stop(): Promise<void>;
}

/** A control plane with one Node that runs the demo's pods, and whose proxy leads to a fake kubelet. */
export async function startProxiedCluster(name: string): Promise<ProxiedCluster> {
  const folder = mkdtempSync(join(tmpdir(), 'nodeqos-tunnel-'));
  const kubelet = await KubeletServer.start({
    serving: new CertificateAuthority().issue({ commonName: name, use: 'server' }),
  });
  const podSockets = new Map<string, string>();
  const { server, serverFlags } = await startNodeTunnel(folder, NODE_ADDRESS, kubelet.port, podSockets);
  let plane: ControlPlane | undefined;
  const stop = async (): Promise<void> => {
    await plane?.stop();
    await kubelet.stop();
    server.close();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    plane = await ControlPlane.start([], serverFlags);
    await registerNode(plane.api, name, kubelet);
    return { plane, kubelet, podSockets, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function registerNode(api: Api, name: string, kubelet: KubeletServer): Promise<void> {
  const pods = await createPods(api, name);
  kubelet.instead = (response, { url }) => {
    if (url === '/configz') sendJson(response, CONFIGZ);
    else if (url === '/stats/summary') sendJson(response, summaryOf(name, pods));
    else response.writeHead(404).end('404 page not found\n');
  };
  await api.send('POST', '/api/v1/nodes', {
    metadata: { name, labels: { 'kubernetes.io/hostname': name, 'kubernetes.io/os': 'linux' } },
    status: {
      capacity: { cpu: '8', memory: '10Gi', pods: '110' },
      allocatable: { cpu: '7900m', memory: '9228Mi', pods: '110' },
      conditions: [{ type: 'Ready', status: 'True' }],
      addresses: [{ type: 'InternalIP', address: NODE_ADDRESS }],
      daemonEndpoints: { kubeletEndpoint: { Port: kubelet.port } },
      nodeInfo: { kubeletVersion: 'v1.34.1', operatingSystem: 'linux', architecture: 'amd64' },
    },
  });
  // Admission taints a new Node as not ready, and the controller that would undo it is not running.
  await api.send('PATCH', `/api/v1/nodes/${name}`, { spec: { taints: null } });
}

function demoFile(name: string): unknown {
  return JSON.parse(demoFiles().get(name) ?? '');
}

async function createPods(api: Api, nodeName: string): Promise<readonly ApiPod[]> {
  // If this fails for another reason than a duplicate, so does the pod.
  const ensure = async (path: string, name: string, fields: object = {}): Promise<void> => {
    (await api.open('POST', path, { metadata: { name }, ...fields })).resume();
  };
  const created: ApiPod[] = [];
  for (const { metadata, spec } of (demoFile('pods.json') as { items: readonly ApiPod[] }).items) {
    const base = `/api/v1/namespaces/${metadata.namespace}`;
    const priorityClassName = SYSTEM_CLASSES.get(spec.priority) ?? `priority${spec.priority}`;
    await ensure('/api/v1/namespaces', metadata.namespace);
    await ensure(`${base}/serviceaccounts`, 'default');
    await ensure('/apis/scheduling.k8s.io/v1/priorityclasses', priorityClassName, { value: spec.priority });
    const containers = spec.containers.map((container) => ({ ...container, image: container.name }));
    const pod = { metadata, spec: { nodeName, priorityClassName, containers } };
    await until(
      `admission knows the class of ${metadata.name}`,
      async () => (await api.open('POST', `${base}/pods`, pod)).resume().statusCode === 201,
    );
    const containerStatuses = containers.map(({ name, image }) => ({
      name,
      image,
      ready: true,
      state: { running: {} },
      containerID: `containerd://${createHash('sha256').update(`${metadata.name}/${name}`).digest('hex')}`,
    }));
    created.push(
      await api.send('PATCH', `${base}/pods/${metadata.name}/status`, {
        status: { phase: 'Running', containerStatuses },
      }),
    );
  }
  return created;
}

function summaryOf(nodeName: string, listed: readonly ApiPod[]): object {
  const time = new Date().toISOString();
  const usage = demoFile('usage-pressed.json') as Readonly<Record<string, { readonly current: string }>>;
  const total = (parts: readonly { readonly memory: { readonly workingSetBytes: number } }[]): number =>
    parts.reduce((sum, { memory }) => sum + memory.workingSetBytes, 0);
  const pods = listed.map(({ metadata: { namespace, name, uid }, spec }, at) => {
    const containers = spec.containers.map((container) => ({
      name: container.name,
      memory: {
        time,
        workingSetBytes:
          Number.parseInt(usage[`${namespace}/${name}/${container.name}`]?.current ?? '', 10) * MIB,
      },
      rootfs: { time, usedBytes: (at + 1) * 20 * MIB, inodesUsed: 40 + at },
      logs: { time, usedBytes: 3 * MIB, inodesUsed: 2 },
    }));
    return {
      podRef: { namespace, name, uid },
      containers,
      memory: { time, workingSetBytes: total(containers) },
      process_stats: { process_count: 2 + at },
    };
  });
  const memory = (limitBytes: number, workingSetBytes: number): object => ({
    time,
    workingSetBytes,
    availableBytes: limitBytes - workingSetBytes,
  });
  const fs = {
    time,
    capacityBytes: 102_400 * MIB,
    availableBytes: 61_000 * MIB,
    inodes: 6_500_000,
    inodesFree: 6_100_000,
  };
  const node = {
    nodeName,
    memory: memory(CAPACITY_BYTES, total(pods) + DAEMONS_BYTES),
    systemContainers: [{ name: 'pods', memory: memory(CAPACITY_BYTES - 512 * MIB, total(pods)) }],
    fs,
    runtime: { imageFs: fs, containerFs: fs },
    rlimit: { time, maxpid: 4_194_304, curproc: 912 },
  };
  return { node, pods };
}
