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
  ])('include no cgroup that is or holds kubepods, under %s with the root %s', (driver, root) => {
    const layout = cgroupLayout(driver, root);
    const leaves = [`${layout.ancestors[0]}/kubelet.service`, `${layout.podCgroup('Burstable', 'u')}/app`];
    expect(nodeWith(leaves, layout).names()).toEqual(leaves);
  });

  it("are read again only where their parents' counters have moved, which a new container does", () => {
    const { tree, grow, names } = nodeWith(['kubepods/pod1/a', 'kubepods/pod2/b', 'system.slice/c']);
    names();
    grow('kubepods/pod1/new', 5);
    tree.reads.length = 0;
    expect(names()).toEqual(['kubepods/pod1/a', 'kubepods/pod1/new', 'kubepods/pod2/b', 'system.slice/c']);
    expect(tree.reads.filter((path) => /pod2\/b|slice\/c/.test(path))).toEqual([]);
  });

  it('inherit the cache of removed containers, unless they are services', () => {
    const { grow, reader } = nodeWith(['kubepods/burstable/pod1/a', 'system.slice/c']);
    grow('kubepods/burstable/pod1', 70);
    grow('system.slice', 70);
    expect(reader.workloads().map(({ inheritedBytes }) => inheritedBytes)).toEqual([
      BigInt(70 * MIB),
      undefined,
    ]);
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
  ])("follows the pod's %s of %s", (file, value, mibs) => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a', 'kubepods/pod1/b']);
    tree.write(`kubepods/pod1/${file}`, `${value}\n`);
    const { excessBytes, parentExcessBytes } = reader.holding('kubepods/pod1/a');
    expect([excessBytes, parentExcessBytes].map((bytes) => Number(bytes) / MIB)).toEqual(mibs);
  });

  it('is unknown if its protection cannot be read', () => {
    const { tree, reader } = nodeWith(['kubepods/pod1/a']);
    tree.write('kubepods/pod1/a/memory.low', { failed: 'EIO' });
    expect(reader.holding('kubepods/pod1/a')).toBeUndefined();
  });
});
