import { describe, expect, it } from 'vitest';
import { planPodPreemption } from '#agent/tools/whatif/rules/preempt/plan-pod.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  nodeNamed,
  planFor,
  podGroupNamed,
  podNamed,
  snapshotOf,
  victimsByNode,
} from '#test/fakes/cluster/cluster.ts';

function refusal(...objects: readonly PlainRecord[]): string {
  const plan = planPodPreemption(snapshotOf(...objects), { namespace: 'default', name: 'p' }, '1.37');
  if (plan.ok) throw new Error(`it is planned: ${plan.value.reason}`);
  return plan.message;
}

describe('the preemptor', () => {
  it.each<readonly [string, readonly PlainRecord[], string]>([
    [
      'is not there',
      [podNamed('q'), nodeNamed('n')],
      'the snapshot contains no pod default/p; choose a pending pod, or add its manifest to --snapshot and check its apiVersion and kind',
    ],
    [
      'is of another namespace',
      [podNamed('p', { namespace: 'other' }), nodeNamed('n')],
      'the snapshot contains no pod default/p; choose a pending pod, or add its manifest to --snapshot and check its apiVersion and kind',
    ],
    [
      'has a node',
      [podNamed('p', { node: 'n' }), nodeNamed('n')],
      'pod default/p is not pending: it is on node n; choose a pod that is',
    ],
    [
      'has ended',
      [podNamed('p', { status: { phase: 'Failed' } }), nodeNamed('n')],
      'pod default/p is not pending: its phase is Failed; choose a pod that is',
    ],
    [
      'is terminating',
      [podNamed('p', { metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } }), nodeNamed('n')],
      'pod default/p is not pending: it is being deleted; choose a pod that is',
    ],
    [
      'is in a snapshot without nodes',
      [podNamed('p')],
      'the snapshot contains no Node, so nothing can be planned; add the output of: kubectl get nodes -o yaml',
    ],
  ])('is refused if it %s', (_, objects, sentence) => {
    expect(refusal(...objects)).toBe(sentence);
  });

  it('may have no status at all', () => {
    expect(planFor(snapshotOf(podNamed('p', { status: { phase: null } }), nodeNamed('n'))).outcome).toBe(
      'not-needed',
    );
  });
});

describe("a plan's notes and warnings", () => {
  const required = (more: PlainRecord = {}): PlainRecord => ({
    requiredDuringSchedulingIgnoredDuringExecution: [more],
  });
  const uses = (spec: PlainRecord): readonly string[] =>
    planFor(snapshotOf(podNamed('p', { spec }), nodeNamed('n'))).notModelled;

  it.each<readonly [string, PlainRecord, readonly string[]]>([
    ['affinity without a topologyKey', { affinity: { podAffinity: required() } }, ['inter-pod affinity']],
    [
      'anti-affinity without a topologyKey',
      { affinity: { podAntiAffinity: required() } },
      ['inter-pod anti-affinity'],
    ],
    [
      'nothing for preferred affinity',
      { affinity: { podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1 }] } } },
      [],
    ],
    [
      'a spread constraint without a topologyKey',
      { topologySpreadConstraints: [{ maxSkew: 1 }] },
      ['topology spread constraints'],
    ],
    [
      'nothing for ScheduleAnyway',
      { topologySpreadConstraints: [{ whenUnsatisfiable: 'ScheduleAnyway' }] },
      [],
    ],
    [
      'a volume claim that the snapshot lacks',
      { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }] },
      ['volumes'],
    ],
    ['nothing for an emptyDir', { volumes: [{ name: 'v', emptyDir: {} }] }, []],
    ['devices', { resourceClaims: [{ name: 'gpu' }] }, ['resource claims']],
    ['another scheduler', { schedulerName: 'mine' }, ['another scheduler']],
    ['nothing for the default scheduler', { schedulerName: 'default-scheduler' }, []],
    [
      'several, each once',
      {
        schedulerName: 'mine',
        resourceClaims: [{ name: 'a' }, { name: 'b' }],
        affinity: { podAntiAffinity: required(), podAffinity: required() },
      },
      ['inter-pod affinity', 'inter-pod anti-affinity', 'resource claims', 'another scheduler'],
    ],
  ])('list what is not modelled: %s', (_, spec, expected) => {
    expect(uses(spec)).toEqual(expected);
  });

  it('report tolerations that match nothing, and nodes without allocatable resources', () => {
    const spec = { tolerations: [{ key: 'a', operator: 'In' }] };
    const { warnings } = planFor(
      snapshotOf(podNamed('p', { spec }), nodeNamed('n'), { kind: 'Node', metadata: { name: 'm' } }),
    );
    expect(warnings.map(({ code }) => code)).toEqual(['unknown-toleration-operator', 'allocatable-unknown']);
  });
});

describe('a pod on a node that the snapshot does not contain', () => {
  const group = podGroupNamed('job', { disruptionMode: { all: {} }, priority: 100 });
  const member = (name: string, node: string): PlainRecord =>
    podNamed(name, {
      node,
      priority: 'mid',
      requests: 'L',
      labels: { app: 'job' },
      spec: { schedulingGroup: { podGroupName: 'job' } },
    });

  it('is preempted with its group, and counts in sums and budgets', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('n'),
        group,
        member('a', 'n'),
        member('b', 'elsewhere'),
        budgetFor('job', { app: 'job' }, 1),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ n: ['a', 'b'] });
    expect(plan.candidates[0]).toMatchObject({ pdbViolations: 1, prioritySum: 200, victimCount: 2 });
    expect(plan.victims.map(({ node, violatesPdb }) => [node, violatesPdb])).toEqual([
      ['n', false],
      ['elsewhere', true],
    ]);
  });
});
