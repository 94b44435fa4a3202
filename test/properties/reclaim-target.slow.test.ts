// The kernel ignores the protection of the cgroup that is asked to reclaim, so the agent's request is all that keeps that cache safe.

import { posix } from 'node:path';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { FullNode, mibOf } from '#test/fakes/memory-qos/full-node.ts';

const mib = (max) => fc.oneof(fc.constant(0), fc.integer({ min: 0, max }));
const cgroupMemory = fc.record({ cache: mib(900), anon: mib(200), min: mib(100), low: mib(900) });

/** Something that changes without warning, also between two samples. */
const change = fc.record({
  index: fc.nat(),
  key: fc.constantFrom('low', 'min', 'anon', 'cache', 'dirty'),
  value: mib(1200),
  reads: mib(600),
  rereads: mib(100),
  allocates: mib(400),
});

function cgroupsOf(layout) {
  const pods = ['Guaranteed', 'Burstable', 'BestEffort'].map((qos, index) =>
    layout.podCgroup(qos, `u${index}`),
  );
  const containers = pods.flatMap((pod) => [`${pod}/app`, `${pod}/sidecar`]);
  const services = [
    'system.slice/a.service',
    ...layout.ancestors.slice(0, 1).map((top) => `${top}/kubelet.service`),
  ];
  const leaves = [...containers, ...services];
  return {
    pods,
    leaves,
    all: [layout.kubepods, layout.burstable, layout.besteffort, 'system.slice', ...pods, ...leaves],
  };
}

const LAYOUTS = [
  ['cgroupfs', '/'],
  ['systemd', '/'],
  ['cgroupfs', '/outer/inner'],
  ['systemd', '/kubelet'],
];

it.each(LAYOUTS)(
  "no reclaim request exceeds its target's clean cache above its own and its parent's protection, under %s with the root %s",
  (driver, root) => {
    const layout = cgroupLayout(driver, root);
    const { pods, leaves, all } = cgroupsOf(layout);
    const memories = fc.array(cgroupMemory, { minLength: all.length, maxLength: all.length });
    const targets = new Set();
    const property = fc.property(
      memories,
      fc.array(change, { minLength: 4, maxLength: 12 }),
      (memory, changes) => {
        const node = new FullNode(
          Object.fromEntries(all.map((cgroup, index) => [cgroup, memory[index]])),
          layout,
        );
        node.answer = ({ cgroup, bytes, reason }) => {
          if (reason === undefined) return { kind: 'reclaimed' };
          targets.add(cgroup);
          // For a pod, tier or slice, this is only the cache of its removed children.
          const cleanMib = node.at(cgroup).cache - node.at(cgroup).dirty;
          const guarded = cgroup.includes('/') ? [cgroup, posix.dirname(cgroup)] : [cgroup];
          expect(mibOf(bytes)).toBeLessThanOrEqual(
            Math.min(cleanMib, ...guarded.map((one) => node.beyondProtection(one))),
          );
          if (pods.includes(cgroup)) expect(node.at(cgroup)).toMatchObject({ min: 0, low: 0 });
          return { kind: 'reclaimed' };
        };
        for (const { index, key, value, reads, rereads, allocates } of changes) {
          const changed = node.at(all[index % all.length]);
          changed[key] = value;
          changed.dirty = Math.min(changed.dirty, changed.cache);
          const reader = leaves[index % leaves.length];
          node.play(0.15, { reads: { [reader]: reads }, rereads: { [reader]: rereads }, allocates });
        }
      },
    );
    fc.assert(property, { numRuns: 150 });
    // Every kind of candidate has been a target, and no cgroup above a nested kubepods has.
    expect([...targets].sort()).toEqual(all.toSorted());
  },
);

it('no request to a top-level cgroup is larger than the unprotected cache of its workloads', () => {
  const smallWorkload = fc.record({ cache: mib(60), anon: mib(20), low: mib(60) });
  const layouts = fc.constantFrom(...LAYOUTS.map(([driver, root]) => cgroupLayout(driver, root)));
  let requestCount = 0;
  const property = fc.property(
    layouts,
    fc.infiniteStream(smallWorkload),
    mib(400),
    (layout, memories, allocates) => {
      const { leaves } = cgroupsOf(layout);
      const node = new FullNode(
        Object.fromEntries(leaves.map((cgroup) => [cgroup, memories.next().value])),
        layout,
      );
      const unprotectedMib = (leaf) =>
        Math.max(Math.min(node.at(leaf).cache, node.beyondProtection(leaf)), 0);
      node.answer = ({ cgroup, bytes }) => {
        requestCount += 1;
        const below = leaves.filter((leaf) => leaf.startsWith(`${cgroup}/`));
        expect(mibOf(bytes)).toBeLessThan(below.reduce((sum, leaf) => sum + unprotectedMib(leaf), 0.001));
        return { kind: 'reclaimed' };
      };
      node.play(2, { allocates });
    },
  );
  fc.assert(property, { numRuns: 100 });
  expect(requestCount).toBeGreaterThan(100);
});
