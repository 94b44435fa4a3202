// The kubelet and systemd reset memory.low at any time, and the kernel only sees the files.

import { posix } from 'node:path';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { ResetNode } from '#test/fakes/memory-qos/reset-node.ts';

const WORKLOADS = [
  'kubepods/guaranteed/db',
  'kubepods/burstable/a/db',
  'kubepods/burstable/a/sidecar',
  'kubepods/burstable/b/web',
  'system/containerd',
  'system/getty.slice/a',
  'system/getty.slice/b',
];
const UNPROTECTED = ['kubepods/besteffort/c/job', 'kubepods', 'kubepods/burstable', 'system'];

const mib = (max) => fc.oneof(fc.integer({ min: 0, max: 60 }), fc.integer({ min: 0, max }));
const arrayFor = (cgroups, item) => fc.array(item, { minLength: cgroups.length, maxLength: cgroups.length });

/** Each parent covers the values of its children. */
function planOf(requests) {
  const plan = {};
  for (const [index, workload] of WORKLOADS.entries())
    for (let cgroup = workload; cgroup !== '.'; cgroup = posix.dirname(cgroup))
      plan[cgroup] = (plan[cgroup] ?? 0) + requests[index];
  return plan;
}

const PLANNED = Object.keys(planOf(WORKLOADS.map(() => 1)));

const scene = fc.record({
  cache: arrayFor([...WORKLOADS, ...UNPROTECTED], mib(900)),
  requests: arrayFor(WORKLOADS, mib(1200)),
  hasWatch: fc.boolean(),
  // These have their planned values from the start, so the agent's journal lacks them.
  preset: fc.subarray(PLANNED),
  rounds: fc.array(
    fc.record({
      reset: fc.subarray(PLANNED),
      // The reset is not noticed yet, its repair is under way, or it is repaired.
      next: fc.constantFrom(undefined, 'startWrites', 'repair'),
      free: fc.integer({ min: 0, max: 200 }),
    }),
    { minLength: 1, maxLength: 5 },
  ),
});

it('no reclaim request can take planned protection, whichever values were reset when the agent read them', async () => {
  const askedDuringReset = new Set();
  const property = fc.asyncProperty(scene, async ({ cache, requests, hasWatch, preset, rounds }) => {
    const caches = Object.fromEntries([...WORKLOADS, ...UNPROTECTED].map((one, at) => [one, cache[at]]));
    const node = new ResetNode(caches, planOf(requests), hasWatch);
    for (const cgroup of preset) node.setLow(cgroup, node.plan[cgroup]);
    await node.repair();
    for (const { reset, next, free } of rounds) {
      for (const cgroup of reset) node.setLow(cgroup, 0);
      await node[next]?.();
      const isReset = PLANNED.some((cgroup) => node.low(cgroup) < node.plan[cgroup]);
      for (const cgroup of await node.keepFree(free)) if (isReset) askedDuringReset.add(cgroup);
      for (const [index, workload] of WORKLOADS.entries())
        expect(node.usage(workload), workload).toBeGreaterThanOrEqual(
          Math.min(cache[index], requests[index]),
        );
    }
    node.stopping.abort();
  });
  await fc.assert(property, { numRuns: 400 });
  // The agent does not achieve that by pausing.
  expect([...askedDuringReset]).toEqual(
    expect.arrayContaining(['kubepods/burstable/a/db', 'kubepods/besteffort/c/job', 'system/containerd']),
  );
});
