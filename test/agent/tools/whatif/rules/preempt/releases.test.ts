import { describe, expect, it } from 'vitest';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  type ClusterPodParts,
  namesOf,
  nodeNamed,
  planFor,
  podGroupNamed,
  podNamed,
  snapshotOf,
} from '#test/fakes/cluster/cluster.ts';

/** The plans for the pod `p` under 1.36, 1.37 and 1.38. */
function plans(...objects: readonly PlainRecord[]): readonly PreemptionPlan[] {
  const snapshot = snapshotOf(...objects);
  return (['1.36', '1.37', '1.38'] as const).map((release) => planFor(snapshot, release));
}

const victimsIn = (all: readonly PreemptionPlan[]): readonly string[] =>
  all.map(({ victims }) => namesOf(victims).join());
const nodeOf = (name: string, cpu: number): PlainRecord =>
  nodeNamed(name, { allocatable: { cpu: String(cpu) }, labels: { host: name } });
const running = (name: string, parts: ClusterPodParts = {}): PlainRecord =>
  podNamed(name, { node: 'n', priority: 0, requests: { cpu: '1' }, ...parts });
const pending = (cpu = 1, spec: PlainRecord = {}): PlainRecord =>
  podNamed('p', { priority: 100, requests: { cpu: String(cpu) }, spec });
const memberOf = (podGroupName: string): PlainRecord => ({ schedulingGroup: { podGroupName } });
const whole = (name: string, priority = 0): PlainRecord =>
  podGroupNamed(name, { disruptionMode: { all: {} }, priority });

describe('a pod with several budgets', () => {
  const [A, B] = [{ a: 'yes' }, { b: 'yes' }];
  const PODS = [
    running('both', { priority: 3, labels: { ...A, ...B } }),
    running('free', { priority: 2 }),
    running('only-b', { priority: 1, labels: B }),
  ];
  const assumesOrder = ({ assumptions = [] }: PreemptionPlan): boolean =>
    assumptions.some((text) => text.includes('several disruption budgets'));

  it('consumes none after the first that it exceeds, from 1.37 on', () => {
    const all = plans(nodeOf('n', 3), pending(), ...PODS, budgetFor('a', A, 0), budgetFor('b', B, 1));
    expect(victimsIn(all)).toEqual(['free', 'only-b', 'only-b']);
    expect(all.map(assumesOrder)).toEqual([false, true, true]);
  });

  it.each([
    [0, 0],
    [0, 2],
    [1, 1],
  ])('needs no assumption about their order if they allow %i and %i', (a, b) => {
    const all = plans(nodeOf('n', 3), pending(), ...PODS, budgetFor('a', A, a), budgetFor('b', B, b));
    expect(all.map(assumesOrder)).toEqual([false, false, false]);
  });

  it('is listed with all that it breaks, and the advice raises them all', () => {
    const only = running('v', { labels: { ...A, ...B } });
    for (const plan of plans(nodeOf('n', 1), pending(), only, budgetFor('a', A, 0), budgetFor('b', B, 0))) {
      expect(plan.victims).toMatchObject([{ budgets: ['default/a', 'default/b'] }]);
      expect(plan.advice).toMatchObject([{ kind: 'budget', pdbViolations: 0 }]);
    }
  });

  it('consumes its budget even if another pod of its whole group has exceeded one', () => {
    const members = [
      running('g1', { priority: 3, labels: A, spec: memberOf('g') }),
      running('g2', { priority: 3, labels: B, spec: memberOf('g') }),
    ];
    const budgets = [budgetFor('a', A, 0), budgetFor('b', B, 1)];
    const all = plans(nodeOf('n', 4), pending(), whole('g', 3), ...members, ...PODS.slice(1), ...budgets);
    expect(victimsIn(all)).toEqual(['free', 'free', 'free']);
  });
});

it('a gated pod keeps its nomination from 1.37 on', () => {
  const gated = podNamed('gated', {
    priority: 200,
    requests: { cpu: '1' },
    spec: { schedulingGates: [{ name: 'wait' }] },
    status: { nominatedNodeName: 'n' },
  });
  expect(victimsIn(plans(nodeOf('n', 2), pending(), running('v'), gated))).toEqual(['', 'v', 'v']);
});

describe('the empty selector of a spread constraint counts all pods of the namespace under 1.38', () => {
  const spread = (whenUnsatisfiable: string, labelSelector: PlainRecord | null = {}): PlainRecord =>
    pending(1, {
      topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'host', whenUnsatisfiable, labelSelector }],
    });
  const CLUSTER = [
    nodeOf('n', 100),
    nodeOf('m', 4),
    running('a'),
    running('b'),
    running('foreign', { node: 'm', namespace: 'other' }),
  ];

  it.each([
    ['in the filter', spread('DoNotSchedule'), ['n', 'n', 'm']],
    ['in the score', spread('ScheduleAnyway'), ['n', 'n', 'm']],
    ['unlike a missing selector', spread('DoNotSchedule', null), ['n', 'n', 'n']],
  ])('%s', (_, pod, nodes) => {
    expect(plans(pod, ...CLUSTER).map(({ nominatedNode }) => nominatedNode)).toEqual(nodes);
  });
});
