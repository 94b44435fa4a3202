// The chart's DaemonSet on the multi-generational LRU, where it has to keep memory free from inside an unprivileged pod.

import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART } from '../cluster/helm.ts';
import { ChartOnNode } from './chart.ts';
import type { KubeletNode } from './kubelet-node.ts';
import { MIB, type Resources, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import { HAS_SOFT, SOFT_KUBELET } from './release.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

const DATABASE_MIB = 128;
const ARCHIVE_MIB = 768;
const ROUNDS = 4;
const AGENT_SET = '/apis/apps/v1/namespaces/nodeqos/daemonsets/nodeqos';

function podWithData(name: string, script: string, resources: Resources = {}): Workload {
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const containers = [{ name: 'main', command: ['sh', '-ec', script], resources, volumeMounts }];
  return { name, spec: { containers, volumes: [{ name: 'data', hostPath: { path: '/var/data' } }] } };
}

const DATABASE = podWithData(
  'database',
  'for pass in 1 2 3; do cat /data/tables >/dev/null; done; touch /data/warm; exec sleep 1000000',
  { requests: { memory: '192Mi' } },
);

/**
 * Whenever /data/flood appears, it goes round a large file, reading each part twice, and then removes that marker. The file is
 * sparse, so the pauses stand in for a disk.
 */
const NEIGHBOUR = podWithData(
  'neighbour',
  `while :; do
    until [ -e /data/flood ]; do sleep 1; done
    for at in $(for round in $(seq ${ROUNDS}); do seq 0 8 ${ARCHIVE_MIB - 1}; done); do
      for pass in 1 2; do dd if=/data/archive of=/dev/null bs=1M skip=$at count=8 2>/dev/null; done
      sleep 0.03
    done
    rm /data/flood
  done`,
);

async function untilSucceeds(node: KubeletNode, command: string): Promise<void> {
  await node.until(command, async () => (await node.machine.run(command)).status === 0, 3000);
}

/** That kernel has no veth devices, so the agent's pod cannot have a network of its own. */
async function install(plane: ControlPlane, node: KubeletNode, values: string): Promise<void> {
  const options = [
    '--create-namespace',
    '--no-hooks',
    '--force-conflicts',
    '-f',
    'examples/helm-values.yaml',
    '--set',
    values,
  ];
  await node.rollOut(async () => {
    await new ChartOnNode(plane, node).helm('upgrade', '--install', 'nodeqos', CHART, ...options);
    await node.api.send('PATCH', AGENT_SET, { spec: { template: { spec: { hostNetwork: true } } } });
  });
}

async function cacheMibAfterFlood(node: KubeletNode): Promise<number> {
  await node.machine.succeed('touch /var/data/flood');
  await untilSucceeds(node, 'test ! -e /var/data/flood');
  const { cgroup } = (await readValues(node)).pods.find(({ pod }) => pod.metadata.name === DATABASE.name);
  const stat = await node.machine.succeed(`cat /sys/fs/cgroup/${cgroup.path}/memory.stat`);
  return Math.round(Number(/^file (\d+)/m.exec(stat)?.[1]) / MIB);
}

/** A kubelet with Soft counts this request in its sums, and the kernel passes what is unused on to the neighbour. */
const IDLE = podWithData('idle', 'exec sleep 1000000', { requests: { memory: '256Mi' } });

const KUBELETS = [
  { kubelet: 'a kubelet without Memory QoS', configuration: {} },
  ...(HAS_SOFT ? [{ kubelet: 'a kubelet with Soft', configuration: SOFT_KUBELET }] : []),
];

it.runIf(IS_LONG).each(KUBELETS)(
  "beside $kubelet, the DaemonSet keeps a database's page cache under the multi-generational LRU, unless keepFree is 0",
  async ({ configuration }) => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    const act = async (node: KubeletNode): Promise<void> => {
      await node.machine.succeed(`
        echo y >/sys/kernel/mm/lru_gen/enabled
        mkdir -p /var/data
        truncate -s ${DATABASE_MIB}M /var/data/tables
        truncate -s ${ARCHIVE_MIB}M /var/data/archive`);
      await node.startPods([DATABASE, NEIGHBOUR, IDLE]);
      await untilSucceeds(node, 'test -e /var/data/warm');

      await install(plane, node, 'mode=enforce');
      await untilSucceeds(node, `grep '"kind":"keep-free".*"started"' /var/lib/nodeqos/audit.jsonl`);
      // The node then has room for about half of the archive.
      await node.machine.succeed(
        `fallocate -l $(awk '/^MemAvailable/ {print int($2 / 1024) - 700}' /proc/meminfo)M /ballast/taken`,
      );
      const keptMib = await cacheMibAfterFlood(node);
      const metrics = await node.machine.succeed('busybox wget -qO- http://127.0.0.1:9477/metrics');
      const reclaimedMib = Number(/^nodeqos_keep_free_reclaimed_bytes_total (\d+)/m.exec(metrics)?.[1]) / MIB;
      await install(plane, node, 'mode=enforce,config.memoryQos.keepFree=0');
      const leftMib = await cacheMibAfterFlood(node);

      console.log({ keptMib, reclaimedMib, leftMib });
      expect(keptMib).toBeGreaterThan(0.75 * DATABASE_MIB);
      expect(reclaimedMib).toBeGreaterThan(ARCHIVE_MIB);
      expect(leftMib).toBeLessThan(0.5 * DATABASE_MIB);
    };
    await useWholeCluster(plane, 2048, act, { linux: 'psi', configuration });
  },
  NODE_TIMEOUT_MS,
);
