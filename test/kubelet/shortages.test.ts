import { beforeAll, expect, it } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { KUBELET_URL, KubeletNode, NODEQOS, type NodeOptions } from './kubelet-node.ts';
import { type Summary, trimmed } from './objects.ts';
import { record } from './recording.ts';
import { IS_FULL, NODE_TIMEOUT_MS, SEED } from './scope.ts';
import { createClasses } from './seeded-pods.ts';
import { seededConsumers, settledSummary, takeMemory } from './shortages.ts';
import { signalDifferences } from './signals.ts';

const POD_COUNT = 6;

interface Shortage {
  readonly signal: string;
  /** The script that brings it about. */
  readonly cause: (summary: Summary) => string;
}

/** Every threshold below is over 500 MiB, so one eviction does not end the shortage, and the kernel is far from its OOM killer. */
const MEMORY: Shortage = { signal: 'memory.available', cause: (summary) => takeMemory(summary, 400) };

/** Memory that is charged to kubepods but to no pod, like that of a pod which is gone. */
const ALLOCATABLE: Shortage = {
  signal: 'allocatableMemory.available',
  cause: () => `
    cd /sys/fs/cgroup/kubepods*; mkdir gone
    (echo 0 >gone/cgroup.procs; fallocate -l 700M /ballast/taken)
    rmdir gone`,
};

/** Lowers the limit, since forking thousands of processes would take minutes here. */
const PIDS: Shortage = {
  signal: 'pid.available',
  cause: ({ node }) => `echo ${node.rlimit.curproc + 500} >/proc/sys/kernel/threads-max`,
};

const hard = (value: string, signal = 'memory.available'): object => ({ evictionHard: { [signal]: value } });
const soft = (value: string): object => ({
  evictionSoft: { 'memory.available': value },
  evictionSoftGracePeriod: { 'memory.available': '2s' },
  evictionMaxPodGracePeriod: 1,
});

const NODES: readonly (readonly [
  name: string,
  memoryMib: number,
  NodeOptions['driver'],
  Shortage,
  configuration: object,
])[] = [
  ['hard', 2048, 'systemd', MEMORY, hard('600Mi')],
  ['hard-percent', 3000, 'cgroupfs', MEMORY, hard('22.5%')],
  ['soft', 1800, 'cgroupfs', MEMORY, soft('0.6Gi')],
  ['soft-percent', 2500, 'systemd', MEMORY, soft('25%')],
  ['hard-and-soft', 2200, 'cgroupfs', MEMORY, { ...hard('600M'), ...soft('800Mi') }],
  [
    'minimum-reclaim',
    2400,
    'cgroupfs',
    MEMORY,
    { ...hard('600Mi'), evictionMinimumReclaim: { 'memory.available': '100Mi' } },
  ],
  ['memory-qos', 2100, 'cgroupfs', MEMORY, { ...hard('650Mi'), featureGates: { MemoryQoS: true } }],
  ['allocatable', 3072, 'cgroupfs', ALLOCATABLE, { ...hard('600Mi'), systemReserved: { memory: '1800Mi' } }],
  ['pids', 1500, 'cgroupfs', PIDS, hard('1000', 'pid.available')],
  ['merged-defaults', 1600, 'cgroupfs', MEMORY, { ...hard('6e8'), mergeDefaultEvictionSettings: true }],
];

let plane: ControlPlane;
beforeAll(async () => {
  plane = await ControlPlane.start();
  await createClasses(plane.api);
  return () => plane.stop();
});

/** The first eviction in the audit log of an agent in dry-run. */
async function dryRunEviction(node: KubeletNode): Promise<unknown> {
  const line = await node.machine.succeed(`
    ${NODEQOS} run --dry-run --pods /host/pods.json --listen none --audit-log /run/audit.log >/run/agent.log 2>&1 &
    until grep -s -m 1 '"kind":"eviction"' /run/audit.log; do kill -0 $!; sleep 1; done
    kill $!`);
  return JSON.parse(line);
}

/** The kubelet's first ranking and first victim, by its log, once the API server has that pod as evicted. */
async function kubeletEviction(
  node: KubeletNode,
): Promise<{ readonly ranking: readonly string[]; readonly evicted: string }> {
  const podsOfFirst = async (pattern: string): Promise<readonly string[]> => {
    const { stdout } = await node.machine.run(`grep -E -m 1 '${pattern}' /run/kubelet.log`);
    return stdout.match(/(?<="default\/)[^"]+/g) ?? [];
  };
  // "Failed" means that the pod took over ten seconds to stop.
  const evicted = await node.until(
    'the kubelet evicts',
    async () => (await podsOfFirst('pod is evicted|pod failed to evict'))[0],
    2000,
  );
  await node.until(`${evicted} has the status Evicted`, async () =>
    (await node.pods()).some(
      ({ metadata, status }) => metadata.name === evicted && status.reason === 'Evicted',
    ),
  );
  return { ranking: await podsOfFirst('pods ranked for eviction'), evicted };
}

it.each(IS_FULL ? NODES : NODES.slice(0, 1))(
  'on %s, status has the signals of the kubelet, and rank and run --dry-run name the pod that it evicts',
  async (...[name, memoryMib, driver, { signal, cause }, configuration]) => {
    const consumers = seededConsumers(SEED * 10_000 + memoryMib, POD_COUNT, signal);
    await KubeletNode.use(
      plane,
      { name, memoryMib, driver, runtime: 'crun', configuration },
      async (node) => {
        await node.startPods(consumers);
        await settledSummary(node, consumers);
        await node.machine.succeed(`busybox wget -qO /host/pods.json ${KUBELET_URL}/pods`);
        expect.soft(await signalDifferences(node)).toEqual([]);
        const summary = await settledSummary(node, consumers);
        const pods = (await node.pods()).map((pod) => ({
          pod: trimmed(pod),
          stats: summary.pods.find(({ podRef }) => podRef.name === pod.metadata.name),
        }));

        // The kubelet is paused, so that all three decide on the same state of the node however slow one of them is.
        await node.machine.succeed(`systemctl kill --signal=STOP kubelet\n${cause(summary)}`);
        const { order } = await node.nodeqos<{
          readonly order: readonly { readonly name: string; readonly evictable: boolean }[];
        }>(`rank --pods /host/pods.json --signal ${signal}`);
        const eviction = await dryRunEviction(node);
        await node.machine.succeed('systemctl kill --signal=CONT kubelet');
        const { ranking, evicted } = await kubeletEviction(node);

        console.info(`${name}: the kubelet ranked ${ranking.join(', ')} and evicted ${evicted}`);
        if (IS_FULL)
          record('shortages', name, {
            ...(await node.facts()),
            signal,
            ranking,
            evicted,
            stats: summary.node,
            pods,
          });
        const input = `the pods and their statistics:\n${pods.map((pod) => JSON.stringify(pod)).join('\n')}\n`;
        expect(
          order.map((pod) => pod.name),
          input,
        ).toEqual(ranking);
        expect(order.find(({ evictable }) => evictable)?.name, input).toBe(evicted);
        expect(eviction, input).toMatchObject({ name: evicted, signal, outcome: 'dry-run' });
      },
    );
  },
  NODE_TIMEOUT_MS,
);
