import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { clusterOf } from '#agent/tools/whatif/rules/fit/cluster.ts';
import { Caveats } from '#agent/tools/whatif/rules/fit/filter.ts';
import {
  type MemberAssignment,
  movingAssignment,
  recomputedAssignment,
} from '#agent/tools/whatif/rules/group/assignment.ts';
import { tryGroup } from '#agent/tools/whatif/rules/group/attempt.ts';
import { groupContext } from '#agent/tools/whatif/rules/group/context.ts';
import { hierarchyOf } from '#agent/tools/whatif/rules/group/hierarchy.ts';
import { ClusterPlacer, type PlacedMember } from '#agent/tools/whatif/rules/group/placement.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { compositeNamed, nodeNamed, podGroupNamed, podNamed, snapshotOf } from '../fakes/cluster/cluster.ts';
import { gang, gangOfGroups } from '../fakes/cluster/group-cluster.ts';
import { sized } from '../tools/sizes.ts';

// Members of few sizes that stand in runs, on nodes that are nearly full with pods of other sizes: most that is given back moves
// somebody, some of it makes room for those that are tried later, and much of it does not fit.
const kind = fc.record({
  cpu: fc.integer({ min: 0, max: 3 }),
  memory: fc.integer({ min: 0, max: 3 }),
  hostPort: fc.option(fc.constantFrom(80, 81), { nil: undefined, freq: 6 }),
  zone: fc.option(fc.constantFrom('a', 'b'), { nil: undefined, freq: 4 }),
});
const small = fc.record({
  cpu: fc.integer({ min: 0, max: 2 }),
  memory: fc.integer({ min: 0, max: 1 }),
  hostPort: fc.option(fc.constantFrom(80, 81), { nil: undefined, freq: 3 }),
  zone: fc.constant(undefined),
});
type Kind = typeof kind extends fc.Arbitrary<infer T> ? T : never;

function podOf(name: string, { cpu, memory, hostPort, zone }: Kind, more: PlainRecord): PlainRecord {
  const { node, group, priority } = more;
  const ports = hostPort === undefined ? {} : { ports: [{ containerPort: 1, hostPort }] };
  const requests = { cpu: String(cpu), memory: String(memory) };
  return podNamed(name, {
    priority: Number(priority),
    ...(typeof node === 'string' ? { node } : {}),
    spec: {
      containers: [{ name: 'c', resources: { requests }, ...ports }],
      ...(zone === undefined ? {} : { nodeSelector: { zone } }),
      ...(typeof group === 'string' ? { schedulingGroup: { podGroupName: group } } : {}),
    },
  });
}

const clusters = fc
  .record({
    nodes: fc.array(
      fc.record({
        cpu: fc.integer({ min: 2, max: 8 }),
        memory: fc.integer({ min: 2, max: 8 }),
        pods: fc.integer({ min: 3, max: 9 }),
        zone: fc.constantFrom('a', 'b'),
      }),
      { minLength: 2, maxLength: 6 },
    ),
    running: fc.array(fc.tuple(fc.nat(5), small), { minLength: 4, maxLength: 24 }),
    members: fc.array(fc.tuple(fc.integer({ min: 1, max: 4 }), kind), { minLength: 1, maxLength: 3 }),
    minimum: fc.integer({ min: 1, max: 3 }),
    isComposite: fc.boolean(),
  })
  .map(({ nodes, running, members, minimum, isComposite }) => {
    const groupOf = (run: number): string => (isComposite ? `job-${run}` : 'job');
    const pods = members.flatMap(([count, one], run) =>
      Array.from({ length: count }, (_, at) =>
        podOf(`m${run}-${at}`, one, { group: groupOf(run), priority: 9 }),
      ),
    );
    const groups = isComposite
      ? [
          compositeNamed('job', { priority: 9, ...gangOfGroups(1) }),
          ...members.map((_, run) =>
            podGroupNamed(groupOf(run), {
              ...gang(minimum),
              priority: 9,
              parentCompositePodGroupName: 'job',
            }),
          ),
        ]
      : [podGroupNamed('job', { priority: 9, ...gang(1) })];
    return snapshotOf(
      ...groups,
      ...pods,
      ...nodes.map(({ cpu, memory, pods: places, zone }, at) =>
        nodeNamed(`n${at}`, {
          labels: { zone },
          allocatable: { cpu: `${cpu}`, memory: `${memory}`, pods: `${places}` },
        }),
      ),
      ...running.map(([node, one], at) =>
        podOf(`r${at}`, one, { node: `n${node % nodes.length}`, priority: 0 }),
      ),
    );
  });

/** What becomes of the members as one pod after the other is given back: whether it may stay, and where they are then. */
function story(
  snapshot: ClusterSnapshot,
  seat: (...args: Parameters<typeof movingAssignment>) => MemberAssignment,
): { readonly moves: number; readonly told: readonly unknown[] } {
  const [group] = [...snapshot.compositePodGroups, ...snapshot.podGroups];
  if (group === undefined) throw new Error('no group');
  const root = hierarchyOf(group, snapshot, 4);
  const context = groupContext(root, clusterOf(snapshot, '1.37'), new Caveats());
  const places = new ClusterPlacer(context, undefined);
  const units = context.lower;
  for (const unit of units) places.removeUnit(unit);
  const { placed } = tryGroup(root, places);
  // In two of three clusters some members may drop out.
  const required = Math.max(1, placed.length - (units.length % 3));
  const seating = seat(places, placed, { root, required, maxSteps: Number.POSITIVE_INFINITY });
  const where = (all: readonly PlacedMember[]) => all.map(({ pod, host }) => `${pod.name}=${host.index}`);
  const told: unknown[] = [where(placed)];
  for (const unit of units) {
    places.reprieve(unit);
    const stays = seating.fitsAfterReprieve(unit);
    if (!stays) places.removeUnit(unit);
    told.push([unit.name, stays, where(seating.placed())]);
  }
  const texts = told.map((one) => JSON.stringify(Array.isArray(one) ? one.at(-1) : one));
  return { moves: new Set(texts).size - 1, told };
}

describe('group members that may move while victims are reprieved', () => {
  it('are generated often enough for the other tests to be meaningful', () => {
    const drawn = fc
      .sample(clusters, { numRuns: 300, seed: 1 })
      .map((one) => story(one, recomputedAssignment));
    expect(drawn.filter(({ moves }) => moves > 0).length).toBeGreaterThan(60);
    expect(drawn.filter(({ moves }) => moves > 2).length).toBeGreaterThan(10);
  });

  it('end up where they would if all of them were placed again each time', () => {
    fc.assert(
      fc.property(clusters, (snapshot) => {
        expect(story(snapshot, movingAssignment).told).toEqual(story(snapshot, recomputedAssignment).told);
      }),
      { numRuns: sized(500, 3000) },
    );
  });
});
