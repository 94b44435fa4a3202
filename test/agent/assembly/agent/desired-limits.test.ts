import fc from 'fast-check';
import { expect, it } from 'vitest';
import { desiredLimits } from '../../../../agent/assembly/agent/desired-limits.ts';
import { desiredValues } from '../../../../agent/decide/memory-qos/plan.ts';
import { cgroupLayout } from '../../../../cgroup/tree/layout.ts';
import { readCgroupSnapshot } from '../../../../cgroup/tree/snapshot.ts';
import { container, podOf } from '../../../fakes/cluster/pods.ts';
import { podList, policies, treeOf } from '../../../fakes/memory-qos/planned-nodes.ts';
import { planInputs } from '../../../fakes/memory-qos/planning.ts';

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

it('gives the values of a whole plan, whichever lists came before', () => {
  const lists = podList.chain((all) =>
    fc.tuple(fc.constant(all), fc.array(fc.subarray(all), { maxLength: 3 })),
  );
  fc.assert(
    fc.property(lists, policies, ([all, updates], policy) => {
      const tree = treeOf(all).write(`${layout.besteffort}/memory.min`, '4096\n');
      const snapshot = readCgroupSnapshot(tree, { layout, reserved: [], workingSets: false });
      const desired = desiredLimits(planInputs([], { policy }), tree);
      for (const pods of updates) {
        const { values, unlisted } = desired(pods);
        expect(values).toEqual(desiredValues(planInputs(pods, { policy, snapshot })).desired);
        expect(unlisted === undefined).toBe(pods.length === all.length);
      }
    }),
    { numRuns: 40 },
  );
});

it('keeps the value objects of an unchanged pod, and reads no file of a listed one', () => {
  const kept = guaranteed('kept');
  const tree = treeOf([kept]);
  tree.reads.length = 0;
  const desired = desiredLimits(planInputs([]), tree);
  expect(desired([guaranteed('added'), kept]).values.at(-1)).toBe(desired([kept]).values.at(-1));
  expect(tree.reads.filter((path) => path.includes('podkept'))).toEqual([]);
});

it("looks for a CRI-O container's cgroup until it exists", () => {
  const pods = [guaranteed('a')];
  const tree = treeOf([]);
  const desired = desiredLimits(planInputs([], { layout: cgroupLayout('cgroupfs', '/') }), tree);
  expect(desired(pods).values.at(-1)?.cgroup).toBeNull();
  tree.write('kubepods/poda/crio-abc/memory.min', '0\n');
  expect(desired(pods).values.at(-1)?.cgroup).toBe('kubepods/poda/crio-abc');
});
