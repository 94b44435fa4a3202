import assert from 'node:assert/strict';
import { MIB, readCgroup, writeCgroup } from '../machine.ts';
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

interface Figures {
  readonly limit: object;
  readonly memory: { readonly anonBytes: number };
  readonly before: { readonly grownBytes: number };
}

/** Only the container or only its pod has a limit. */
async function killHasFigures(node: TestNode, of: 'container' | 'pod'): Promise<void> {
  const cart = node.add({ name: 'cart', class: 'Burstable', request: '16Mi', limit: '64Mi' });
  const leak = await hog(cart.container, 1);
  writeCgroup(cart.container, 'memory.max', of === 'container' ? '64M' : 'max');
  writeCgroup(cart.cgroup, 'memory.max', of === 'pod' ? '64M' : 'max');
  const agent = await node.startAgent();
  await leak.grow(40);
  await agent.hasSampled(40 * MIB);
  leak.order(64);
  const [record] = await agent.recorded('oom-kill');
  const { limit, memory, before } = record as unknown as Figures;
  assert.deepEqual(limit, { of, bytes: 64 * MIB });
  assert.ok(memory.anonBytes > 35 * MIB && before.grownBytes > 30 * MIB, JSON.stringify(record));
  const { sentences } = await node.document<{ sentences: readonly string[] }>('explain', 'shop/cart');
  assert.match(
    sentences[0] ?? '',
    /^Container app was OOM-killed at .* limit of 64Mi\. .*Mi anonymous .* grew by /,
  );
}

export const OOM_CASES: readonly KernelCase[] = [
  {
    name: 'an OOM kill is recorded with pod and container, also when its cgroup is gone by the next tick',
    run: () => onNode(oomKillsAreRecorded),
  },
  ...(['container', 'pod'] as const).map((of) => ({
    name: `an OOM kill at the limit of the ${of} is recorded and explained with its figures`,
    run: () => onNode((node) => killHasFigures(node, of)),
  })),
];
