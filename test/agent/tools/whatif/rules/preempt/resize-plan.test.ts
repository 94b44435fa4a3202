import { describe, expect, it } from 'vitest';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import { resizePlan } from '#agent/tools/whatif/rules/preempt/resize-plan.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  type ClusterPodParts,
  namesOf,
  nodeNamed,
  podGroupNamed,
  podNamed,
  snapshotOf,
} from '#test/fakes/cluster/cluster.ts';

const running = (name: string, cpu: number, parts: ClusterPodParts = {}): PlainRecord =>
  podNamed(name, { node: 'n', priority: 0, requests: { cpu: String(cpu) }, ...parts });
/** A pod that has 1 cpu, and waits for this many. */
const deferred = (name: string, cpu: number, parts: ClusterPodParts = {}): PlainRecord =>
  running(name, cpu, {
    priority: 100,
    status: {
      conditions: [
        {
          type: 'PodResizePending',
          status: 'True',
          reason: 'Deferred',
          lastTransitionTime: '2026-03-01T10:00:00Z',
        },
      ],
      containerStatuses: [
        { name: 'main', allocatedResources: { cpu: '1' }, resources: { requests: { cpu: '1' } } },
      ],
    },
    ...parts,
  });
const nodeWith = (spec: PlainRecord = {}, pods = '32'): PlainRecord =>
  nodeNamed('n', { allocatable: { cpu: '4', pods }, labels: { host: 'n' }, spec });
const SPARE = nodeNamed('spare', { allocatable: { cpu: '64' } });
const N = nodeWith();
const P = deferred('p', 3);
const V = running('v', 2);
const MEMBER = { spec: { schedulingGroup: { podGroupName: 'g' } } };

function planOf(...objects: readonly PlainRecord[]): PreemptionPlan | undefined {
  const snapshot = snapshotOf(SPARE, ...objects);
  const pod = snapshot.pods.find(({ name }) => name === 'p');
  return pod && resizePlan(pod, snapshot, '1.38');
}

describe('a deferred resize under 1.38', () => {
  const repelling = {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'host', labelSelector: {} }],
    },
  };
  const deleted = { deletionTimestamp: '2026-03-01T10:00:00Z' };
  const preempted = {
    conditions: [{ type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler' }],
  };
  const waiting = (priority: number, cpu: string, status: PlainRecord = {}): PlainRecord =>
    podNamed('w', { priority, requests: { cpu }, spec: { nodeSelector: { host: 'n' } }, status });

  it.each<[string, readonly PlainRecord[], string, readonly string[]]>([
    ['preempts on its own node, although another has room', [N, P, V], 'planned', ['v']],
    [
      'spares the more important pod',
      [N, P, running('v', 1), running('x', 1, { priority: 5 })],
      'planned',
      ['v'],
    ],
    [
      'spares the pod that a budget protects',
      [
        N,
        P,
        running('v', 1, { labels: { a: 'b' } }),
        running('x', 1, { priority: 5 }),
        budgetFor('b', { a: 'b' }, 0),
      ],
      'planned',
      ['x'],
    ],
    ['needs no victim once it fits', [N, P, running('v', 1)], 'not-needed', []],
    ['does not preempt its equals', [N, P, running('v', 2, { priority: 100 })], 'no-candidate', []],
    [
      'ignores taints, selectors, affinity and the number of pods',
      [
        nodeWith({ unschedulable: true }, '1'),
        deferred('p', 3, { spec: { nodeSelector: { a: 'b' }, affinity: repelling } }),
        running('v', 1, { spec: { affinity: repelling } }),
      ],
      'not-needed',
      [],
    ],
    ['counts another deferred resize with what it has now', [N, P, deferred('x', 3)], 'not-needed', []],
    [
      'preempts as a single pod if it is in a group',
      [N, podGroupNamed('g', { priority: 100 }), deferred('p', 3, MEMBER), V],
      'planned',
      ['v'],
    ],
    [
      'takes a whole group, on other nodes too',
      [
        N,
        P,
        podGroupNamed('g', { disruptionMode: { all: {} } }),
        running('v', 2, MEMBER),
        running('x', 1, { ...MEMBER, node: 'spare' }),
      ],
      'planned',
      ['v', 'x'],
    ],
    [
      'takes a pod that terminates for another reason',
      [N, P, running('v', 2, { metadata: deleted })],
      'planned',
      ['v'],
    ],
    [
      'waits for an earlier victim',
      [N, P, running('v', 2, { metadata: deleted, status: preempted })],
      'not-eligible',
      [],
    ],
    [
      'obeys its preemption policy',
      [N, deferred('p', 3, { spec: { preemptionPolicy: 'Never' } }), V],
      'not-eligible',
      [],
    ],
    [
      'obeys the Node',
      [nodeWith({ podPreemptionPolicy: { disableResizePreemption: ['example.com/a'] } }), P, V],
      'not-eligible',
      [],
    ],
    [
      'ignores an empty list on the Node',
      [nodeWith({ podPreemptionPolicy: { disableResizePreemption: [] } }), P, V],
      'planned',
      ['v'],
    ],
    ['loses to a pod ahead in the queue', [N, P, V, waiting(200, '4')], 'not-eligible', []],
    [
      'ignores the nomination of a lower pod',
      [N, P, running('v', 1), waiting(1, '1', { nominatedNodeName: 'n' })],
      'not-needed',
      [],
    ],
    ['is unknown without its Node', [P, V], 'not-known', []],
    [
      'is unknown with another scheduler',
      [N, deferred('p', 3, { spec: { schedulerName: 'other' } }), V],
      'not-known',
      [],
    ],
  ])('%s', (_, objects, outcome, victims) => {
    const plan = planOf(...objects);
    expect([plan?.outcome, namesOf(plan?.victims ?? [])]).toEqual([outcome, victims]);
  });

  it.each([
    ['2026-03-01T09:00:00Z', ['w']],
    ['2026-03-01T11:00:00Z', []],
  ])(
    'is queued by the time of its deferral, so a pod created at %s leaves %j ahead',
    (creationTimestamp, ahead) => {
      const other = podNamed('w', { priority: 100, metadata: { creationTimestamp } });
      expect(namesOf(planOf(N, P, V, other)?.queue ?? [])).toEqual(ahead);
    },
  );

  it('says what it asks for, and what the node lacks', () => {
    expect(planOf(N, P, V)).toMatchObject({
      isResize: true,
      nominatedNode: 'n',
      reason:
        'its resize (cpu request from 1000m to 3000m) is deferred until n has room; the scheduler makes room on that node only (cpu: 3 requested, 2 free)',
      roomFreeAfterSeconds: 30,
    });
  });

  it('names a resize on its node that may be tried first', () => {
    expect(planOf(N, P, deferred('x', 2, { priority: 200 }), running('v', 1))?.assumptions).toEqual([
      'it is tried before the deferred resize of default/x, on the same node',
    ]);
  });
});
