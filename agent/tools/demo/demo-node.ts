/** A demo container: its requests and limits, and its usage in MiB before and during memory pressure. */
interface DemoContainer {
  readonly name: string;
  readonly memory?: string;
  readonly memoryLimit?: string;
  readonly cpu?: string;
  readonly cpuLimit?: string;
  readonly calmMiB: number;
  readonly pressureMiB?: number;
}

interface DemoPod {
  readonly namespace: string;
  readonly name: string;
  readonly priority: number;
  readonly isStatic?: boolean;
  readonly statefulSet?: string;
  readonly containers: readonly DemoContainer[];
}

/** A shop's worker node: daemons, a database, web services, search, batch jobs and a notebook. */
const PODS: readonly DemoPod[] = [
  pod('kube-system', 'kube-proxy-x7k2p', 2_000_001_000, [{ name: 'kube-proxy', cpu: '100m', calmMiB: 38 }]),
  pod('kube-system', 'coredns-wm4tz', 2_000_000_000, [
    { name: 'coredns', memory: '70Mi', memoryLimit: '170Mi', cpu: '100m', calmMiB: 44 },
  ]),
  pod('kube-system', 'metrics-server-0', 2_000_000_000, [
    { name: 'metrics-server', memory: '200Mi', cpu: '100m', calmMiB: 96 },
  ]),
  {
    ...pod('kube-system', 'nginx-proxy-n7', 2_000_001_000, [
      { name: 'nginx-proxy', memory: '32Mi', cpu: '25m', calmMiB: 24 },
    ]),
    isStatic: true,
  },
  pod('metrics', 'node-exporter-b4fzd', 0, [
    { name: 'node-exporter', memory: '32Mi', memoryLimit: '64Mi', cpu: '50m', calmMiB: 22 },
  ]),
  pod('metrics', 'prometheus-agent-0', 0, [
    { name: 'agent', memory: '400Mi', memoryLimit: '800Mi', cpu: '200m', calmMiB: 372, pressureMiB: 418 },
  ]),
  pod('shop', 'postgres-0', 100_000, [
    {
      name: 'postgres',
      memory: '1Gi',
      memoryLimit: '1Gi',
      cpu: '1',
      cpuLimit: '1',
      calmMiB: 870,
      pressureMiB: 930,
    },
  ]),
  pod('shop', 'cart-redis-0', 100_000, [
    { name: 'redis', memory: '256Mi', memoryLimit: '256Mi', cpu: '250m', cpuLimit: '250m', calmMiB: 188 },
  ]),
  pod('shop', 'checkout-tq2lp', 100_000, [
    { name: 'checkout', memory: '384Mi', memoryLimit: '384Mi', cpu: '500m', cpuLimit: '500m', calmMiB: 290 },
    { name: 'mesh-proxy', memory: '64Mi', memoryLimit: '64Mi', cpu: '100m', cpuLimit: '100m', calmMiB: 41 },
  ]),
  pod('shop', 'catalog-4mzxk', 10_000, [
    { name: 'catalog', memory: '256Mi', memoryLimit: '1Gi', cpu: '250m', calmMiB: 310, pressureMiB: 420 },
  ]),
  pod('search', 'elastic-data-1', 10_000, [
    { name: 'elastic', memory: '1Gi', memoryLimit: '2Gi', cpu: '1', calmMiB: 980, pressureMiB: 1010 },
  ]),
  pod('data', 'spark-executor-17', 0, [
    { name: 'executor', memory: '512Mi', memoryLimit: '2Gi', cpu: '500m', calmMiB: 540, pressureMiB: 1680 },
  ]),
  pod('data', 'nightly-report-q7d2x', -10, [
    { name: 'report', memory: '300Mi', cpu: '100m', calmMiB: 240, pressureMiB: 1190 },
  ]),
  pod('team-lab', 'notebook-alice', 0, [{ name: 'jupyter', calmMiB: 210, pressureMiB: 1470 }]),
  pod('ci', 'runner-build-4711', 0, [{ name: 'build', calmMiB: 160, pressureMiB: 340 }]),
];

/** The node's KubeletConfiguration: a soft threshold before the hard one, and no Memory QoS. */
const KUBELET = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
kubeReserved: {memory: 100Mi}
evictionHard: {memory.available: 400Mi}
mergeDefaultEvictionSettings: true
evictionSoft: {memory.available: 800Mi}
evictionSoftGracePeriod: {memory.available: 1m30s}
`;

/** The demo's own KubeletConfiguration, which turns on all three Memory QoS files. */
export const MEMORY_QOS_KUBELET: string = `${KUBELET}memoryReservationPolicy: TieredReservation
memoryThrottlingFactor: 0.9
`;

/** The container that leaks in the demo. */
export const LEAK = { pod: 'shop/recommender-0', container: 'app', mibPerSecond: 100n } as const;

/** The leaking pod has no memory limit. It starts within its request, so it ranks low for eviction until it has grown. */
export const LEAKING_POD: DemoPod = {
  ...pod('shop', 'recommender-0', 0, [{ name: LEAK.container, memory: '512Mi', cpu: '250m', calmMiB: 400 }]),
  statefulSet: 'recommender',
};

/** The node's memory. */
export const DEMO_MEMORY = '8Gi';

/** The node of the first scene. The backup reads about three times as much as fits beside the database. */
export const BACKUP = {
  memory: '2Gi',
  database: 'shop/postgres-0/postgres',
  reader: 'ops/backup/tar',
  mibPerSecond: 200n,
  seconds: 10,
} as const;

/** The pods and the usage of that node, by file name. Most of the database's memory is page cache. */
export function backupFiles(): ReadonlyMap<string, string> {
  const database = PODS.filter(({ name }) => name === 'postgres-0');
  const pods = [...database, pod('ops', 'backup', 0, [{ name: 'tar', calmMiB: 10 }])];
  const usageByContainer = {
    [BACKUP.database]: { anon: '100Mi', file: '800Mi' },
    [BACKUP.reader]: { anon: '10Mi' },
  };
  return new Map([
    ['backup-pods.json', json({ apiVersion: 'v1', kind: 'PodList', items: pods.map(document) })],
    ['backup-usage.json', json(usageByContainer)],
  ]);
}

/** The files that the demo starts from, by name. */
export function demoFiles(...extraPods: readonly DemoPod[]): ReadonlyMap<string, string> {
  const pods = [...PODS, ...extraPods];
  const calm = usage(pods, 8, 0.5, ({ calmMiB }) => calmMiB);
  return new Map([
    ['pods.json', json({ apiVersion: 'v1', kind: 'PodList', items: pods.map(document) })],
    ['kubelet.yaml', KUBELET],
    ['usage-calm.json', json(calm)],
    ['usage-pressed.json', json(usage(pods, 32, 1, ({ calmMiB, pressureMiB }) => pressureMiB ?? calmMiB))],
  ]);
}

function pod(
  namespace: string,
  name: string,
  priority: number,
  containers: readonly DemoContainer[],
): DemoPod {
  return { namespace, name, priority, containers };
}

function document({ namespace, name, priority, isStatic, statefulSet, containers }: DemoPod): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      namespace,
      name,
      ownerReferences: statefulSet && [
        { apiVersion: 'apps/v1', kind: 'StatefulSet', name: statefulSet, uid: statefulSet, controller: true },
      ],
      ...(isStatic === true ? { annotations: { 'kubernetes.io/config.source': 'file' } } : {}),
    },
    spec: {
      nodeName: 'n7',
      priority,
      containers: containers.map((container) => ({
        name: container.name,
        resources: {
          requests: { memory: container.memory, cpu: container.cpu },
          limits: { memory: container.memoryLimit, cpu: container.cpuLimit },
        },
      })),
    },
  };
}

/**
 * Builds the contents of a `--usage` file. Usage is mostly anonymous memory: 1/`fileShare` of it is page cache, and `inactiveShare`
 * of that cache is inactive. The file for memory pressure has little page cache, all of it inactive.
 */
function usage(
  pods: readonly DemoPod[],
  fileShare: number,
  inactiveShare: number,
  mebibytes: (container: DemoContainer) => number,
): Readonly<Record<string, object>> {
  const entries = pods.flatMap(({ namespace, name, containers }) =>
    containers.map((container) => {
      const current = mebibytes(container);
      const file = Math.floor(current / fileShare);
      return [
        `${namespace}/${name}/${container.name}`,
        {
          current: `${current}Mi`,
          anon: `${Math.floor(current * 0.99) - file}Mi`,
          file: `${file}Mi`,
          inactiveFile: `${Math.floor(file * inactiveShare)}Mi`,
        },
      ] as const;
    }),
  );
  return Object.fromEntries(entries);
}

function json(value: object): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
