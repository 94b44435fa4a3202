import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { beforeAll, expect, it } from 'vitest';
import { Cluster } from '../cluster/cluster.ts';
import { builtImage } from '../package/support/built.ts';
import { adminKubeconfig, KubeletNode, type NodeOptions } from './kubelet-node.ts';
import { isReady, MIB, type Pod, type Resources, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import { expectResetsRepaired } from './resets.ts';
import { IS_FULL, NODE_TIMEOUT_MS } from './scope.ts';
import { takeMemory } from './shortages.ts';

const NAMESPACE = '/api/v1/namespaces/nodeqos';
const SYS_RESOURCE_AND_IPC_LOCK = '0000000001004000';

const NODE: NodeOptions = {
  name: 'worker',
  linux: '6.1',
  memoryMib: 2048,
  driver: 'systemd',
  runtime: 'runc',
  configuration: { featureGates: { MemoryQoS: false } },
};

/** The settings of an operator's own kustomization. */
const OWN = {
  configMapGenerator: [
    {
      name: 'nodeqos',
      namespace: 'nodeqos',
      behavior: 'merge',
      literals: [
        '80-memory.yaml=memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.5}',
        // The shortage outlasts the first eviction.
        '81-eviction.yaml=eviction: {withinRequests: never, thresholds: {hard: {memory.available: 700Mi}}}',
      ],
    },
  ],
};

function holding(name: string, usageMib: number, resources: Resources): Workload {
  const command = [
    '/bin/busybox',
    'sh',
    '-ec',
    `fallocate -l ${usageMib}M /dev/shm/held; exec sleep 1000000`,
  ];
  return { name, spec: { containers: [{ name: 'main', command, resources }] } };
}

const WORKLOADS = [
  holding('database', 50, { limits: { cpu: '5m', memory: '96Mi' } }),
  holding('report', 40, { requests: { memory: '16Mi' }, limits: { memory: '128Mi' } }),
];

const ENFORCED_MIB = {
  'database memory.min': 96,
  'database/main memory.min': 96,
  'report memory.low': 16,
  'report/main memory.low': 16,
  'report/main memory.high': 72,
};

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start();
  return () => cluster.stop();
});

/** Every Memory QoS value of the workloads that is not the kernel's default. */
async function limitsMib(node: KubeletNode): Promise<Readonly<Record<string, number>>> {
  const cgroups = (await readValues(node)).pods.flatMap(({ pod, cgroup, containers }) => [
    { name: pod.metadata.name, files: cgroup.files },
    { name: `${pod.metadata.name}/main`, files: containers['main']?.files },
  ]);
  const limits = cgroups.flatMap(({ name, files }) =>
    ['memory.min', 'memory.low', 'memory.high'].map(
      (file) => [`${name} ${file}`, Number(files?.[file]) / MIB] as const,
    ),
  );
  return Object.fromEntries(limits.filter(([, mib]) => mib > 0));
}

/** Applies the manifests and waits until a new agent passes its readiness probe. It stands in for the scheduler. */
async function rollOut(
  node: KubeletNode,
  overlay: string,
  components: readonly string[],
  own: object = OWN,
): Promise<void> {
  const agents = (): Promise<readonly Pod[]> => node.api.list<Pod>(`${NAMESPACE}/pods`);
  const earlier = (await agents()).map(({ metadata }) => metadata.uid);
  await cluster.install(overlay, components, own);
  await publishAuthority();
  const agent = async (): Promise<Pod | undefined> =>
    (await agents()).find(({ metadata }) => !earlier.includes(metadata.uid));
  const { name } = (await node.until('the DaemonSet has a new pod', agent)).metadata;
  await node.api.send('POST', `${NAMESPACE}/pods/${name}/binding`, {
    metadata: { name },
    target: { name: node.name },
  });
  await node.until(`${name} is ready`, async () =>
    isReady(await node.api.send<Pod>('GET', `${NAMESPACE}/pods/${name}`)),
  );
}

/** A service account's volume needs this ConfigMap, whose controller does not run here. */
async function publishAuthority(): Promise<void> {
  const { api } = cluster.plane;
  const name = 'kube-root-ca.crt';
  if ((await api.status(`${NAMESPACE}/configmaps/${name}`)) === 200) return;
  const authority = atob(adminKubeconfig(cluster.plane).clusters[0].cluster['certificate-authority-data']);
  await api.send('POST', `${NAMESPACE}/configmaps`, { metadata: { name }, data: { 'ca.crt': authority } });
}

/** What the kernel says of the agent's process. */
async function expectUnprivileged({ machine }: KubeletNode, cgroupAccess: 'ro' | 'rw'): Promise<void> {
  const facts = await machine.succeed("cd /proc/$(pgrep -of 'nodeqos run'); cat status mounts");
  for (const line of [
    `CapEff:\t${SYS_RESOURCE_AND_IPC_LOCK}`,
    `CapBnd:\t${SYS_RESOURCE_AND_IPC_LOCK}`,
    'NoNewPrivs:\t1',
    'Seccomp:\t2',
    ' / overlay ro,',
    ` /host/sys/fs/cgroup cgroup2 ${cgroupAccess},`,
  ]) {
    expect(facts).toContain(line);
  }
}

async function expectEviction(node: KubeletNode): Promise<void> {
  await node.machine.succeed(
    takeMemory(await node.until('the kubelet has statistics', () => node.summary()), 450),
  );
  await node.until(
    'the kubelet has removed a pod',
    async () => (await node.pods()).length < WORKLOADS.length,
  );
  expect((await node.pods()).map(({ metadata }) => metadata.name)).toEqual(['database']);
  await node.machine.succeed('rm /ballast/taken');
  const isAudited = async (): Promise<boolean> =>
    (await node.machine.run(`grep '"kind":"eviction".*"name":"report"' /var/lib/nodeqos/audit.jsonl`))
      .status === 0;
  await node.until('the audit log has the eviction', isAudited);
}

it(
  'the image and the manifests write limits, keep them, evict and reset beside the kubelet, without privilege',
  async () => {
    const image = builtImage();
    await KubeletNode.use(cluster.plane, { ...NODE, files: [image] }, async (node) => {
      const isEnforced = async (): Promise<boolean> => isDeepStrictEqual(await limitsMib(node), ENFORCED_MIB);
      // A machine whose kernel failed leaves its DaemonSet behind.
      await node.api.send('DELETE', '/apis/apps/v1/namespaces/nodeqos/daemonsets');
      await node.api.send('DELETE', `${NAMESPACE}/pods?gracePeriodSeconds=0`);
      await node.machine.succeed(`ctr -n k8s.io images import /app/${basename(image)}`);
      await node.startPods(WORKLOADS);
      if (IS_FULL) {
        await rollOut(node, 'dry-run', []);
        await expectUnprivileged(node, 'ro');
      }
      expect(await limitsMib(node)).toEqual({});

      await rollOut(node, 'protect', [], {});
      await expectResetsRepaired(node, 'report');

      await rollOut(node, 'enforce', ['evict']);
      await expectUnprivileged(node, 'rw');
      await node.until('the limits are written', isEnforced, 2000);
      await node.machine.succeed('systemctl daemon-reload');
      await node.until('the limits are back after a daemon-reload', isEnforced, 2000);
      await expectEviction(node);

      await rollOut(node, 'enforce', ['evict', 'reset']);
      expect(await limitsMib(node)).toEqual({});
    });
  },
  NODE_TIMEOUT_MS,
);
