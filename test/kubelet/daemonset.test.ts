import { isDeepStrictEqual } from 'node:util';
import { beforeAll, expect, it } from 'vitest';
import { Cluster } from '../cluster/cluster.ts';
import { ChartOnNode } from './chart.ts';
import type { KubeletNode } from './kubelet-node.ts';
import { MIB, type Resources, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import { expectResetsRepaired } from './resets.ts';
import { IS_FULL, NODE_TIMEOUT_MS } from './scope.ts';
import { takeMemory } from './shortages.ts';
import { useWholeCluster } from './whole-cluster.ts';

const NAMESPACE = '/api/v1/namespaces/nodeqos';
const SYS_RESOURCE_AND_IPC_LOCK = '0000000001004000';

const MEMORY_MIB = 2048;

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
  cluster = await Cluster.startWhole();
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

/** Applies the manifests and waits until a new agent passes its readiness probe. */
async function rollOut(node: KubeletNode, overlay: string, components: readonly string[]): Promise<void> {
  await node.rollOut(() => cluster.install(overlay, components, OWN));
}

/** A machine whose kernel failed leaves its objects behind. */
async function removeLeftovers(node: KubeletNode, chart: ChartOnNode): Promise<void> {
  await chart.helm('uninstall', 'nodeqos', '--ignore-not-found', '--no-hooks');
  await cluster.plane.kubectl(
    'delete',
    'deployments,jobs,poddisruptionbudgets',
    '--all',
    '--cascade=foreground',
  );
  await node.api.send('DELETE', '/apis/apps/v1/namespaces/nodeqos/daemonsets');
  await node.api.send('DELETE', `${NAMESPACE}/pods?gracePeriodSeconds=0`);
  await cluster.plane.kubectl('delete', '-k', 'systemd/kustomize/overlays/evict', '--ignore-not-found');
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
  'the chart and the manifests write limits, keep them, evict only what helps, and leave nothing, without privilege',
  async () => {
    await useWholeCluster(cluster.plane, MEMORY_MIB, async (node) => {
      const isEnforced = async (): Promise<boolean> => isDeepStrictEqual(await limitsMib(node), ENFORCED_MIB);
      const chart = new ChartOnNode(cluster.plane, node);
      await removeLeftovers(node, chart);
      await node.startPods(WORKLOADS);

      await chart.install('mode=enforce,evict.enabled=true,evict.memoryAvailable=1Gi');
      expect(await limitsMib(node)).toEqual({});
      await chart.expectPageCacheHarmless(1024);

      const restoreFloor = await chart.raiseFloor();
      await chart.install('profile=protect,mode=enforce,conditions=true');
      if (IS_FULL) await chart.expectPageCacheHarmless();
      await expectResetsRepaired(node, 'report');
      const areServicesProtected = async (): Promise<boolean> =>
        Number(await node.machine.succeed('cat /sys/fs/cgroup/system.slice/memory.low')) > 0;
      await node.machine.succeed('systemctl daemon-reload');
      await node.until('the services are protected after a daemon-reload', areServicesProtected);
      await chart.expectCommandsToSeeTheNode();
      if (IS_FULL) await chart.expectNoStandInForBudget();
      await chart.expectJobEvicted();
      await chart.expectCleanRemoval();
      await restoreFloor();

      if (IS_FULL) {
        await rollOut(node, 'dry-run', []);
        await expectUnprivileged(node, 'ro');
      }
      await rollOut(node, 'enforce', ['evict']);
      await expectUnprivileged(node, 'rw');
      await node.until('the limits are written', isEnforced, 2000);
      await node.machine.succeed('systemctl daemon-reload');
      await node.until('the limits are back after a daemon-reload', isEnforced, 2000);
      await expectEviction(node);

      await rollOut(node, 'enforce', ['evict', 'reset']);
      expect(await areServicesProtected()).toBe(false);
      expect(await limitsMib(node)).toEqual({});
    });
  },
  NODE_TIMEOUT_MS,
);
