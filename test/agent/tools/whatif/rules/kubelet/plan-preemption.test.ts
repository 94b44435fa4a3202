import { describe, expect, it } from 'vitest';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { planKubeletPreemption } from '#agent/tools/whatif/rules/kubelet/plan-preemption.ts';

const pod = (name: string, requests: object, spec: object = {}, more: object = {}) => ({
  kind: 'Pod',
  metadata: { namespace: 'ns', name, labels: { app: name }, resourceVersion: '1' },
  spec: { nodeName: 'n1', containers: [{ name: 'c', resources: { requests } }], ...spec },
  ...more,
});
const CRITICAL = { priority: 2_000_000_000, nodeName: null };
const incoming = (requests: object, spec: object = CRITICAL, more: object = {}) =>
  pod('new', requests, spec, more);
const node = (status: object = { allocatable: { cpu: '1', memory: '1Gi', pods: 9 } }) => ({
  kind: 'Node',
  metadata: { name: 'n1' },
  status,
});
const budget = {
  apiVersion: 'policy/v1',
  kind: 'PodDisruptionBudget',
  metadata: { namespace: 'ns', name: 'b' },
  spec: { selector: { matchLabels: { app: 'low' } } },
};

const PODS = [
  pod('low', { memory: '400Mi' }, { priority: 1 }, { status: { startTime: '2026-03-01T10:00:00Z' } }),
  pod('high', { memory: '400Mi', cpu: '600m' }, { priority: 9 }),
  pod('elsewhere', { memory: '1Gi' }, { nodeName: 'n2' }),
];
function plan(objects: readonly object[], name = 'new', nodeName = 'n1') {
  const items = objects.some((one) => 'kind' in one && one.kind === 'Node') ? objects : [node(), ...objects];
  const { snapshot } = readSnapshotTexts([{ file: 's.json', text: JSON.stringify({ kind: 'List', items }) }]);
  return planKubeletPreemption(snapshot, { namespace: 'ns', name }, nodeName);
}
const NOTHING = {
  nominatedNode: null,
  tiedNodes: [],
  victims: [],
  candidates: [],
  placed: [],
  notModelled: [],
  warnings: [],
};
const PLACED = [{ pod: expect.objectContaining({ name: 'new' }), node: 'n1' }];
const infeasible = (reason: string) => ({
  node: 'n1',
  feasible: false,
  reason,
  victims: [],
  spared: [],
  pdbViolations: 0,
  highestVictimPriority: null,
  prioritySum: 0,
  victimCount: 0,
  latestStartTime: null,
});

describe("the plan for a kubelet's preemption", () => {
  it('is not-needed if the pod fits', () => {
    expect(plan([incoming({ memory: '200Mi' }), ...PODS])).toEqual({
      ok: true,
      value: { ...NOTHING, outcome: 'not-needed', reason: 'it already fits on n1', placed: PLACED },
    });
  });
  it('is not-eligible for a pod that is not critical', () => {
    expect(
      plan([incoming({ memory: '225Mi', cpu: '500m' }, { nodeName: 'n1', priority: 5 }), ...PODS]),
    ).toEqual({
      ok: true,
      value: {
        ...NOTHING,
        outcome: 'not-eligible',
        reason:
          'it is not critical, and the kubelet preempts only for critical pods; n1 lacks 100m of cpu, 1Mi of memory',
      },
    });
  });
  it('lists the victims by priority, and which of them violate a budget', () => {
    const low = { namespace: 'ns', name: 'low', node: 'n1', priority: 1, violatesPdb: true };
    const high = { namespace: 'ns', name: 'high', node: 'n1', priority: 9, violatesPdb: false };
    expect(plan([incoming({ memory: '1000Mi', cpu: '1' }), ...PODS, budget])).toEqual({
      ok: true,
      value: {
        ...NOTHING,
        outcome: 'planned',
        placed: PLACED,
        reason:
          'the kubelet of n1 terminates them, each within its own grace period, ignoring disruption budgets',
        victims: [high, low],
        candidates: [
          {
            node: 'n1',
            feasible: true,
            reason: '2 pods would be preempted, 1 of them in violation of a disruption budget',
            victims: [high, low],
            spared: [],
            pdbViolations: 1,
            highestVictimPriority: 9,
            prioritySum: 10,
            victimCount: 2,
            latestStartTime: null,
          },
        ],
      },
    });
  });
  it("keeps the kubelet's own order among victims of equal priority", () => {
    const others = [
      pod('a', { memory: '100Mi' }),
      pod('b', { memory: '300Mi' }),
      pod('c', { memory: '600Mi' }, { priority: 2_000_000_000 }),
    ];
    const answer = plan([incoming({ memory: '400Mi' }), ...others]);
    expect(answer.ok && answer.value.victims.map(({ name }) => name)).toEqual(['b', 'a']);
  });
  it('is no-candidate if preempting all eligible pods is not enough', () => {
    const reason = 'even with all eligible pods preempted, n1 would lack 1Gi of memory, 1 of x.io/a';
    const one = node({ allocatable: { memory: '1Gi', 'x.io/a': '0' } });
    const answer = plan([one, incoming({ memory: '2Gi', 'x.io/a': 1 }), ...PODS]);
    expect(answer.ok && { ...answer.value, warnings: [] }).toEqual({
      ...NOTHING,
      outcome: 'no-candidate',
      reason,
      candidates: [infeasible(reason)],
    });
  });
  it('is no-candidate if the node reports no allocatable resources', () => {
    const reason = 'node n1 reports no allocatable resources';
    const answer = plan([node({}), incoming({ memory: '1' })]);
    expect(answer).toMatchObject({
      ok: true,
      value: {
        outcome: 'no-candidate',
        reason,
        candidates: [infeasible(reason)],
        warnings: [{ code: 'allocatable-unknown' }],
      },
    });
  });
  it.each<[string, readonly object[], string, string, string]>([
    [
      'a node that is not there',
      [incoming({})],
      'new',
      'n9',
      'the snapshot contains no node n9; check the name',
    ],
    [
      'a pod that is not there',
      [],
      'new',
      'n1',
      'the snapshot contains no pod ns/new; choose a pod that is waiting for admission',
    ],
    [
      'a pod of another node',
      [incoming({}, { nodeName: 'n2' })],
      'new',
      'n1',
      'pod ns/new is not awaiting admission on node n1: it is on node n2; choose a pod that is',
    ],
    [
      'a pod that runs',
      [incoming({}, CRITICAL, { status: { phase: 'Running' } })],
      'new',
      'n1',
      'pod ns/new is not awaiting admission on node n1: its phase is Running; choose a pod that is',
    ],
    [
      'a terminating pod',
      [
        {
          ...incoming({}),
          metadata: { namespace: 'ns', name: 'new', deletionTimestamp: '2026-03-01T10:00:00Z' },
        },
      ],
      'new',
      'n1',
      'pod ns/new is not awaiting admission on node n1: it is being deleted; choose a pod that is',
    ],
  ])('%s is refused', (...row) => {
    const [, objects, name, nodeName, message] = row;
    expect(plan(objects, name, nodeName)).toEqual({ ok: false, message });
  });
  it('accepts a Pending pod that is already bound to the node', () => {
    const bound = incoming({ memory: '1' }, { nodeName: 'n1' }, { status: { phase: 'Pending' } });
    expect(plan([bound])).toMatchObject({ ok: true, value: { outcome: 'not-needed' } });
  });
});
