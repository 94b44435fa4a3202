// The main job as a user sets it up: the systemd service or the chart with the default profile, on a node as kubeadm leaves it.

import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm } from '../cluster/helm.ts';
import { readmeCommand, readmeSettings } from '../docs/readme.ts';
import {
  allowForSlowMachine,
  INSTALL,
  packageFiles,
  serviceLog,
  typeIn,
  unpack,
  untilLogged,
} from './installed-service.ts';
import { KubeletNode } from './kubelet-node.ts';
import { MIB } from './objects.ts';
import {
  DATA,
  dropDataFromCache,
  expectJobsToComplete,
  FILE_MIB,
  JOBS,
  type Job,
  nodeJob,
  writeDataFiles,
} from './ordinary-jobs.ts';
import { readValues } from './read-values.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import {
  expectedValues,
  KUBELET_CONF,
  NODE,
  PODS,
  THRESHOLD_MIB,
  untilValues,
  valuesOf,
  workloadOf,
  writeKubeletConf,
} from './stock-node.ts';
import { useWholeCluster } from './whole-cluster.ts';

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

/** Returns once the agent runs, in dry-run. */
async function installAsInReadme(node: KubeletNode): Promise<void> {
  await allowForSlowMachine(node);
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

/** No pod or container has a memory.high, including those of this job. */
async function expectNoThrottle(node: KubeletNode, { name }: Job): Promise<void> {
  const { pods } = await readValues(node);
  const highs = pods.flatMap(({ pod, cgroup, containers }) =>
    Object.entries({ pod: cgroup, ...containers }).map(
      ([part, { files }]) => `${pod.metadata.name} ${part} ${files['memory.high']}`,
    ),
  );
  expect(highs).toContain(`${name} job-0 max`);
  expect(highs.filter((line) => !line.endsWith(' max'))).toEqual([]);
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

/**
 * The service starts first, without a factor of its own. The kubelet comes later, with a drop-in directory that sets one. Under
 * `protection: kubelet` that factor counts whether or not the kubelet's gate is on.
 */
async function expectToFollowLateKubelet(node: KubeletNode, capacityBytes: number): Promise<void> {
  const dropIn = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    memoryThrottlingFactor: 0.6,
  };
  await node.machine.succeed(`
    mkdir -p /etc/nodeqos/nodeqos.yaml.d
    echo 'memoryQos: {protection: kubelet}' >/etc/nodeqos/nodeqos.yaml.d/50-protection.yaml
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
        await expectJobsToComplete(node, IS_LONG ? JOBS : JOBS.slice(0, 1), 'Soft', (job) =>
          expectNoThrottle(node, job),
        );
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

it.runIf(IS_LONG)(
  'under the chart with the example values, no container has a memory.high, and every ordinary job and a Node.js program complete',
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await useWholeCluster(plane, 2048, async (node) => {
      await writeDataFiles(node);
      const options = [
        '-n',
        'nodeqos',
        '--create-namespace',
        '-f',
        'examples/helm-values.yaml',
        '--set',
        'mode=enforce',
      ];
      const agent = await node.rollOut(() => helm(plane.folder, 'install', 'nodeqos', CHART, ...options));
      const jobs = [...JOBS, nodeJob(agent.spec.containers[0].image)];
      await expectJobsToComplete(node, jobs, 'Soft', (job) => expectNoThrottle(node, job));
    });
  },
  NODE_TIMEOUT_MS,
);
