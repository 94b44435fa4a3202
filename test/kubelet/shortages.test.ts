import { beforeAll, it } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { KubeletNode, type NodeOptions } from './kubelet-node.ts';
import { kubeletMemoryQos } from './release.ts';
import { expectSameShortage, MEMORY, type Shortage } from './same-shortage.ts';
import { IS_FULL, NODE_TIMEOUT_MS, SEED } from './scope.ts';
import { createClasses } from './seeded-pods.ts';
import { seededConsumers } from './shortages.ts';

const POD_COUNT = 6;

/** Memory that is charged to kubepods but to no pod, like that of a pod which is gone. */
const ALLOCATABLE: Shortage = {
  signal: 'allocatableMemory.available',
  cause: () => `
    cd /sys/fs/cgroup/kubepods*; mkdir gone
    (echo 0 >gone/cgroup.procs; fallocate -l 700M /ballast/taken)
    rmdir gone`,
};

/**
 * Lowers the limit, since forking thousands of processes would take minutes here. It stays above the threshold of 1,000, which
 * nodeqos would otherwise ignore as impossible.
 */
const PIDS: Shortage = {
  signal: 'pid.available',
  cause: ({ node }) => `echo ${node.rlimit.curproc + 950} >/proc/sys/kernel/threads-max`,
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
  ['memory-qos', 2100, 'cgroupfs', MEMORY, { ...hard('650Mi'), ...kubeletMemoryQos() }],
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

it.each(IS_FULL ? NODES : NODES.slice(0, 1))(
  'on %s, status has the signals of the kubelet, and rank and run --dry-run name the pod that it evicts',
  async (...[name, memoryMib, driver, shortage, configuration]) => {
    const consumers = seededConsumers(SEED * 10_000 + memoryMib, POD_COUNT, shortage.signal);
    await KubeletNode.use(
      plane,
      { name, memoryMib, driver, runtime: 'crun', configuration },
      async (node) => {
        await node.startPods(consumers);
        await expectSameShortage(node, consumers, shortage);
      },
    );
  },
  NODE_TIMEOUT_MS,
);
