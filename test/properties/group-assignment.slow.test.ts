import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { clusterOf } from '#agent/tools/whatif/rules/fit/cluster.ts';
import { Caveats } from '#agent/tools/whatif/rules/fit/filter.ts';
import { tryGroup } from '#agent/tools/whatif/rules/group/attempt.ts';
import { possibleVictims } from '#agent/tools/whatif/rules/group/cluster-victims.ts';
import { groupContext } from '#agent/tools/whatif/rules/group/context.ts';
import { hierarchyOf } from '#agent/tools/whatif/rules/group/hierarchy.ts';
import {
  DisplacingAssignment,
  recomputedAssignment,
} from '#agent/tools/whatif/rules/group/moving-assignment.ts';
import { MemberPlacer } from '#agent/tools/whatif/rules/group/placement.ts';
import { snapshotOf } from '../fakes/cluster/cluster.ts';
import { counted, gang, jobOf, roomy } from '../fakes/cluster/group-cluster.ts';
import { sized } from '../tools/sizes.ts';

const cpu = fc.integer({ min: 1, max: 3 });

/** Nearly full nodes, so that most reprieved pods move a member, and many do not fit. */
const clustersWith = (members: fc.Arbitrary<number[]>) =>
  fc
    .tuple(
      members,
      fc.array(fc.integer({ min: 3, max: 8 }), { minLength: 2, maxLength: 6 }),
      fc.array(fc.tuple(fc.nat(5), cpu), { minLength: 6, maxLength: 20 }),
    )
    .map(([sizes, nodes, running]) =>
      snapshotOf(
        jobOf(gang(1)),
        ...sizes.map((size, at) => counted(`m${at}`, { cpu: size, group: 'job', priority: 1000 })),
        ...nodes.map((size, at) => roomy(`n${at}`, size)),
        ...running.map(([node, size], at) =>
          counted(`r${at}`, { cpu: size, node: `n${node % nodes.length}`, priority: 0 }),
        ),
      ),
    );
const ofEqualMembers = clustersWith(
  fc.tuple(fc.integer({ min: 1, max: 6 }), cpu).map(([count, size]) => Array<number>(count).fill(size)),
);

/** Reprieves one pod after the other. In two of three clusters, some members may lose their node. */
function reprieveAll(snapshot: ClusterSnapshot, kind: 'displacing' | 'recomputed') {
  const [group] = snapshot.podGroups;
  if (group === undefined) throw new Error('no group');
  const context = groupContext(hierarchyOf(group, snapshot, 1), clusterOf(snapshot, '1.36'), new Caveats());
  const { units, cleared } = possibleVictims(context);
  const placer = new MemberPlacer(context, cleared);
  const { placed } = tryGroup(placer);
  const required = Math.max(1, placed.length - (units.length % 3));
  const assignment =
    kind === 'displacing'
      ? new DisplacingAssignment(placer, placed, required)
      : recomputedAssignment(placer, placed, { required, maxSteps: Number.POSITIVE_INFINITY });
  const victims = units.filter((unit) => !assignment.tryReprieve(unit)).map(({ name }) => name);
  const last = assignment.current().placed;
  const hasMoved = last.some(({ pod, node }) => !placed.some((one) => one.pod === pod && one.node === node));
  return { victims, hasMoved, missing: required - last.length };
}

describe('moving only the members that a reprieved pod displaces', () => {
  it('happens often enough for the other tests to be meaningful', () => {
    const results = fc
      .sample(ofEqualMembers, { numRuns: 300, seed: 1 })
      .map((one) => reprieveAll(one, 'displacing'));
    expect(results.filter(({ hasMoved, victims }) => hasMoved && victims.length > 0).length).toBeGreaterThan(
      40,
    );
  });

  it('has the same victims as placing all members again, if they are alike', () => {
    fc.assert(
      fc.property(ofEqualMembers, (snapshot) => {
        expect(reprieveAll(snapshot, 'displacing').victims).toEqual(
          reprieveAll(snapshot, 'recomputed').victims,
        );
      }),
      { numRuns: sized(300, 3000) },
    );
  });

  it('leaves room for the required members, whatever their sizes', () => {
    fc.assert(
      fc.property(clustersWith(fc.array(cpu, { minLength: 1, maxLength: 6 })), (snapshot) => {
        expect(reprieveAll(snapshot, 'displacing').missing).toBeLessThanOrEqual(0);
      }),
      { numRuns: sized(300, 3000) },
    );
  });
});
