// A container that hangs at a memory.high which the kubelet itself has written.

import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { KubeletNode, NODEQOS, type NodeOptions } from './kubelet-node.ts';
import { MIB } from './objects.ts';
import { kubeletMemoryQos } from './release.ts';
import { RunningContainer } from './running-container.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';

const NODE: NodeOptions = {
  name: 'throttling',
  memoryMib: 1536,
  driver: 'systemd',
  runtime: 'runc',
  configuration: { ...kubeletMemoryQos('None'), memoryThrottlingFactor: 0.25 },
};

/** 32Mi + 0.25 × (416Mi − 32Mi). */
const HIGH_BYTES = 128 * MIB;
/** Far above memory.high, the kernel grants 256Ki every two seconds, so without relief this would take over half an hour. */
const JOB = {
  name: 'job',
  command: ['dd', 'if=/dev/zero', 'of=/dev/null', 'bs=400M', 'count=1'],
  resources: { requests: { memory: '32Mi' }, limits: { memory: '416Mi' } },
};

const SETTINGS = '/etc/nodeqos/nodeqos.yaml';
const HEAD = 'apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration';

async function untilLogged(node: KubeletNode, line: RegExp): Promise<void> {
  await node.until(`the agent logs ${String(line)}`, async () =>
    line.test(await node.machine.succeed('cat /run/agent.log')),
  );
}

async function phaseOf(node: KubeletNode): Promise<string | undefined> {
  return (await node.pods()).at(0)?.status.phase;
}

it.runIf(IS_LONG)(
  "a job hangs at the kubelet's memory.high beside an agent in dry-run, and finishes with no setting but mode: enforce",
  async () => {
    const plane = await ControlPlane.start();
    onTestFinished(() => plane.stop());
    await KubeletNode.use(plane, NODE, async (node) => {
      await node.startPods([{ name: JOB.name, spec: { containers: [JOB], restartPolicy: 'Never' } }]);
      const job = await node.until('the job runs', () => RunningContainer.find(node, JOB.name));
      expect(await job.read(['memory.high'])).toEqual([String(HIGH_BYTES)]);

      await node.machine.succeed(`
        mkdir -p /etc/nodeqos
        echo '{${HEAD}}' >${SETTINGS}
        touch /run/agent.log
        systemd-run --unit=agent --property=StandardOutput=append:/run/agent.log ${NODEQOS} run`);
      await untilLogged(node, /default\/job, container job, has no page cache left/);
      const [high, current] = (await job.read(['memory.high', 'memory.current'])).map(Number);
      expect([high, await phaseOf(node)]).toEqual([HIGH_BYTES, 'Running']);
      expect(current).toBeGreaterThan(HIGH_BYTES);

      await node.machine.succeed(`echo '{${HEAD}, mode: enforce}' >${SETTINGS}.new; mv ${SETTINGS}{.new,}`);
      await untilLogged(node, /wrote memory.high of default\/job.*relieved: stuck at memory.high/);
      await node.until('the job has ended', async () => (await phaseOf(node)) !== 'Running');
      expect(await phaseOf(node)).toBe('Succeeded');
    });
  },
  NODE_TIMEOUT_MS,
);
