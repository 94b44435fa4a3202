import { describe, expect, it } from 'vitest';
import { WorkloadReader } from '#agent/observe/memory-qos/workload-reader.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';

const MIB = 2 ** 20;

/** Each leaf holds 10Mi of page cache, and each cgroup above it the sum. */
function nodeWith(leaves, layout = cgroupLayout('cgroupfs', '/')) {
  const tree = new FakeTree();
  const cache = new Map();
  const grow = (leaf, mib) => {
    const parts = leaf.split('/');
    for (const cgroup of parts.map((_, at) => parts.slice(0, at + 1).join('/'))) {
      cache.set(cgroup, (cache.get(cgroup) ?? 0) + mib * MIB);
      const files = {
        stat: `inactive_file ${cache.get(cgroup)}`,
        current: cache.get(cgroup),
        min: 0,
        low: 0,
      };
      for (const [name, text] of Object.entries(files)) tree.write(`${cgroup}/memory.${name}`, `${text}\n`);
    }
  };
  for (const leaf of leaves) grow(leaf, 10);
  const reader = new WorkloadReader(tree, () => ({ machine: { pageSizeBytes: 4096 }, layout }));
  return { tree, grow, reader, names: () => reader.workloads().map(({ cgroup }) => cgroup) };
}

describe('the workloads of a node', () => {
  it('are its containers and the direct children of other top-level cgroups', () => {
    const { tree, names } = nodeWith([
      'init.scope',
      'kubepods/besteffort/pod1/tar',
      'kubepods/burstable/pod2/dind/nested',
      'kubepods/pod3/db',
      'system.slice/cron.service',
      'user.slice/user-0.slice/session-1.scope',
    ]);
    tree.write('init.scope/cgroup.events', 'populated 1\n');
    tree.write('system.slice/without-controller.mount/cgroup.procs', '');
    expect(names()).toEqual([
      'kubepods/besteffort/pod1/tar',
      'kubepods/burstable/pod2/dind',
      'kubepods/pod3/db',
      'system.slice/cron.service',
      'user.slice/user-0.slice',
    ]);
  });

  it.each([
    ['systemd', '/kubelet'],
    ['cgroupfs', '/outer/inner'],
  ])('exclude kubepods and its ancestors, under %s with the root %s', (driver, root) => {
    const layout = cgroupLayout(driver, root);
    const leaves = [`${layout.ancestors[0]}/kubelet.service`, `${layout.podCgroup('Burstable', 'u')}/app`];
    expect(nodeWith(leaves, layout).names()).toEqual(leaves);
  });

  it("are read again only where their parents' counters have changed, as when a container is added", () => {
    const { tree, grow, names } = nodeWith(['kubepods/pod1/a', 'kubepods/pod2/b', 'system.slice/c']);
    names();
    grow('kubepods/pod1/new', 5);
    tree.reads.length = 0;
    expect(names()).toEqual(['kubepods/pod1/a', 'kubepods/pod1/new', 'kubepods/pod2/b', 'system.slice/c']);
    expect(tree.reads.filter((path) => /pod2\/b|slice\/c/.test(path))).toEqual([]);
  });

  it('include the cache that removed cgroups have left in a pod, a tier or a slice', () => {
    const { grow, reader } = nodeWith(['kubepods/burstable/pod1/a', 'system.slice/c']);
    grow('kubepods/burstable/pod1', 70);
    grow('kubepods/besteffort', 80);
    grow('system.slice', 90);
    const leftovers = reader.workloads().filter(({ leftoverIn }) => leftoverIn !== undefined);
    expect(leftovers.map((one) => [one.cgroup, one.leftoverIn, Number(one.cacheBytes) / MIB]).sort()).toEqual(
      [
        ['kubepods/besteffort', 'slice', 80],
        ['kubepods/burstable/pod1', 'pod', 70],
        ['system.slice', 'slice', 90],
      ],
    );
  });

  it('count as swapped out both what is in swap and what has been read back', () => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a']);
    tree.write('kubepods/pod1/a/memory.swap.current', '8192\n');
    tree.write('kubepods/pod1/a/memory.stat', `inactive_file ${10 * MIB}\nworkingset_refault_anon 3\n`);
    expect(reader.workloads()).toMatchObject([{ swappedOutBytes: 5n * 4096n }]);
  });

  it("count their own limit events and their pod's, but not those of a sibling or a nested cgroup", () => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a']);
    tree.write('kubepods/pod1/a/memory.events.local', 'low 50\nhigh 1\nmax 2\n');
    tree.write('kubepods/pod1/a/memory.events', 'high 30\nmax 30\n');
    tree.write('kubepods/pod1/memory.events.local', 'high 0\nmax 4\n');
    tree.write('kubepods/pod1/memory.events', 'high 100\nmax 100\n');
    expect(reader.workloads()).toMatchObject([{ limitEvents: 7n }]);
  });
});

describe("a workload's usage beyond its protection", () => {
  it.each([
    ['a/memory.low', 4 * MIB, [6, 20]],
    ['a/memory.min', 7 * MIB, [3, 20]],
    ['memory.low', 25 * MIB, [10, -5]],
    ['memory.min', 'max', [10, 0]],
  ])("is computed from the pod's %s of %s", (file, value, mibs) => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a', 'kubepods/pod1/b']);
    tree.write(`kubepods/pod1/${file}`, `${value}\n`);
    const memory = reader.memoryOf({ cgroup: 'kubepods/pod1/a' });
    expect([memory, memory.parent].map((one) => Number(one.usageBytes - one.protectionBytes) / MIB)).toEqual(
      mibs,
    );
  });

  it('is unknown if its protection cannot be read', () => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a']);
    tree.write('kubepods/pod1/a/memory.low', { failed: 'EIO' });
    expect(reader.memoryOf({ cgroup: 'kubepods/pod1/a' })).toBeUndefined();
  });
});
