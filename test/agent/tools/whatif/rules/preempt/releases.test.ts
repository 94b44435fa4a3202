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

describe('of two equal victims', () => {
  const withUid = (name: string, uid: string | null, parts: ClusterPodParts = {}): PlainRecord =>
    running(name, { metadata: { uid }, ...parts });
  const reasons = (...objects: readonly PlainRecord[]): readonly string[] =>
    plans(pending(), ...objects).map(({ victims: [first] }) => `${first?.name} ${first?.decidedBy}`);

  it.each([[{ startedAt: 5 }], [{}]])('1.38 spares the lower UID, with %j', (parts) => {
    expect(reasons(nodeOf('n', 2), withUid('a', 'f', parts), withUid('b', '1', parts))).toEqual([
      'b tie',
      'b tie',
      'a uid',
    ]);
  });

  it('one that has started is spared, whatever its UID', () => {
    const pods = [withUid('a', '1'), withUid('b', 'f', { startedAt: 5 })];
    expect(reasons(nodeOf('n', 2), ...pods)).toEqual(['a start', 'a start', 'a start']);
  });

  it('either may be spared if one has no UID yet', () => {
    expect(reasons(nodeOf('n', 2), withUid('a', null), withUid('b', '1')).at(-1)).toBe('a tie');
  });

  it.each([
    ['1234', 'h1 uid'],
    ['3412', 'g1 uid'],
    ['1324', 'h1 tie'],
  ])('whole groups with the UIDs %s give %s', (uids, expected) => {
    const pods = ['g1', 'g2', 'h1', 'h2'].map((name, at) =>
      withUid(name, uids.charAt(at), { spec: memberOf(name.charAt(0)) }),
    );
    expect(reasons(nodeOf('n', 4), whole('g'), whole('h'), ...pods).at(-1)).toBe(expected);
  });
});

describe("a victim's priority", () => {
  const member = (name: string, node: string, priority: number): PlainRecord =>
    running(name, { node, priority, spec: memberOf('g') });

  it("is its group's under 1.37 and its own under 1.38, which then needs no feature gate", () => {
    const all = plans(nodeOf('n', 1), pending(), podGroupNamed('g', { priority: 500 }), member('v', 'n', 1));
    expect(victimsIn(all)).toEqual(['v', '', 'v']);
    expect(all.map(({ featureGates }) => featureGates?.length)).toEqual([0, 1, 0]);
  });

  it('is its own in every release when nodes are compared', () => {
    const pods = [member('v', 'n', 50), running('w', { node: 'm', priority: 10 })];
    const all = plans(
      nodeOf('n', 1),
      nodeOf('m', 1),
      pending(),
      podGroupNamed('g', { priority: 1 }),
      ...pods,
    );
    expect(victimsIn(all)).toEqual(['w', 'w', 'w']);
  });

  it.each([
    ['m', 'n'],
    ['n', 'm'],
  ])('in a whole group under 1.38 is that of its pod on the node tried, here %s', (low, high) => {
    const plan = plans(
      nodeOf('n', 1),
      nodeOf('m', 1),
      pending(),
      whole('g', 900),
      member('high', high, 500),
      member('low', low, 1),
    ).at(-1);
    expect(plan).toMatchObject({
      nominatedNode: low,
      victims: [
        { name: 'high', priority: 500, decidedBy: 'whole-group' },
        { name: 'low', priority: 1, why: expect.stringContaining('the priority 1 of one of its pods') },
      ],
      featureGates: [{ why: 'without it, pods are preempted one by one, whatever their group' }],
      assumptions: [],
    });
  });

  it('in a whole group under 1.38 is an assumption if its pods on one node differ', () => {
    const plan = plans(nodeOf('n', 2), pending(), whole('g'), member('a', 'n', 500), member('b', 'n', 1)).at(
      -1,
    );
    expect(plan).toMatchObject({
      outcome: 'no-candidate',
      assumptions: [expect.stringContaining('the group default/g has')],
    });
  });

  it('decides the priority that is advised', () => {
    const all = plans(nodeOf('n', 1), pending(), whole('g', 900), member('v', 'n', 500));
    expect(all.map(({ advice }) => /at least (\d+)/.exec(advice?.[0]?.change ?? '')?.[1])).toEqual([
      '501',
      '901',
      '501',
    ]);
  });
});

describe('a feature that nodes declare', () => {
  const limited = pending(1, { resources: { limits: { pids: '512' } } });

  it('keeps a pod with limits.pids off the other nodes under 1.38', () => {
    const declaring = {
      ...nodeOf('n', 1),
      status: { allocatable: { cpu: '1' }, declaredFeatures: ['PerPodPIDLimit'] },
    };
    expect(victimsIn(plans(limited, declaring, nodeOf('m', 1), running('v')))).toEqual(['', '', 'v']);
    expect(plans(limited, nodeOf('m', 1)).at(-1)).toMatchObject({
      outcome: 'no-candidate',
      candidates: [{ obstacles: [{ kind: 'node-feature', resolvable: false }] }],
    });
  });

  it.each([
    [{ securityContext: { seccompProfile: { type: 'OCI' } } }],
    [{ volumes: [{ name: 'v', projected: { sources: [{ podCertificate: { keyType: 'MLDSA65' } }] } }] }],
  ])('makes the outcome unknown for %j', (spec) => {
    expect(plans(pending(1, spec), nodeOf('n', 1)).at(-1)?.notModelled).toEqual(['declared node features']);
  });
});

describe('free storage counts in the score from 1.37 on', () => {
  const storage = (kind: string, name: string, fields: PlainRecord): PlainRecord => ({
    apiVersion: kind.startsWith('Persistent') ? 'v1' : 'storage.k8s.io/v1',
    kind,
    metadata: { name },
    ...fields,
  });
  const accessModes = ['ReadWriteOnce'];
  const classOf = (name: string): PlainRecord =>
    storage('StorageClass', name, { provisioner: 'csi.example', volumeBindingMode: 'WaitForFirstConsumer' });
  const claim = (name: string, size: string, storageClassName = 'fast'): PlainRecord =>
    storage('PersistentVolumeClaim', name, {
      spec: { storageClassName, accessModes, resources: { requests: { storage: size } } },
      status: { phase: 'Pending' },
    });
  const capacity = (host: string, size: string, storageClassName = 'fast'): PlainRecord =>
    storage('CSIStorageCapacity', `${host}-${storageClassName}`, {
      storageClassName,
      capacity: size,
      nodeTopology: { matchLabels: { host } },
    });
  const volume = (host: string, size: string): PlainRecord => {
    const nodeSelectorTerms = [{ matchExpressions: [{ key: 'host', operator: 'In', values: [host] }] }];
    const spec = { storageClassName: 'fast', accessModes, capacity: { storage: size } };
    return storage('PersistentVolume', host, {
      spec: { ...spec, nodeAffinity: { required: { nodeSelectorTerms } } },
    });
  };
  const volumes = ['a', 'b'].map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
  const BASE = [
    nodeOf('m', 4),
    nodeOf('n', 4),
    pending(1, { volumes }),
    classOf('fast'),
    classOf('slow'),
    storage('CSIDriver', 'csi.example', { spec: { storageCapacity: true } }),
    claim('a', '10Gi'),
    capacity('m', '40Gi'),
    capacity('n', '300Gi'),
  ];

  it.each<[string, readonly PlainRecord[], PlainRecord]>([
    ['claims of one class share its capacity', [claim('b', '20Gi')], { m: 25, n: 90 }],
    ['claims that only fit one by one score nothing', [claim('b', '35Gi')], { m: 0, n: 85 }],
    [
      'classes are averaged',
      [claim('b', '1Gi', 'slow'), capacity('m', '2Gi', 'slow'), capacity('n', '1Gi', 'slow')],
      { m: 63, n: 49 },
    ],
    ['an existing volume counts alone', [claim('b', '20Gi'), volume('n', '16Gi')], { m: 25, n: 38 }],
  ])('%s', (_, objects, expected) => {
    const scored = plans(...BASE, ...objects).map(({ scores = [] }) =>
      Object.fromEntries(scores.map(({ node, plugins }) => [node, plugins.VolumeBinding])),
    );
    expect(scored).toEqual([{}, expected, expected]);
  });
});
