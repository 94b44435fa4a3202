import { rmSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import {
  argumentsFor,
  BURSTABLE_CONTAINER,
  GUARANTEED_CONTAINER,
  GUARANTEED_POD,
  nodeWithPods,
} from '#test/fakes/node/node-with-pods.ts';
import { run } from '#test/fakes/program/run-command.ts';

const SWAP = `${BURSTABLE_CONTAINER}/memory.swap.max`;
const GROUP = `${BURSTABLE_CONTAINER}/memory.oom.group`;
const ALLOWED = { annotations: { allow: ['oom-group', 'swap-max', 'memory-high', 'evict-never'] } };
const ANNOTATIONS = {
  'nodeqos.dev/oom-group': 'false',
  'nodeqos.dev/swap-max': '1Mi',
  'nodeqos.dev/memory-high': '512Mi',
  'nodeqos.dev/evict': 'never',
};

let node: NodeFolder;

beforeEach(() => {
  node = nodeWithPods({ [SWAP]: '0\n', [GROUP]: '1\n', [`${GUARANTEED_CONTAINER}/memory.swap.max`]: '0\n' });
  configure({ overrides: ALLOWED });
  setCart({ annotations: ANNOTATIONS });
});

afterEach(() => {
  node.remove();
});

function configure(settings: object): void {
  const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
  node.write({ 'etc/nodeqos/nodeqos.yaml': JSON.stringify({ ...head, ...settings }, null, 1) });
}

function setCart(metadata: object): void {
  const list = JSON.parse(node.read('pods.json')) as { items: [{ metadata: object }] };
  Object.assign(list.items[0].metadata, metadata);
  node.write({ 'pods.json': JSON.stringify(list) });
}

async function onNode(...args: string[]) {
  const result = await run(...args, ...argumentsFor(node));
  expect(result.status, result.stderr).toBe(0);
  return result;
}

async function plan(...args: string[]): Promise<MemoryQosPlan> {
  return JSON.parse((await onNode('plan', '-o', 'json', ...args)).stdout) as MemoryQosPlan;
}

/** memory.high, memory.swap.max and memory.oom.group of the cart. */
function values(): string {
  const files = node.cgroups();
  return [`${BURSTABLE_CONTAINER}/memory.high`, SWAP, GROUP].map((path) => files[path]?.trim()).join(' ');
}

describe('overrides on a node', () => {
  it('are ignored with a warning by default, and keep the journal readable by 0.1.0', async () => {
    configure({});
    expect((await onNode('apply')).warnings.join()).toContain(
      'overrides.annotations.allow of this node does not list swap-max',
    );
    expect(values()).toBe('993210368 0 1');
    expect(node.read('var/lib/nodeqos/journal.jsonl')).not.toMatch(/swap|oom/);
  });

  it('show in plan, rank and explain with their source', async () => {
    expect((await onNode('plan')).stdout).toMatch(
      /oom.group +1 -> 0 +an OOM kill ends one process \(annotation/,
    );
    expect((await onNode('rank', '-o', 'json')).stdout).toContain(
      'annotation nodeqos.dev/evict is set to never',
    );
    const { stdout } = await onNode('explain', 'shop/cart', '-o', 'json');
    expect(stdout).toContain('annotation nodeqos.dev/evict is set to never');
    expect(stdout).toContain('is planned as 1Mi (now 0): annotation nodeqos.dev/swap-max');
  });

  it.each([['reset'], ['reset', '--neutral']])('are undone by %s %s', async (...args) => {
    const before = node.cgroups();
    await onNode('apply');
    expect((await run(...args, '--dry-run', '--root', node.root)).stdout).toMatch(/oom.group +0 -> 1/);
    expect(values()).toBe('536870912 1048576 0');
    expect((await run(...args, '--root', node.root)).status).toBe(0);
    expect(node.cgroups()).toEqual(before);
    expect(node.read('var/lib/nodeqos/journal.jsonl')).not.toContain('memory.');
  });

  it('are reverted once the annotations are removed, after which the files are left to the runtime', async () => {
    await onNode('apply');
    await onNode('plan', '--check');
    setCart({ annotations: {} });
    await onNode('apply');
    expect(values()).toBe('993210368 0 1');
    node.writeCgroups({ [SWAP]: '8192\n' });
    await onNode('plan', '--check');
  });

  it('are reverted once the node no longer allows them, also after a crash between journalling and writing', async () => {
    await onNode('apply');
    const overridden = node.cgroups();
    configure({});
    await onNode('apply');
    node.writeCgroups(overridden);
    await onNode('apply');
    expect(values()).toBe('993210368 0 1');
  });

  it('stay while their pod is missing from the list', async () => {
    await onNode('apply');
    setCart({ uid: 'another' });
    await onNode('apply');
    expect(values()).toBe('536870912 1048576 0');
  });

  it('count as missing on a kernel without swap accounting', async () => {
    rmSync(`${node.mount}/${SWAP}`);
    expect((await plan()).entries.filter(({ action }) => action === 'missing')).toMatchObject([
      { file: 'memory.swap.max' },
    ]);
  });

  it('give the same plan from a capture, which keeps the labels that rules select by', async () => {
    configure({
      overrides: { ...ALLOWED, rules: [{ labels: { auth: 'on' }, set: { protection: 'none' } }] },
    });
    setCart({ labels: { auth: 'on' } });
    await onNode('capture', node.path('node.tar.gz'));
    const { stdout } = await run('plan', '--root', node.path('node.tar.gz'), '-o', 'json');
    expect(stdout).toContain('overrides.rules[0] says none');
    expect((JSON.parse(stdout) as MemoryQosPlan).entries).toEqual((await plan()).entries);
  });

  it('are rejected in a rule with the line of the bad value', async () => {
    configure({ overrides: { rules: [{ set: { 'swap-max': 'lots' } }] } });
    const { status, stderr } = await run('plan', ...argumentsFor(node));
    expect(status).toBe(65);
    expect(stderr).toMatch(/nodeqos.yaml:8:.*swap-max.*lots is not a valid size/);
  });
});

it('plans LimitedSwap from SwapTotal, and warns where that is unknown', async () => {
  configure({ memoryQos: { swap: 'LimitedSwap' } });
  expect((await onNode('apply')).warnings.join()).toContain('LimitedSwap needs MemTotal and SwapTotal');
  expect(values()).toBe('993210368 0 1');
  node.write({ 'proc/meminfo': 'MemTotal: 16777216 kB\nSwapTotal: 8388608 kB\n' });
  await onNode('apply');
  expect(values()).toBe('993210368 134217728 1');
});

describe('a memory.min that equals the limit', () => {
  const risks = async (...args: string[]) =>
    (await plan(...args)).warnings.filter(({ message }) => message.includes('OOM'));

  it('gets a warning, and a second one if the pod is nearly full, unless protection is safe', async () => {
    expect(await risks()).toMatchObject([{ code: 'min-equals-limit' }]);
    node.writeCgroups({ [`${GUARANTEED_POD}/memory.current`]: `${500 * 2 ** 20}\n` });
    expect((await onNode('explain', 'shop/till')).warnings.join()).toMatch(
      /has filled 500Mi of its limit of 512Mi.*--protection safe/,
    );
    expect(await risks('--protection', 'safe')).toEqual([]);
  });

  it.each([
    ['raise memoryQos.headroom', { memoryQos: { headroom: '0%' } }],
    ['change overrides.rules[0] to safe', { overrides: { rules: [{ set: { protection: 'kubelet' } }] } }],
  ])('under safe protection gets the remedy: %s', async (remedy, settings) => {
    configure(settings);
    expect((await risks('--protection', 'safe'))[0]?.message).toContain(remedy);
  });
});
