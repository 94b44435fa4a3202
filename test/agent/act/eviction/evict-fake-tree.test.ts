import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { withIdentities } from '#agent/observe/pods/fake-identities.ts';
import { cgroupFiles } from '#agent/tools/demo/cgroup-files.ts';
import { fakeCgroups } from '#agent/tools/demo/fake-cgroups.ts';
import { controlFiles } from '#cgroup/disk/control-files.ts';
import { type CgroupMount, closeMount, openMount } from '#cgroup/disk/mount.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { LiveKernel } from '#test/fakes/kernel/live-kernel.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';

const LAYOUT = cgroupLayout('systemd', '/');
const PODS = withIdentities([
  podOf({
    name: 'web',
    spec: { containers: [container('app', { memory: '64Mi' }), container('proxy', { memory: '32Mi' })] },
    status: { phase: 'Running' },
  }),
  podOf({
    name: 'db',
    spec: { containers: [container('pg', { memory: '64Mi' })] },
    status: { phase: 'Running' },
  }),
]);

let node: NodeFolder;
let mount: CgroupMount;
let kernel: LiveKernel | undefined;

beforeEach(() => {
  const cgroups = fakeCgroups({
    pods: PODS,
    layout: LAYOUT,
    usage: new Map(),
    kubepodsMaxBytes: 2n ** 32n,
    reserved: new Map(),
  });
  const files = cgroups.flatMap((one) =>
    [...cgroupFiles(one)].map(([file, text]) => [`${one.cgroup}/${file}`, text] as const),
  );
  node = new NodeFolder(Object.fromEntries(files));
  const opened = openMount(node.mount, true);
  if (!opened.ok) throw new Error(opened.message);
  mount = opened.value;
  kernel = undefined;
});

afterEach(() => {
  kernel?.stop();
  closeMount(mount);
  node.remove();
});

function web(): { pod: (typeof PODS)[number]; cgroup: string } {
  const pod = PODS.find(({ name }) => name === 'web');
  const cgroup = pod?.cgroupUid === undefined ? undefined : LAYOUT.podCgroup('Burstable', pod.cgroupUid);
  if (pod === undefined || cgroup === undefined) throw new Error('no pod web');
  return { pod, cgroup };
}

function evictWeb(): Promise<EvictionOutcome> {
  const { pod, cgroup } = web();
  const { ino: inode } = statSync(join(node.mount, cgroup), { bigint: true });
  return createCgroupEvictor({
    control: controlFiles(mount),
    processes: undefined,
    clock: systemClock,
    terminationTimeoutMs: 2000,
  }).evict({ pod, place: { cgroup, inode }, gracePeriodSeconds: 3600 }, new AbortController().signal);
}

function bytes(cgroup: string): bigint {
  return BigInt(readFileSync(join(node.mount, cgroup, 'memory.current'), 'utf8').trim());
}

describe('a pod of a fake tree', () => {
  it.each(['empties', 'removes'] as const)(
    'is evicted when the simulated kernel %s the killed cgroups',
    async (after) => {
      kernel = new LiveKernel(node);
      kernel.removesKilled = after === 'removes';
      const { cgroup } = web();
      const before = { pod: bytes(cgroup), tier: bytes(LAYOUT.burstable), all: bytes(LAYOUT.kubepods) };
      expect(await evictWeb()).toEqual({ kind: 'gone' });
      expect(kernel.killed).toHaveLength(3);
      expect(kernel.killed.at(-1)).toBe(cgroup);
      expect(before.pod).toBeGreaterThan(0n);
      expect(bytes(LAYOUT.burstable)).toBe(before.tier - before.pod);
      expect(bytes(LAYOUT.kubepods)).toBe(before.all - before.pod);
    },
  );

  it('is still there without a simulated kernel, and only its own cgroup.kill files were written', async () => {
    const before = new Map(Object.entries(node.cgroups()));
    expect(await evictWeb()).toEqual({
      kind: 'still-there',
      why: 'cgroup.kill was written, but a fake node has no kernel to act on it; nodeqos fake-tree --grow POD plays one',
    });
    const after = new Map(Object.entries(node.cgroups()));
    const changed = [...after].filter(([name, text]) => before.get(name) !== text);
    const { cgroup } = web();
    expect([...after.keys()]).toEqual([...before.keys()]);
    expect(changed).toHaveLength(3);
    for (const [name, text] of changed) {
      expect(name.startsWith(`${cgroup}/`)).toBe(true);
      expect(name.endsWith('/cgroup.kill')).toBe(true);
      expect(text).toBe('1\n');
    }
    expect(changed.map(([name]) => name)).toContain(`${cgroup}/cgroup.kill`);
  });
});
