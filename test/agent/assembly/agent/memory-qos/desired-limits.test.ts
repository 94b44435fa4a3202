import fc from 'fast-check';
import { expect, it } from 'vitest';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import { desiredValues } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { podList, policies, treeOf } from '#test/fakes/memory-qos/planned-nodes.ts';
import { planInputs, policyWith } from '#test/fakes/memory-qos/planning.ts';

const { layout } = planInputs([]);

function guaranteed(name: string) {
  const resources = { cpu: '1', memory: '1Gi' };
  return podOf({
    name,
    metadata: { uid: name },
    spec: { containers: [container('app', resources, resources)] },
    status: { containerStatuses: [{ name: 'app', containerID: 'cri-o://abc' }] },
  });
}

it('computes the same values incrementally as a full plan, whichever pod lists came before', () => {
  const lists = podList.chain((all) =>
    fc.tuple(fc.constant(all), fc.array(fc.subarray(all), { maxLength: 3 })),
  );
  fc.assert(
    fc.property(lists, policies, ([all, updates], policy) => {
      const tree = treeOf(all).write(`${layout.besteffort}/memory.min`, '4096\n');
      const snapshot = readCgroupSnapshot(tree, { layout, reserved: [], workingSets: false });
      const desired = desiredLimits(planInputs([], { policy }), tree);
      for (const pods of updates) {
        const { values } = desired(pods, 0);
        expect(values).toEqual(desiredValues(planInputs(pods, { policy, snapshot })).desired);
      }
    }),
    { numRuns: 40 },
  );
});

it('reuses the value objects of an unchanged pod, and reads none of its files', () => {
  const kept = guaranteed('kept');
  const tree = treeOf([kept]);
  tree.reads.length = 0;
  const desired = desiredLimits(planInputs([]), tree);
  expect(desired([guaranteed('added'), kept], 0).values.at(-1)).toBe(desired([kept], 0).values.at(-1));
  expect(tree.reads.filter((path) => path.includes('podkept'))).toEqual([]);
});

it('warns once of Guaranteed pods at risk, however many Jobs come and go', () => {
  const [db, job] = [guaranteed('db'), guaranteed('job')];
  const warnings: string[] = [];
  const desired = desiredLimits(planInputs([]), treeOf([db, job]), undefined, (message) =>
    warnings.push(message),
  );
  for (const pods of [[], [db], [db, job], [db]]) desired(pods, 0);
  expect(warnings).toEqual([expect.stringMatching(/^memory.min equals the memory limit of \w+\/db:/)]);
});

it("looks for a CRI-O container's cgroup until it exists", () => {
  const pods = [guaranteed('a')];
  const tree = treeOf([]);
  const desired = desiredLimits(planInputs([], { layout: cgroupLayout('cgroupfs', '/') }), tree);
  expect(desired(pods, 0).values.at(-1)?.cgroup).toBeNull();
  tree.write('kubepods/poda/crio-abc/memory.min', '0\n');
  expect(desired(pods, 0).values.at(-1)?.cgroup).toBe('kubepods/poda/crio-abc');
});

it('raises memory.high and warns when another writer raises memory.max, and undoes both when it is put back', () => {
  const pods = [
    podOf({
      name: 'web',
      metadata: { uid: 'web' },
      spec: { containers: [container('app', { memory: '1Mi' }, { memory: '11Mi' })] },
      status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c' }] },
    }),
  ];
  const tree = treeOf(pods);
  const desired = desiredLimits(planInputs([]), tree);
  const first = desired(pods, 0).values.at(-1);
  expect(first).toMatchObject({ file: 'memory.high', desired: 10n << 20n });
  expect(desired(pods, 30_000).values.at(-1)).toBe(first);
  tree.write(`${first?.cgroup}/memory.max`, `${21n << 20n}\n`);
  const raised = desired(pods, 60_000);
  expect(raised.values.at(-1)?.desired).toBe(19n << 20n);
  expect(raised.warnings).toEqual([expect.stringContaining('is 21Mi, well above its limit of 11Mi')]);
  tree.write(`${first?.cgroup}/memory.max`, `${11n << 20n}\n`);
  const { values, warnings } = desired(pods, 60_001);
  expect([values.at(-1), warnings]).toEqual([first, []]);
});

it("updates the warning about an ancestor's protection only when the needed amount has grown", () => {
  const [a, b, c] = [guaranteed('a'), guaranteed('b'), guaranteed('c')];
  const tree = treeOf([]).write('top/memory.min', '0\n');
  const desired = desiredLimits(planInputs([], { layout: cgroupLayout('cgroupfs', '/top') }), tree);
  const needs = [[a, b], [a], [a, b, c], []].map(
    (pods) => /\dGi/.exec(String(desired(pods, 0).warnings))?.[0],
  );
  expect(needs).toEqual(['2Gi', '2Gi', '3Gi', undefined]);
});

it("finds crun's sub-cgroup of a container that was listed before its cgroup existed", () => {
  const status = { containerStatuses: [{ name: 'app', containerID: 'containerd://abc' }] };
  const pods = [
    podOf({ name: 'a', metadata: { uid: 'a' }, spec: { containers: [{ name: 'app' }] }, status }),
  ];
  const tree = treeOf([]);
  const desired = desiredLimits(planInputs([], { layout: cgroupLayout('cgroupfs', '/') }), tree);
  expect(desired(pods, 0).values.at(-1)?.cgroup).toBe('kubepods/besteffort/poda/abc');
  tree.write('kubepods/besteffort/poda/abc/container/memory.min', '0\n');
  expect(desired(pods, 30_000).values.at(-1)?.cgroup).toBe('kubepods/besteffort/poda/abc/container');
});

/** The memory.low of system.slice in Mi, from an agent's first tick on, while this much can be freed. */
function servicesLowMi([first, ...later]: bigint[]) {
  const tree = treeOf([])
    .write('system.slice/memory.low', '0\n')
    .write('system.slice/memory.current', `${300 << 20}\n`)
    .write('system.slice/memory.stat', `file_mapped ${100 << 20}\ninactive_file ${100 << 20}\n`);
  const inputs = planInputs([]);
  const policy = policyWith({
    ...inputs.policy,
    memoryReservationPolicy: 'Soft',
    protection: 'safe',
    protectServices: true,
  });
  const desired = desiredLimits({ ...inputs, policy }, tree)([], 0, { availableWithSwapBytes: first << 20n });
  let { values } = desired;
  return [first, ...later].map((mi, second) => {
    values = desired.updateForUsage?.(second * 1000, { availableWithSwapBytes: mi << 20n }) ?? values;
    return Number(values.find(({ cgroup }) => cgroup === 'system.slice')?.desired) / 2 ** 20;
  });
}

it("lifts the services' protection while the node is almost out of memory", () => {
  expect(servicesLowMi([128n, 127n, 159n, 160n])).toEqual([332, 0, 0, 332]);
});

it("starts without the services' protection on a node that is almost out of memory", () => {
  expect(servicesLowMi([100n, 160n])).toEqual([0, 332]);
});

it("leaves some of the pods' page cache unprotected for kswapd while nothing else can be freed", () => {
  const pods = [guaranteed('db')];
  const tree = treeOf(pods);
  for (const cgroup of [layout.kubepods, layout.podCgroup('Guaranteed', 'db')])
    tree
      .write(`${cgroup}/memory.current`, `${1024 << 20}\n`)
      .write(`${cgroup}/memory.stat`, `active_file ${400 << 20}\ninactive_file ${200 << 20}\n`);
  const inputs = planInputs([]);
  const policy = policyWith({ ...inputs.policy, memoryReservationPolicy: 'Soft', protection: 'safe' });
  const desired = desiredLimits({ ...inputs, policy }, tree)(pods, 0);
  let { values } = desired;
  const rootLowMi = (budgetMi: bigint) => {
    const left = { cacheBudget: { bytes: budgetMi << 20n, slabInUseBytes: 0n } };
    values = desired.updateForUsage?.(1000, left) ?? values;
    return (
      Number(
        values.find(({ cgroup, file }) => cgroup === layout.kubepods && file === 'memory.low')?.desired,
      ) /
      2 ** 20
    );
  };
  expect([664n, 640n, 643n, 600n, 2000n].map(rootLowMi)).toEqual([1024, 1000, 1000, 960, 1024]);
});

it('warns of a pod that is added later and gets its whole limit as memory.min', () => {
  const pods = [guaranteed('db')];
  const warnings: string[] = [];
  const desired = desiredLimits(planInputs([]), treeOf(pods), undefined, (message) => warnings.push(message));
  desired([], 0);
  desired(pods, 1000);
  expect(warnings).toEqual([expect.stringContaining('memory.min equals the memory limit of default/db')]);
});
