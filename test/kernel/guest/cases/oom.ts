import assert from 'node:assert/strict';
import { readCgroup, writeCgroup } from '../machine.ts';
import type { TestPod } from '../pod.ts';
import type { KernelCase } from '../result.ts';
import { onNode, removeCgroup, type TestNode } from '../test-node.ts';
import { hog } from '../workload.ts';

/** Lets a container outgrow its limit; gives the kills that the kernel counted. */
async function outgrowLimit({ container }: TestPod): Promise<number> {
  const leak = await hog(container, 1);
  writeCgroup(container, 'memory.max', '64M');
  leak.order(128);
  await leak.ended();
  return Number(/^oom_kill (\d+)$/m.exec(readCgroup(container, 'memory.events'))?.[1]);
}

async function oomKillsAreRecorded(node: TestNode): Promise<void> {
  const cart = node.add({ name: 'cart', class: 'Burstable', request: '16Mi', limit: '64Mi' });
  const till = node.add({ name: 'till', class: 'Guaranteed', request: '64Mi', limit: '64Mi' });
  const agent = await node.startAgent();
  const ofCart = await outgrowLimit(cart);
  await agent.says(/OOM killer killed .* of shop\/cart, container app/);
  // A runtime is quicker than a tick.
  agent.child.kill('SIGSTOP');
  const ofTill = await outgrowLimit(till);
  await removeCgroup(till.container);
  agent.child.kill('SIGCONT');
  await agent.says(/OOM killer killed .* of shop\/till, container app/);
  await agent.kill('SIGTERM');
  const recorded = ({ uid }: TestPod, inferred: boolean): number =>
    agent
      .records('oom-kill')
      .filter((one) => one['uid'] === uid && one['container'] === 'app' && one['inferred'] === inferred)
      .reduce((sum, { processes }) => sum + Number(processes), 0);
  assert.deepEqual([recorded(cart, false), recorded(till, true)], [ofCart, ofTill]);
}

export const OOM_CASES: readonly KernelCase[] = [
  {
    name: 'an OOM kill is recorded with pod and container, also when its cgroup is gone by the next tick',
    run: () => onNode(oomKillsAreRecorded),
  },
];
