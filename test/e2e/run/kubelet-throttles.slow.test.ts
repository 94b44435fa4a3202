import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type AgentOnNode, beside, FLOUR, ORDERS, onCalmNode } from '../support/agent-on-node.ts';

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  cgroupDriver: 'systemd',
  featureGates: { MemoryQoS: true },
  // The container of orders needs more than the 640Mi that this factor gives it.
  memoryThrottlingFactor: 0.5,
};

const highOf = (on: AgentOnNode, cgroup: string): string =>
  on.node.read(`sys/fs/cgroup/${cgroup}/memory.high`);

/** A running kubelet, and the values that it would have written. The journal has no record of them. */
async function throttleAsKubelet(on: AgentOnNode): Promise<void> {
  on.node.write('var/lib/kubelet/config.yaml', JSON.stringify(KUBELET));
  on.node.write('proc/4321/comm', 'kubelet\n');
  on.node.write('proc/4321/status', 'Uid:\t0\t0\t0\t0\n');
  on.configure();
  await beside(['apply', '--root', on.node.root]);
  rmSync(on.node.path('var/lib/nodeqos/journal.jsonl'));
}

it.concurrent.each([
  ['the recommended setup', 'memoryQos: {reservationPolicy: Soft, protection: safe}'],
  ['profile protect', 'profile: protect'],
])(
  "under %s, the agent relieves a kubelet's memory.high after each rewrite, and a stop lifts no other",
  async (_, settings) => {
    await onCalmNode(async (on) => {
      await throttleAsKubelet(on);
      const [stalling, harmless] = [highOf(on, ORDERS.leaf), highOf(on, FLOUR.leaf)];
      expect([stalling, harmless]).not.toContain('max\n');
      on.configure('mode: enforce', settings);
      const agent = await on.started([]);
      let events = 0;
      const stallsUntilRaises = (count: number) =>
        agent.until(() => {
          events += 1;
          for (const file of ['kubepods.slice/memory.events', `${ORDERS.leaf}/memory.events.local`])
            on.node.write(`sys/fs/cgroup/${file}`, `high ${events}\n`);
          const raises = on.records('write').filter(({ reason }) => String(reason).startsWith('relieved'));
          return raises.filter(({ from }) => `${from}\n` === stalling).length >= count;
        }, `${count} raises`);

      await stallsUntilRaises(1);
      on.node.write(`sys/fs/cgroup/${ORDERS.leaf}/memory.high`, stalling);
      await stallsUntilRaises(2);
      await agent.kill('SIGTERM');
      expect([highOf(on, ORDERS.leaf), highOf(on, FLOUR.leaf)]).toEqual(['max\n', harmless]);
      expect(on.records('drift')).toEqual([]);
    })();
  },
);
