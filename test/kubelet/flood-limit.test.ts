// The flood limit beside a real kubelet and systemd: it is gone once its agent is, and nothing brings it back.

import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART } from '../cluster/helm.ts';
import { ChartOnNode } from './chart.ts';
import {
  allowForSlowMachine,
  INSTALL,
  packageFiles,
  typeIn,
  unpack,
  untilLogged,
} from './installed-service.ts';
import { KubeletNode, PODS } from './kubelet-node.ts';
import { MIB, type Pod } from './objects.ts';
import { readValues } from './read-values.ts';
import { resizePod } from './resizes.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

const ALLOCATED_MIB = 200;
/** The node is filled until the job's limit is below this, and so too low for what it allocates. */
const HIGH_MIB = 160;
const AGENT_SET = '/apis/apps/v1/namespaces/nodeqos/daemonsets/nodeqos';
const SETTINGS =
  '{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, mode: enforce, memoryQos: {reservationPolicy: Soft, protection: safe}}';

/** Streams through a sparse file until /data/allocate appears, and then allocates. */
const SCRIPT = `at=0
until [ -e /data/allocate ]; do dd if=/data/archive of=/dev/null bs=1M skip=$at count=512 2>/dev/null; at=$((at + 512)); done
dd if=/dev/zero of=/dev/null bs=${ALLOCATED_MIB}M count=1`;

/** A job whose pod floods the page cache of a full node. */
class FloodingJob {
  readonly #node: KubeletNode;
  readonly #name: string;
  readonly #cgroup: string;

  private constructor(node: KubeletNode, name: string, cgroup: string) {
    this.#node = node;
    this.#name = name;
    this.#cgroup = cgroup;
  }

  /** Resolves once the agent has limited it. */
  static async start(node: KubeletNode, name: string): Promise<FloodingJob> {
    await node.machine.succeed('mkdir -p /var/data; rm -f /var/data/*; truncate -s 4000G /var/data/archive');
    const container = {
      name: 'main',
      command: ['sh', '-ec', SCRIPT],
      resources: { requests: { memory: '16Mi' } },
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    };
    const volumes = [{ name: 'data', hostPath: { path: '/var/data' } }];
    await node.startPods([{ name, spec: { containers: [container], volumes, restartPolicy: 'Never' } }]);
    const { cgroup } = await node.until('the job has a cgroup', async () =>
      (await readValues(node)).pods.find(({ pod }) => pod.metadata.name === name),
    );
    const job = new FloodingJob(node, name, cgroup.path);
    for (let mib = await job.untilLimited(); mib > HIGH_MIB; mib = await job.untilLimited()) {
      const takenMib = Math.ceil((mib - HIGH_MIB) / 2) + 8;
      await node.machine.succeed(`fallocate -l ${takenMib}M $(mktemp -p /ballast); sleep 5`);
    }
    return job;
  }

  async high(): Promise<string> {
    return (await this.#node.machine.succeed(`cat /sys/fs/cgroup/${this.#cgroup}/memory.high`)).trim();
  }

  /** Resolves with the limit in Mi. */
  async untilLimited(): Promise<number> {
    return await this.#node.until(
      'the job is limited',
      async () => Number(await this.high()) / MIB || undefined,
    );
  }

  async unitProperty(name: string): Promise<string> {
    const unit = this.#cgroup.split('/').at(-1) ?? '';
    return (await this.#node.machine.succeed(`systemctl show --value -p ${name} ${unit}`)).trim();
  }

  async expectToFinish(): Promise<void> {
    const node = this.#node;
    expect(await this.high()).toBe('max');
    await node.machine.succeed('rm /ballast/tmp.*; touch /var/data/allocate');
    const phase = await node.until('the job has ended', async () => {
      const { status } = await node.api.send<Pod>('GET', `${PODS}/${this.#name}`);
      return status.phase === 'Running' ? undefined : status.phase;
    });
    expect(phase).toBe('Succeeded');
    await node.api.send('DELETE', `${PODS}/${this.#name}?gracePeriodSeconds=0`);
  }
}

const USE_MGLRU = 'echo y >/sys/kernel/mm/lru_gen/enabled';

it.runIf(IS_LONG)(
  'a limited job finishes after helm uninstall',
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    const act = async (node: KubeletNode): Promise<void> => {
      const chart = new ChartOnNode(plane, node);
      const values = ['-f', 'examples/helm-values.yaml', '--set', 'mode=enforce'];
      await node.machine.succeed(USE_MGLRU);
      // That kernel has no veth devices, so the agent's pod cannot have a network of its own, and the hook cannot run.
      await node.rollOut(async () => {
        await chart.helm('install', 'nodeqos', CHART, '--create-namespace', '--no-hooks', ...values);
        await node.api.send('PATCH', AGENT_SET, { spec: { template: { spec: { hostNetwork: true } } } });
      });
      const job = await FloodingJob.start(node, 'job');

      await chart.helm('uninstall', 'nodeqos', '--no-hooks');
      await node.until(
        'the agent is gone',
        async () => (await node.api.list<Pod>('/api/v1/namespaces/nodeqos/pods')).length === 0,
      );

      await job.expectToFinish();
    };
    await useWholeCluster(plane, 2048, act, { linux: 'psi' });
  },
  NODE_TIMEOUT_MS,
);

it.runIf(IS_LONG)(
  'under the service, a limited job finishes after a kill, and after a resize, a stop and a daemon-reload',
  async () => {
    const plane = await ControlPlane.start();
    onTestFinished(() => plane.stop());
    const options = {
      name: 'flooded',
      linux: 'psi',
      memoryMib: 1536,
      driver: 'systemd',
      runtime: 'runc',
      configuration: { featureGates: { MemoryQoS: false } },
      files: packageFiles(plane),
    } as const;
    await KubeletNode.use(plane, options, async (node) => {
      const { machine } = node;
      await unpack(node);
      await allowForSlowMachine(node);
      await typeIn(
        node,
        `${USE_MGLRU}
        ${INSTALL}
        echo '${SETTINGS}' >/etc/nodeqos/nodeqos.yaml
        mkdir -p /etc/systemd/system/nodeqos.service.d
        printf '[Service]\\nRestart=no\\n' >/etc/systemd/system/nodeqos.service.d/once.conf
        systemctl daemon-reload
        systemctl start nodeqos`,
      );
      const killed = await FloodingJob.start(node, 'killed');

      await machine.succeed('kill -KILL $(systemctl show --value -p MainPID nodeqos)');
      await node.until(
        'the unit has failed',
        async () => (await machine.run('systemctl is-failed nodeqos')).status === 0,
      );

      await killed.expectToFinish();

      await machine.succeed('systemctl start nodeqos');
      const resized = await FloodingJob.start(node, 'resized');

      await resizePod(node, 'resized', { requests: { memory: '48Mi' } });
      await untilLogged(node, /wrote memory.low of default\/resized: 16Mi -> 48Mi/);
      expect(await resized.unitProperty('MemoryLow')).toBe(String(48 * MIB));
      await resized.untilLimited();
      await machine.succeed('systemctl stop nodeqos; systemctl daemon-reload');

      expect(await resized.unitProperty('MemoryHigh')).toBe('infinity');
      await resized.expectToFinish();
    });
  },
  NODE_TIMEOUT_MS,
);
