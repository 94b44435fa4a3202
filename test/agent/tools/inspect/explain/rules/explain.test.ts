import { describe, expect, it } from 'vitest';
import {
  cgroupsOfPod,
  type ExplainedCgroup,
  explanationSections,
  type PodFacts,
  type QueuePosition,
} from '#agent/tools/inspect/explain/rules/explain.ts';
import type { PodEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import { podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const POD: PodEntry = {
  namespace: 'shop',
  name: 'web',
  uid: 'u1',
  qosClass: 'Burstable',
  reportedQosClass: null,
  memoryRequestBytes: 256n << 20n,
  memoryLimitBytes: 1n << 30n,
  cpuRequestMilli: 250n,
  priority: 0,
  critical: false,
  containers: [
    { name: 'app', type: 'regular', memoryRequestBytes: 1n, memoryLimitBytes: null, oomScoreAdj: 985 },
  ],
};
const ENTRY: PlanEntry = {
  level: 'container',
  namespace: 'shop',
  pod: 'web',
  uid: 'u1',
  container: 'app',
  qosClass: 'Burstable',
  cgroup: 'k/p/c',
  file: 'memory.high',
  current: 'max',
  desired: '993210368',
  action: 'write',
  reason: 'request + 0.9 x the rest',
};
const NEXT = {
  signal: 'memory.available',
  threshold: 'hard',
  state: 'ahead',
  pod: 'shop/web',
  reason: null,
  why: 'uses 1Mi; no other pod can be evicted',
} as const;
const NEXT_SENTENCE =
  'When memory.available runs short, shop/web is evicted first: it uses 1Mi; no other pod can be evicted.';
const FACTS: PodFacts = {
  pod: POD,
  cgroups: [],
  rankings: {},
  verdicts: {},
  next: NEXT,
  assumes: [],
  throttling: { relief: true, cgroups: [] },
  taints: null,
};

describe('the entries of a pod in a plan', () => {
  it('are those of its namespace, name and UID, each with its effective protection', () => {
    const entries = [
      ENTRY,
      { ...ENTRY, cgroup: null },
      { ...ENTRY, cgroup: 'unknown' },
      { ...ENTRY, namespace: 'other' },
      { ...ENTRY, pod: 'other' },
      { ...ENTRY, uid: 'other' },
      { ...ENTRY, uid: null },
    ];
    const effective = [{ cgroup: 'k/p/c', min: 5n, low: 7n }];
    expect(cgroupsOfPod(POD_IDENTITY, entries, effective)).toEqual([
      { ...ENTRY, effective: { min: 5n, low: 7n } },
      { ...ENTRY, cgroup: null },
      { ...ENTRY, cgroup: 'unknown' },
    ]);
    expect(cgroupsOfPod(POD_IDENTITY, [ENTRY], undefined)).toEqual([ENTRY]);
    expect(cgroupsOfPod({ namespace: 'shop', name: 'web' }, entries, [])).toEqual([{ ...ENTRY, uid: null }]);
  });
});

const POD_IDENTITY = { namespace: 'shop', name: 'web', uid: 'u1' };

describe('the text that explains a pod', () => {
  const said = (facts: Partial<PodFacts>, positions: readonly QueuePosition[] = []): readonly string[] =>
    explanationSections({ ...FACTS, ...facts }, positions)
      .flatMap(({ sentences }) => sentences)
      .filter((sentence) => sentence !== NEXT_SENTENCE);
  const withoutContainers = { ...POD, containers: [] };

  it('starts with class, resources and oom_score_adj', () => {
    expect(said({})).toEqual([
      'shop/web is Burstable: it has requests or limits, but not every limit is set and equal to its request.',
      'It requests 256Mi of memory and 250m of cpu, and may use 1Gi at most.',
      'Its oom_score_adj is 985. When the node runs out of memory, the kernel kills processes with higher values (up to 1000) first.',
    ]);
  });
  it.each<[Partial<PodEntry>, string]>([
    [
      { qosClass: 'Guaranteed' },
      'shop/web is Guaranteed: its cpu and memory limits are all set and equal the requests.',
    ],
    [
      { qosClass: 'BestEffort', reportedQosClass: 'BestEffort' },
      'shop/web is BestEffort: it has no requests or limits for cpu or memory.',
    ],
    [
      { qosClass: 'BestEffort', reportedQosClass: 'Burstable' },
      'shop/web is BestEffort: it has no requests or limits for cpu or memory; its status says Burstable, and plan and ranking use that: the class is fixed when a pod is created, and the API rejects a resize that would change it.',
    ],
  ])('explains the QoS class for %j', (more, sentence) => {
    expect(said({ pod: { ...POD, ...more } })[0]).toBe(sentence);
  });
  it('says that there is no limit, and omits an unknown oom_score_adj', () => {
    const containers = POD.containers.map((one) => ({ ...one, oomScoreAdj: null }));
    expect(said({ pod: { ...POD, memoryLimitBytes: null, containers } }).slice(1)).toEqual([
      'It requests 256Mi of memory and 250m of cpu, and has no overall memory limit.',
    ]);
  });
  it.each<[Partial<ExplainedCgroup>, string]>([
    [{}, 'memory.high of container app is planned as 947Mi (now max)'],
    [{ current: null }, 'memory.high of container app is planned as 947Mi'],
    [{ action: 'keep', container: null }, 'memory.high of the pod is 947Mi'],
    [
      { file: 'memory.min', desired: '0', current: '8192' },
      'memory.min of container app is planned as 0 (now 8Ki)',
    ],
  ])('reports a value with its formula: %j', (more, sentence) => {
    expect(said({ pod: withoutContainers, cgroups: [{ ...ENTRY, ...more }] }).slice(2)).toEqual([
      `${sentence}: request + 0.9 x the rest.`,
    ]);
  });
  it('says once why nothing is set, and once that cgroups are missing', () => {
    const cgroups = [null, 'a', 'b'].flatMap((container) =>
      (['memory.min', 'memory.low'] as const).map((file) => ({
        ...ENTRY,
        ...{ container, file, desired: '0', current: null, action: 'missing' as const, reason: 'no policy' },
      })),
    );
    expect(said({ pod: withoutContainers, cgroups }).slice(2)).toEqual([
      'No memory.min or memory.low is set: no policy.',
      'There is no cgroup for the pod, container a and container b.',
    ]);
  });
  it('reports the protection of the pod, now and as planned', () => {
    const protection = { effective: { min: 1024n, low: 2048n }, effectiveNow: { min: 0n, low: 0n } };
    const cgroups = [ENTRY, { ...ENTRY, container: null, ...protection }];
    expect(said({ pod: withoutContainers, cgroups }).slice(4)).toEqual([
      'When the node reclaims memory, the pod has no protection; with the planned values it would keep 2Ki as long as memory can be reclaimed elsewhere, and 1Ki even if nothing else can be reclaimed.',
    ]);
  });
  it.each([
    ['0', '4096', true],
    ['4096', '0', true],
    ['4096', '4096', false],
  ])(
    "mentions other pods' unused protection only if the plan changes memory.min: now %s, planned %s",
    (current, desired, isShare) => {
      const effective = { min: 4096n, low: 0n };
      const cgroups = [
        {
          ...ENTRY,
          container: null,
          file: 'memory.min' as const,
          current,
          desired,
          effective,
          effectiveNow: effective,
        },
      ];
      expect(said({ pod: withoutContainers, cgroups }).join().includes('other pods are not using')).toBe(
        isShare,
      );
    },
  );
  it('reports each distinct position in the eviction order once, and whether the pod tolerates the taints', () => {
    const positions: readonly QueuePosition[] = [
      { verdict: NEXT, position: 2, grounds: 'uses 5Mi' },
      { verdict: { ...NEXT, signal: 'allocatableMemory.available' }, position: 2, grounds: 'uses 5Mi' },
      { verdict: { ...NEXT, signal: 'nodefs.available' }, position: undefined, grounds: 'it is critical' },
    ];
    const next = { ...NEXT, pod: 'shop/batch' };
    expect(
      said({ pod: withoutContainers, next, taints: podTaintEntry(podOf(), []) }, positions).slice(2),
    ).toEqual([
      'When memory runs low, it is second in line: it uses 5Mi.',
      'When nodefs.available runs low, it is not evicted: it is critical.',
      "It tolerates all of the node's NoSchedule and NoExecute taints.",
    ]);
  });

  it.each([
    ['the verdict if the pod is next', {}, 1, [/shop\/web is evicted first/]],
    ['its position if another pod is next', { pod: 'shop/batch' }, 2, [/second in line/]],
    [
      'both if that pod is evicted now',
      { pod: 'shop/batch', state: 'due' },
      2,
      [/second in line/, /^Now that/],
    ],
    [
      'both if that pod makes room for it',
      { pod: 'shop/batch', why: 'makes room for shop/web' },
      2,
      [/second in line/, /makes room/],
    ],
  ] as const)('gives %s', (_, changes, position, expected) => {
    const next = { ...NEXT, ...changes };
    const sections = explanationSections({ ...FACTS, next }, [
      { verdict: next, position, grounds: 'uses 5Mi' },
    ]);
    expect(sections.at(-1)?.sentences).toEqual(expected.map((one): unknown => expect.stringMatching(one)));
  });

  it('says that the pod is first in line but the stop file prevents evictions, and lists the assumptions', () => {
    const next = { ...NEXT, state: 'due', pod: null, reason: 'stop-file', why: '/stop exists' } as const;
    const positions = [{ verdict: next, position: 1, grounds: 'uses 5Mi' }];
    expect(said({ next, assumes: ['no-limit-reached'] }, positions).slice(-3)).toEqual([
      'When memory runs low, it is first in line: it uses 5Mi.',
      'Now that memory.available meets its hard threshold, no pod is evicted: /stop exists.',
      'Assumed: no rate limit reached.',
    ]);
  });

  it.each([
    [120, 'When the node shuts down gracefully it has 120 s to terminate, based on its priority 0.'],
    [0, 'When the node shuts down gracefully it has no time at all to terminate, based on its priority 0.'],
  ])("reports the pod's grace period at node shutdown: %d s", (shutdownGraceSeconds, sentence) => {
    expect(said({ pod: { ...withoutContainers, priority: 0 }, shutdownGraceSeconds }).at(-1)).toBe(sentence);
  });
});
