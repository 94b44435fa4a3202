// A node that is itself a container, as in kind: a cgroup namespace whose root has a memory limit, and pods under /kubelet.
import { beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../cluster/cluster.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { ChartOnNode } from './chart.ts';
import { type Answers, compare } from './compare.ts';
import { KUBELET_URL, KubeletNode } from './kubelet-node.ts';
import { MIB, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import { record } from './recording.ts';
import { kubeletMemoryQos } from './release.ts';
import { expectSameShortage, MEMORY } from './same-shortage.ts';
import { IS_FULL, NODE_TIMEOUT_MS, SEED } from './scope.ts';
import { createClasses } from './seeded-pods.ts';
import { seededConsumers, settledSummary } from './shortages.ts';
import { useWholeCluster } from './whole-cluster.ts';

const MEMORY_MIB = 2048;

/** All after `--` is for the first process, so these have to come last. */
function nestedUnder(limitMib: number): readonly string[] {
  const script = `mount -t devtmpfs devtmpfs /dev; mount -r /dev/ubdb /app; exec sh /app/guest/nest.sh ${limitMib}M`;
  return ['init=/bin/sh', '--', '-c', `"${script}"`];
}

/** Kernel memory, which memory.current has and anon + file has not: far more than the comparison of signals tolerates. */
const TAKE_KERNEL_MEMORY = 'cd /ballast; seq 80000 | xargs mkdir';

const MEMORY_FILES = [
  'proc/meminfo',
  ...['current', 'max', 'stat'].map((name) => `sys/fs/cgroup/memory.${name}`),
];

async function expectSameValues(node: KubeletNode): Promise<void> {
  const recording = await readValues(node);
  const source = `--pods kubelet:${KUBELET_URL}`;
  const plan = await node.nodeqos<Answers['plan']>(`plan ${source}`);
  const qos = await node.nodeqos<Answers['qos']>(`qos ${source}`);
  const { valueCount, differences } = compare(recording, { plan, qos });
  console.info(`${node.name}: ${valueCount} values, ${differences.length} differences`);
  record('values', node.name, recording);
  expect(recording.tiers).toHaveLength(3);
  expect.soft(differences.length, differences.join('\n\n')).toBe(0);
}

async function recordSignals(node: KubeletNode): Promise<void> {
  const { memory } = (await node.until('the kubelet has statistics', () => node.summary())).node;
  const texts = await Promise.all(MEMORY_FILES.map((path) => node.machine.succeed(`cat /${path}`)));
  const files = Object.fromEntries(MEMORY_FILES.map((path, index) => [path, texts[index] ?? '']));
  record('signals', node.name, { ...(await node.facts()), files, memory, pods: [] });
}

describe.runIf(IS_FULL)('beside its kubelet', () => {
  let plane: ControlPlane;
  beforeAll(async () => {
    plane = await ControlPlane.start();
    await createClasses(plane.api);
    return () => plane.stop();
  });

  it(
    'a nested node has the same values, signals and first victim',
    async () => {
      const consumers = seededConsumers(SEED * 10_000 + 1, 6, MEMORY.signal);
      const configuration = {
        cgroupRoot: '/kubelet',
        evictionHard: { 'memory.available': '600Mi' },
        ...kubeletMemoryQos(),
      };
      const options = { name: 'nested', memoryMib: MEMORY_MIB, driver: 'systemd', runtime: 'runc' } as const;
      await KubeletNode.use(
        plane,
        { ...options, configuration, kernelArgs: nestedUnder(1850) },
        async (node) => {
          await node.machine.succeed(TAKE_KERNEL_MEMORY);
          await node.startPods(consumers);
          await settledSummary(node, consumers);
          await recordSignals(node);
          await expectSameValues(node);
          await expectSameShortage(node, consumers, MEMORY);
        },
      );
    },
    NODE_TIMEOUT_MS,
  );
});

const LIMIT_MIB = 1400;
const STEP_MIB = 16;

/** Takes memory step by step, which dd holds while nobody reads its pipe. It has no request, so nothing spares it. */
function filling(name: string, sizeMib: number): Workload {
  const step = `dd if=/dev/zero bs=${STEP_MIB}M count=1 | { head -c 1 >/dev/null; echo; exec sleep 1000000; } >/step &`;
  const script = `mkfifo /step; for i in $(seq ${Math.floor(sizeMib / STEP_MIB)}); do ${step} read _ </step; sleep 0.2; done; wait`;
  return { name, spec: { containers: [{ name: 'main', command: ['sh', '-c', script] }] } };
}

/** Takes memory in the machine's own root cgroup, outside the node. The kernel's threads are in the first cgroup namespace. */
function fillHost(leftMib: number): string {
  return `
    taken=$(( $(awk '/^MemAvailable/ {print $2}' /proc/meminfo) / 1024 - ${leftMib} ))
    nsenter --cgroup --target 2 unshare --mount sh -ec "
      mount -t cgroup2 -o nsdelegate,memory_recursiveprot cgroup2 /mnt
      echo 0 >/mnt/cgroup.procs
      fallocate -l \${taken}M /ballast/host"`;
}

describe.runIf(IS_FULL)('under the chart with the profile protect', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.startWhole();
    return () => cluster.stop();
  });

  const inAgent = async (...args: readonly string[]): Promise<string> =>
    (await cluster.plane.kubectl('exec', '-n', 'nodeqos', 'daemonset/nodeqos', '--', 'nodeqos', ...args))
      .stdout;

  async function story(node: KubeletNode): Promise<void> {
    const names = async (): Promise<readonly string[]> =>
      (await node.pods()).map(({ metadata }) => metadata.name);
    const audit = async (): Promise<string> => await node.machine.succeed('cat /var/lib/nodeqos/audit.jsonl');
    await node.startPods([filling('bystander', 48)]);
    await new ChartOnNode(cluster.plane, node).install('profile=protect,mode=enforce');

    const { checks } = JSON.parse(await inAgent('doctor', '-o', 'json')) as {
      readonly checks: readonly { readonly id: string; readonly state: string }[];
    };
    const findings = checks.filter(({ state }) => state !== 'ok');
    // A pod cannot see systemd's units. As in kind, kubelet.slice has no protection and evictionHard drops defaults; the rest is this machine's.
    expect
      .soft(findings.map(({ id }) => id))
      .toEqual([
        'protected-ancestors',
        'psi',
        'psi-trigger',
        'kubelet-configuration',
        'kubelet-read-only-port',
        'unit-drop-ins',
        'plan-ancestor-unprotected',
      ]);

    // Page cache fills the container to its limit.
    await node.machine.succeed(
      `truncate -s ${LIMIT_MIB + 200}M /var/file; cat /var/file /var/file >/dev/null; rm /var/file`,
    );
    expect(await node.machine.succeed('cat /sys/fs/cgroup/memory.events.local')).toMatch(/^max [1-9]/m);

    // While no pod grows, the threshold is met only below its floor, which is 87Mi here.
    await node.machine.succeed(fillHost(64));
    await node.until('the agent blames the host', async () => (await audit()).includes('"host-short"'));
    await node.machine.succeed('rm /ballast/host');
    expect(await audit()).not.toContain('"kind":"evict');

    const { signals } = JSON.parse(await inAgent('status', '-o', 'json')) as {
      readonly signals: readonly { readonly signal: string; readonly honestBytes: number }[];
    };
    const leftMib = (signals.find(({ signal }) => signal === 'memory.available')?.honestBytes ?? 0) / MIB;
    expect(leftMib).toBeLessThan(LIMIT_MIB);
    // It gets within the 50Mi at which the agent acts, but stops short of the limit, so that a starved host does not decide the outcome.
    await node.create(filling('leaker', leftMib - 24));
    await node.until('the leaker is gone', async () => !(await names()).includes('leaker'));
    expect(await names()).toEqual(['bystander']);
    expect(await node.machine.succeed('cat /sys/fs/cgroup/memory.events')).toMatch(/^oom_kill 0$/m);
    console.info(await node.machine.succeed('cat /var/log/pods/nodeqos_*/*/*.log'));
  }

  it(
    'neither page cache at the limit nor a full host causes an eviction, and a leak is ended before the limit',
    async () => {
      const configuration = { cgroupRoot: '/kubelet', evictionHard: { 'nodefs.available': '0%' } };
      await useWholeCluster(cluster.plane, MEMORY_MIB, story, {
        configuration,
        kernelArgs: nestedUnder(LIMIT_MIB),
      });
    },
    NODE_TIMEOUT_MS,
  );
});
