// The main job as a user sets it up: the systemd service with the default profile, on a node as kubeadm leaves it.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import { readmeCommand, readmeSettings } from '../docs/readme.ts';
import { INSTALL, PACKAGE, packageFiles, serviceLog, unpack, untilLogged } from './installed-service.ts';
import { KubeletNode } from './kubelet-node.ts';
import { MIB, type Workload } from './objects.ts';
import { DATA, dropDataFromCache, expectJobsToComplete, FILE_MIB, writeDataFiles } from './ordinary-jobs.ts';
import { readValues } from './read-values.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';

/** The README's. */
const FACTOR = 0.8;
const RESERVED_MIB = 300;
const THRESHOLD_MIB = 150;
const KUBELET_CONF = '/etc/kubernetes/kubelet.conf';

const NODE = {
  name: WHOLE_CLUSTER_NODE,
  hostname: 'rack-4-slot-2',
  linux: '6.1',
  memoryMib: 2048,
  driver: 'systemd',
  runtime: 'runc',
  flags: [`--hostname-override=${WHOLE_CLUSTER_NODE}`, `--system-reserved=memory=${RESERVED_MIB}Mi`],
  configuration: {
    readOnlyPort: 0,
    authentication: {
      anonymous: { enabled: false },
      x509: { clientCAFile: '/host/ca.crt' },
      webhook: { enabled: false },
    },
    evictionHard: { 'memory.available': `${THRESHOLD_MIB}Mi` },
  },
} as const;

const PODS = [
  { name: 'db', requestMib: 128, limitMib: 128, priority: 1000 },
  { name: 'web', requestMib: 90, limitMib: 100, priority: 0 },
  { name: 'cache', requestMib: 32, priority: 1000 },
  { name: 'batch', requestMib: 0, priority: 0 },
] as const;

function workloadOf({ name, requestMib, limitMib, priority }: (typeof PODS)[number]): Workload {
  const amounts = (mib?: number) => (mib ? { cpu: '100m', memory: `${mib}Mi` } : undefined);
  const containers = [
    { name: 'main', resources: { requests: amounts(requestMib), limits: amounts(limitMib) } },
  ];
  return { name, spec: { containers, priorityClassName: priority === 0 ? undefined : 'important' } };
}

/** memory.min, memory.low and memory.high of kubepods, its tiers, and each pod and container. */
async function valuesOf(node: KubeletNode): Promise<Record<string, string>> {
  const { tiers, pods } = await readValues(node);
  const cgroups = [
    ...tiers.map((tier) => [/(\w+)\.slice$/.exec(tier.path)?.[1], tier] as const),
    ...pods.flatMap(({ pod: { metadata }, cgroup, containers }) => [
      [metadata.name, cgroup] as const,
      [`${metadata.name}/main`, containers['main']] as const,
    ]),
  ];
  return Object.fromEntries(
    cgroups.map(([name, cgroup]) => [
      name,
      ['min', 'low', 'high'].map((file) => cgroup?.files[`memory.${file}`]).join(' '),
    ]),
  );
}

/** `protection: safe` keeps a tenth of a Guaranteed container's limit free, and lets the protection of parents follow usage. */
function expectedValues(capacityBytes: number, factor = FACTOR) {
  const allocatableMib = capacityBytes / MIB - RESERVED_MIB;
  const inPages = (mib: number) => Math.floor((mib * MIB) / 4096) * 4096;
  const high = (requestMib: number, limitMib: number) =>
    inPages(requestMib + factor * (limitMib - requestMib));
  const values = (minMib: number, lowMib: number, highBytes?: number) =>
    `${inPages(minMib)} ${inPages(lowMib)} ${highBytes ?? 'max'}`;
  const known = {
    besteffort: values(0, 0),
    db: expect.stringMatching(/^[1-9]\d* 0 max$/),
    'db/main': values(128 * 0.9, 0),
    batch: values(0, 0),
    'batch/main': values(0, 0, high(0, allocatableMib)),
  };
  const untouched = ['burstable', 'web', 'web/main', 'cache', 'cache/main'].map((name) => [
    name,
    values(0, 0),
  ]);
  return {
    fromRuntime: { ...known, ...Object.fromEntries(untouched), kubepods: expect.stringMatching(/^[1-9]/) },
    all: {
      ...known,
      kubepods: expect.stringMatching(/^[1-9]\d* [1-9]\d* max$/),
      burstable: expect.stringMatching(/^0 [1-9]\d* max$/),
      web: values(0, 90),
      'web/main': values(0, 90, high(90, 100)),
      cache: values(0, 32),
      'cache/main': values(0, 32, high(32, allocatableMib)),
    },
  };
}

async function untilValues(node: KubeletNode, expected: object): Promise<void> {
  await expect.poll(() => valuesOf(node), { timeout: 240_000, interval: 3000 }).toEqual(expected);
}

/** Gives the kubelet's kubeconfig a client certificate, which is where its Node's name is. */
async function writeKubeletConf(plane: ControlPlane, { machine }: KubeletNode): Promise<void> {
  const reachable = JSON.parse(readFileSync(join(machine.shared, 'kubeconfig'), 'utf8'));
  const { users } = JSON.parse(plane.kubeletKubeconfig(NODE.name));
  writeFileSync(join(machine.shared, 'kubelet.conf'), JSON.stringify({ ...reachable, users }));
  await machine.succeed(`install -m 600 /host/kubelet.conf ${KUBELET_CONF}`);
}

async function expectAgreementWithConfigz(plane: ControlPlane, node: KubeletNode): Promise<void> {
  const { stdout } = await plane.kubectl('get', '--raw', `/api/v1/nodes/${NODE.name}/proxy/configz`);
  const { kubeletconfig: configz } = JSON.parse(stdout);
  expect(configz).toMatchObject({ authentication: { anonymous: { enabled: false } } });
  expect(configz.readOnlyPort ?? 0).toBe(0);
  const threshold = configz.evictionHard['memory.available'];
  const hasThreshold = expect.arrayContaining([
    expect.objectContaining({
      signal: 'memory.available',
      value: expect.objectContaining({ quantity: Number.parseInt(threshold, 10) * MIB }),
    }),
  ]);
  expect(await node.nodeqos('check')).toMatchObject({
    effective: {
      evictionThresholds: hasThreshold,
      systemReserved: configz.systemReserved,
    },
  });
  expect(await node.nodeqos('status')).toMatchObject({ thresholds: hasThreshold });
  expect(await findingsOf(node)).toMatchObject({
    'memory-room': expect.stringContaining(`threshold of ${threshold}`),
    'kubelet-node': 'ok: agrees with the configuration',
    'pods-source': `ok: auto: api, for the pods of node ${NODE.name}`,
  });
}

async function findingsOf(node: KubeletNode): Promise<Record<string, string>> {
  const { checks } = await node.nodeqos('doctor');
  return Object.fromEntries(checks.map(({ id, state, found }) => [id, `${state}: ${found}`]));
}

/** Runs a script as root in the package's directory, with a stand-in for sudo, which the machine lacks. */
async function typeIn({ machine }: KubeletNode, script: string): Promise<void> {
  await machine.succeed(`cd ${PACKAGE}; PATH=/opt/guest:$PATH; sudo() { "$@"; }\n${script}`);
}

/** Returns once the agent runs, in dry-run. */
async function installAsInReadme(node: KubeletNode): Promise<void> {
  // A minute's timeout allows for a slow machine.
  await node.machine.succeed(`
    mkdir -p /etc/nodeqos/nodeqos.yaml.d
    echo 'api: {deadline: 60s}' >/etc/nodeqos/nodeqos.yaml.d/90-slow.yaml`);
  await typeIn(node, readmeCommand('install.js --kubeconfig'));
  await typeIn(node, readmeCommand('systemctl'));
  await untilLogged(node, /starts \(dry-run/);
  await typeIn(node, `grep -q 'nodeqos\\[' <(timeout 30 ${readmeCommand('journalctl')})`);
}

async function expectRanking(node: KubeletNode): Promise<void> {
  const { order } = await node.nodeqos('rank');
  expect(order.map(({ name, request, priority }) => `${name} ${request / MIB} ${priority}`).sort()).toEqual(
    PODS.map(({ name, requestMib, priority }) => `${name} ${requestMib} ${priority}`).sort(),
  );
}

function servicesLow({ machine }: KubeletNode): Promise<number> {
  return machine.succeed('cat /sys/fs/cgroup/system.slice/memory.low').then(Number);
}

/** With the kubelet stopped and the agent restarted, the page cache of one pod meets the kubelet's threshold for kubepods. */
async function expectNoEvictionWithoutKubelet(node: KubeletNode): Promise<void> {
  const { machine } = node;
  const { pods } = await readValues(node);
  const procsOf = (name: string) => {
    const { cgroup, containers } = pods.find(({ pod }) => pod.metadata.name === name) ?? {};
    return `/sys/fs/cgroup/${cgroup?.path}/${containers?.['main']?.path}/cgroup.procs`;
  };
  const processes = `cat ${PODS.map(({ name }) => procsOf(name)).join(' ')}`;
  const before = await machine.succeed(processes);
  await dropDataFromCache(node);
  // A smaller kubepods spares reading a file of more than a gigabyte.
  await machine.succeed(`
    systemctl stop kubelet
    systemctl restart nodeqos
    cd /sys/fs/cgroup
    cp kubepods.slice/memory.max /run/pods-limit
    echo $(($(cat kubepods.slice/memory.current) + ${(2 * FILE_MIB + THRESHOLD_MIB / 3) * MIB})) >kubepods.slice/memory.max
    sh -c 'echo $$ >${procsOf('cache')}; for pass in 1 2 3; do cat ${DATA}/first ${DATA}/second; done >/dev/null'`);
  const patiently = { timeout: 240_000, interval: 3000 };
  await expect.poll(() => serviceLog(node), patiently).toMatch(/would evict .*allocatableMemory/);
  await machine.succeed('sleep 10; cat /run/pods-limit >/sys/fs/cgroup/kubepods.slice/memory.max');
  expect(await serviceLog(node)).toContain('api.kubeconfig says that this node has a kubelet');
  expect(await serviceLog(node)).not.toContain('evicting');
  expect((await node.pods()).filter(({ metadata }) => metadata.deletionTimestamp)).toEqual([]);
  expect(await machine.succeed(processes)).toBe(before);
}

/** The service starts first, without a factor of its own. The kubelet comes later, with a drop-in directory that sets one. */
async function expectToFollowLateKubelet(node: KubeletNode, capacityBytes: number): Promise<void> {
  const dropIn = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    memoryThrottlingFactor: 0.6,
  };
  await node.machine.succeed(`
    sed -i /throttlingFactor/d /etc/nodeqos/nodeqos.yaml
    systemctl restart nodeqos
    mkdir /etc/kubernetes/conf.d
    echo '${JSON.stringify(dropIn)}' >/etc/kubernetes/conf.d/10-factor.conf
    UNIT=late-kubelet bash /app/guest/start-kubelet.sh ${NODE.flags.join(' ')} --config-dir=/etc/kubernetes/conf.d`);
  const startMs = performance.now();
  await untilValues(node, expectedValues(capacityBytes, dropIn.memoryThrottlingFactor).all);
  console.log(
    `every value was right ${Math.round((performance.now() - startMs) / 1000)} s after the kubelet's start`,
  );
}

it(
  'the service, set up as in the README, writes every value and harms no pod, with the kubelet running or stopped',
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await plane.kubectl('create', 'priorityclass', 'important', '--value=1000');
    await KubeletNode.use(plane, { ...NODE, files: packageFiles(plane) }, async (node) => {
      try {
        await node.startPods(PODS.map(workloadOf));
        const capacityBytes = Number.parseInt((await node.facts()).capacity, 10) * 1024;
        const expected = expectedValues(capacityBytes);
        const original = await valuesOf(node);
        await unpack(node);
        await writeKubeletConf(plane, node);
        await writeDataFiles(node);

        await installAsInReadme(node);
        expect(await valuesOf(node)).toEqual(original);
        await node.machine.succeed(`cat >/etc/nodeqos/nodeqos.yaml <<'EOF'\n${readmeSettings()}EOF`);
        await untilValues(node, expected.all);
        await expectRanking(node);
        await expectAgreementWithConfigz(plane, node);
        expect(await servicesLow(node)).toBeGreaterThan(0);
        await expectJobsToComplete(node);
        await typeIn(node, readmeCommand('install.js --remove'));
        expect(await servicesLow(node)).toBe(0);
        expect(await valuesOf(node)).toEqual(original);

        await node.machine.succeed(`${INSTALL} && systemctl enable --now nodeqos`);
        await untilLogged(node, /are left as they are; set api\.kubeconfig/);
        await untilValues(node, expected.fromRuntime);
        expect((await findingsOf(node))['plan-values-left']).toMatch(/^warning: /);
        await node.machine.succeed(`${INSTALL} --kubeconfig ${KUBELET_CONF}`);
        await untilValues(node, expected.all);
        expect(await serviceLog(node)).not.toMatch(/ClusterRole|no manifest of a static pod|different name/);

        await expectNoEvictionWithoutKubelet(node);
        if (IS_LONG) await expectToFollowLateKubelet(node, capacityBytes);
      } finally {
        console.log(await serviceLog(node));
      }
    });
  },
  NODE_TIMEOUT_MS,
);
