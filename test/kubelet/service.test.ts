// The systemd service under `profile: protect` beside a kubelet, set up as docs/reference/service.md says.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import { runScript } from '../cluster/helm.ts';
import { INSTALL, packageFiles, serviceLog, unpack, untilLogged } from './installed-service.ts';
import { KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, MIB, type Pod } from './objects.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';

const TAINT = 'nodeqos.dev/memory-pressure:NoSchedule';
const KUBEPODS = '/sys/fs/cgroup/kubepods.slice';
const THRESHOLD_MIB = 100;
const BATCH = { replicas: 2, mib: 170 };
/** Growth counts only in the second half of a pod's life. */
const REST_MS = 60_000;

/** The pods get about 700Mi. They run short while the machine does not, so its page cache and speed decide nothing. */
const NODE = {
  name: WHOLE_CLUSTER_NODE,
  linux: '6.1',
  memoryMib: 2048,
  driver: 'systemd',
  runtime: 'runc',
  configuration: {
    featureGates: { MemoryQoS: false },
    systemReserved: { memory: '1300Mi' },
    evictionHard: { 'memory.available': `${THRESHOLD_MIB}Mi` },
  },
} as const;

/**
 * Takes $1 MiB at once, and then grows by about 5 MiB a second to the goal in /ballast/POD.goal. Its memory is an unlinked
 * file on a tmpfs, which is quick to fill in these machines and is freed when the process ends.
 */
const GROWER = `
trap 'exit 0' TERM
exec 3>/ballast/$POD
rm /ballast/$POD
taken=$1
fallocate -l $((taken << 20)) /proc/1/fd/3 || exit 1
until [ -s /ballast/$POD.goal ]; do sleep 1; done
read goal </ballast/$POD.goal
while [ $taken -lt $goal ]; do
  fallocate -o $((taken << 20)) -l $((2 << 20)) /proc/1/fd/3 && taken=$((taken + 2))
  sleep 0.3
done
: >/ballast/$POD.full
while :; do sleep 1; done`;

/** The spec names no node, so the pod goes through the scheduler. */
function growerSpec(startMib: number): object {
  const container = {
    name: 'main',
    image: 'localhost/busybox:1',
    imagePullPolicy: 'Never',
    command: ['/bin/busybox', 'sh', '-c', GROWER, 'grower', String(startMib)],
    env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    resources: { requests: { memory: '16Mi' } },
    volumeMounts: [{ name: 'ballast', mountPath: '/ballast' }],
  };
  return {
    containers: [container],
    volumes: [{ name: 'ballast', hostPath: { path: '/ballast' } }],
    hostNetwork: true,
    automountServiceAccountToken: false,
  };
}

async function podNamed(node: KubeletNode, name: string): Promise<Pod | undefined> {
  return (await node.pods()).find(({ metadata }) => metadata.name === name);
}

async function startGrower(node: KubeletNode, name: string, priorityClassName?: string): Promise<Pod> {
  await node.api.send('POST', PODS, { metadata: { name }, spec: { ...growerSpec(2), priorityClassName } });
  return await node.until(`${name} is ready`, async () => {
    const pod = await podNamed(node, name);
    return pod !== undefined && isReady(pod) && pod;
  });
}

/** Lets a pod grow until the pods would be 40Mi past the kubelet's threshold. */
async function growPastThreshold({ machine }: KubeletNode, name: string): Promise<void> {
  const freeBytes = await machine.succeed(
    `echo $(($(<${KUBEPODS}/memory.max) - $(<${KUBEPODS}/memory.current)))`,
  );
  const goalMib = Math.round(Number(freeBytes) / MIB) - THRESHOLD_MIB + 40;
  await machine.succeed(`echo ${goalMib} >/ballast/${name}.goal`);
}

async function untilReady(node: KubeletNode): Promise<void> {
  const probe = 'busybox wget -qO- http://127.0.0.1:9477/readyz';
  await node.until('the service is ready', async () => (await node.machine.run(probe)).status === 0);
}

/** The reasons of the Events that nodeqos has posted about a pod. */
async function postedReasons({ api }: KubeletNode, { metadata }: Pod): Promise<readonly string[]> {
  const events = await api.list<{ readonly reason: string }>(
    `/api/v1/namespaces/default/events?fieldSelector=involvedObject.uid=${metadata.uid},source=nodeqos`,
  );
  return events.map(({ reason }) => reason);
}

/** Each memory.min, memory.low and memory.high that differs from the kernel's default, outside the service's own slice. */
async function changedValues({ machine }: KubeletNode): Promise<string> {
  return await machine.succeed(
    `grep -rsvxE '0|max' --include=memory.{min,low,high} --exclude-dir=nodeqos.slice /sys/fs/cgroup | sort`,
  );
}

async function install(node: KubeletNode): Promise<void> {
  const { machine } = node;
  await unpack(node);
  await machine.succeed('install -m 600 /host/kubeconfig /etc/kubernetes/kubelet.conf');
  expect(await machine.succeed(INSTALL)).toContain('install.js --kubeconfig /host/kubeconfig\n');
  await machine.succeed(`
    ${INSTALL} --kubeconfig /etc/kubernetes/kubelet.conf
    systemctl enable --now nodeqos`);
  await untilLogged(node, /starts \(dry-run/);
  await machine.succeed(`printf 'profile: protect\\nmode: enforce\\n' >>/etc/nodeqos/nodeqos.yaml`);
  await untilLogged(node, /configuration reloaded: mode: /);
  await untilReady(node);
}

async function evictLeaker(node: KubeletNode, name: string): Promise<void> {
  const pod = await startGrower(node, name);
  await growPastThreshold(node, name);
  const outcome = await node.until(`the outcome for ${name} is posted`, async () =>
    (await postedReasons(node, pod)).find((reason) => /^Evict(ed|ionFailed|ionRefused)$/.test(reason)),
  );
  expect(outcome).toBe('Evicted');
  await untilLogged(node, new RegExp(`evicted default/${name}\\b.* gone after`));
  await node.until(`${name} is gone`, async () => (await podNamed(node, name)) === undefined);
}

/** Runs the documented commands, the last of which prints the token. */
async function tokenFromGuide({ folder }: ControlPlane): Promise<string> {
  const [, section = ''] = readFileSync('docs/reference/service.md', 'utf8').split(
    '### A token for the service\n',
  );
  const [commands = 'false'] = /(?:^ {4}.*\n)+/m.exec(section) ?? [];
  const stdout = await runScript(folder, `NODE=${NODE.name}\n${commands}`);
  return stdout.trimEnd().split('\n').at(-1) ?? '';
}

async function useToken(node: KubeletNode, token: string): Promise<void> {
  const { machine } = node;
  const ofKubelet = JSON.parse(readFileSync(join(machine.shared, 'kubeconfig'), 'utf8')) as {
    readonly users: readonly object[];
  };
  const users = ofKubelet.users.map((entry) => ({ ...entry, user: { tokenFile: '/etc/nodeqos/token' } }));
  writeFileSync(join(machine.shared, 'own-kubeconfig'), JSON.stringify({ ...ofKubelet, users }));
  writeFileSync(join(machine.shared, 'token'), token);
  await machine.succeed(`
    install -m 600 /host/token /etc/nodeqos/token
    install -m 600 /host/own-kubeconfig /etc/nodeqos/kubeconfig
    ${INSTALL} --kubeconfig /etc/nodeqos/kubeconfig`);
  await untilReady(node);
}

async function startBatch(node: KubeletNode): Promise<void> {
  const labels = { app: 'batch' };
  const template = { metadata: { labels }, spec: growerSpec(BATCH.mib) };
  await node.api.send('POST', '/apis/apps/v1/namespaces/default/deployments', {
    metadata: { name: 'batch' },
    spec: { replicas: BATCH.replicas, selector: { matchLabels: labels }, template },
  });
  await node.until(
    'the batch pods are ready',
    async () => (await batchPods(node)).filter(isReady).length === BATCH.replicas,
  );
}

function batchPods({ api }: KubeletNode): Promise<readonly Pod[]> {
  return api.list<Pod>(`${PODS}?labelSelector=app=batch`);
}

async function makeRoom(node: KubeletNode): Promise<void> {
  await growPastThreshold(node, 'db');
  await untilLogged(node, /evicting default\/batch-\S+: it makes room for default\/db/);
  await untilLogged(node, /evicted default\/batch-.* gone after/);
  expect(await node.taints()).toContain(TAINT);
  await node.until('the scheduler keeps the replacement away', async () =>
    (await batchPods(node)).some(({ status }) =>
      status.conditions?.some(({ reason }) => reason === 'Unschedulable'),
    ),
  );
  await node.until(
    'db has reached its peak',
    async () => (await node.machine.run('test -e /ballast/db.full')).status === 0,
  );
  const db = await podNamed(node, 'db');
  expect(db?.status).toMatchObject({ phase: 'Running', containerStatuses: [{ restartCount: 0 }] });
  expect(db?.metadata.deletionTimestamp).toBeUndefined();
}

async function remove(node: KubeletNode, originalValues: string): Promise<void> {
  expect(await changedValues(node)).toContain(`${KUBEPODS}/memory.low`);
  expect(await node.taints()).toContain(TAINT);
  await node.machine.succeed(`${INSTALL} --remove`);
  expect(await node.taints()).not.toContain(TAINT);
  expect(await changedValues(node)).toBe(originalValues);
  const left = await node.machine.succeed(
    `find /etc/systemd/system /usr/local /etc/polkit-1 /etc/sysusers.d -name 'nodeqos*'; ls /etc/nodeqos`,
  );
  expect(left).toBe('kubeconfig\nnodeqos.yaml\ntoken\n');
}

it.runIf(IS_LONG)(
  "the service evicts with the kubelet's credentials, makes room with a token, and is removed without a trace",
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await plane.kubectl('create', 'priorityclass', 'important', '--value=1000');
    const files = packageFiles(plane);
    await KubeletNode.use(plane, { ...NODE, files }, async (node) => {
      try {
        await node.until('the Node has no taint', async () => (await node.taints()).length === 0);
        // It stays within its request until the leakers have gone.
        await startGrower(node, 'db', 'important');
        const originalValues = await changedValues(node);
        await install(node);
        for (const name of ['leaker-1', 'leaker-2', 'leaker-3']) await evictLeaker(node, name);

        await startBatch(node);
        await useToken(node, await tokenFromGuide(plane));
        await sleep(REST_MS);
        await makeRoom(node);

        // Otherwise the replacement would fill the node once the taint is gone.
        await plane.kubectl('scale', 'deployment/batch', '--replicas=0');
        await remove(node, originalValues);
      } finally {
        // A machine that breaks is replaced, and the story starts over.
        await plane.kubectl('delete', 'deployment/batch', '--ignore-not-found');
        console.log(await serviceLog(node));
      }
    });
  },
  NODE_TIMEOUT_MS,
);
