import assert from 'node:assert/strict';
import { counter, MIB, numberIn, readCgroup, until, writeCgroup } from '../machine.ts';
import type { TestPod, TestPodOptions } from '../pod.ts';
import { reclaimIn } from '../reclaim.ts';
import type { KernelCase, Notes } from '../result.ts';
import { meminfoBytes, withSwap } from '../swap.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { hog, readFileIn } from '../workload.ts';

const OVERRIDES = { annotations: { allow: ['oom-group', 'swap-max', 'protection'] } };
const GUARANTEED = { class: 'Guaranteed', request: '64Mi', limit: '64Mi' } as const;

/** A pod whose container has the values that a kubelet gives it. */
function addPod(node: TestNode, options: TestPodOptions, annotations: object = {}): TestPod {
  const pod = node.add({ ...options, metadata: { annotations } });
  writeCgroup(pod.container, 'memory.oom.group', '1');
  writeCgroup(pod.container, 'memory.swap.max', '0');
  return pod;
}

async function oomKillIn({ container }: TestPod): Promise<void> {
  const leaker = await hog(container, 8);
  leaker.order(80, Number.POSITIVE_INFINITY);
  await leaker.ended();
  assert.equal(leaker.endedBy, 'SIGKILL');
}

async function oomGroup(node: TestNode): Promise<void> {
  const options = { name: 'runner', ...GUARANTEED };
  const pod = addPod(node, options, { 'nodeqos.dev/oom-group': 'false' });
  writeCgroup(pod.container, 'memory.max', String(64 * MIB));
  node.configure({ overrides: OVERRIDES, eviction: { enabled: false } });
  await node.startAgent('--enforce');
  await until(() => readCgroup(pod.container, 'memory.oom.group') === '0', 'memory.oom.group of 0');
  const bystander = await hog(pod.container, 1);
  await oomKillIn(pod);
  assert.equal(counter(pod.container, 'memory.events', 'oom_group_kill'), 0);
  await bystander.grow(1);

  node.forget(pod);
  node.list({
    ...pod,
    manifest: { ...pod.manifest, metadata: { namespace: 'shop', name: pod.name, uid: pod.uid } },
  });
  await until(() => readCgroup(pod.container, 'memory.oom.group') === '1', 'the original memory.oom.group');
  await oomKillIn(pod);
  await bystander.ended();
  assert.equal(bystander.endedBy, 'SIGKILL');
}

async function swapMax(node: TestNode, notes: Notes): Promise<void> {
  const share = ((256 * MIB) / meminfoBytes('MemTotal')) * meminfoBytes('SwapTotal');
  const expected = new Map([
    [addPod(node, { name: 'cart', class: 'Burstable', request: '256Mi' }), Math.floor(share / 4096) * 4096],
    [addPod(node, { name: 'asks', class: 'BestEffort' }, { 'nodeqos.dev/swap-max': '2Mi' }), 2 * MIB],
    [node.add({ name: 'batch', class: 'BestEffort' }), 0],
  ]);
  node.configure({ overrides: OVERRIDES, memoryQos: { swap: 'LimitedSwap', reservationPolicy: 'None' } });
  await node.document('apply');
  for (const [{ name, container }, bytes] of expected) {
    assert.equal(numberIn(container, 'memory.swap.max'), bytes);
    await hog(container, 12);
    const swapped = (): number => numberIn(container, 'memory.swap.current');
    await until(() => {
      reclaimIn(container, 12);
      return swapped() >= bytes * 0.9;
    }, `the swap of ${name} in use`);
    notes(`${name} swapped ${swapped()} of ${bytes} bytes`);
    assert.ok(swapped() <= bytes);
  }
  await node.document('reset', '--neutral');
  assert.deepEqual(
    [...expected.keys()].map(({ container }) => readCgroup(container, 'memory.swap.max')),
    ['0', '0', 'max'],
  );
}

async function safeByAnnotation(node: TestNode): Promise<void> {
  const plain = addPod(node, { name: 'plain', ...GUARANTEED });
  const safe = addPod(node, { name: 'safe', ...GUARANTEED }, { 'nodeqos.dev/protection': 'safe' });
  for (const pod of [plain, safe]) {
    for (const cgroup of [pod.cgroup, pod.container]) writeCgroup(cgroup, 'memory.max', String(64 * MIB));
    await hog(pod.sandbox, 1);
    await readFileIn(pod.container, 61 - numberIn(pod.cgroup, 'memory.current') / MIB);
  }
  node.configure({ overrides: OVERRIDES });
  const { warnings } = await node.document<{ warnings: { code: string; pod: string }[] }>('apply');
  assert.deepEqual(
    warnings.filter(({ code }) => code === 'protected-pod-nearly-full').map(({ pod }) => pod),
    ['shop/plain'],
  );
  assert.equal((await readFileIn(safe.container, 96)).child.exitCode, 0);
  assert.equal(counter(safe.cgroup, 'memory.events', 'oom_kill'), 0);
  assert.equal((await readFileIn(plain.container, 96)).endedBy, 'SIGKILL');
}

export const OVERRIDE_CASES: readonly KernelCase[] = [
  {
    name: 'overrides: with oom-group false a process survives the OOM kill of another, until the annotation is removed',
    run: () => onNode(oomGroup),
  },
  {
    name: 'overrides: containers swap up to their planned memory.swap.max, and reset restores it',
    run: (notes) => withSwap(() => onNode((node) => swapMax(node, notes))),
  },
  {
    name: 'overrides: of two pods full of page cache the safe one survives, and the one that apply warned of is killed',
    run: () => onNode(safeByAnnotation),
  },
];
