import { describe, expect, it } from 'vitest';
import {
  cgroupsOfPod,
  type ExplainedCgroup,
  explanationSentences,
  type PodFacts,
} from '../../../../agent/decide/explain/explain.ts';
import type { PodEntry } from '../../../../agent/decide/pods/pod-entry.ts';
import { podTaintEntry } from '../../../../agent/decide/taints/tolerations.ts';
import type { PlanEntry } from '../../../../cgroup/plan/plan.ts';
import { podOf } from '../../../fakes/cluster/pods.ts';
import { memoryPod, rankOf } from '../../../fakes/eviction/ranking.ts';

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
  'When memory.available falls below its threshold, shop/web is evicted first: it uses 1Mi; no other pod can be evicted.';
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

describe('a pod in sentences', () => {
  const said = (facts: Partial<PodFacts>): readonly string[] =>
    explanationSentences({ ...FACTS, ...facts }).filter((sentence) => sentence !== NEXT_SENTENCE);
  const withoutContainers = { ...POD, containers: [] };

  it('starts with class, resources and oom_score_adj', () => {
    expect(said({})).toEqual([
      'shop/web is Burstable: it requests or limits something, but not every limit is set and equal to its request.',
      'It requests 256Mi of memory and 250m of cpu, and may use 1Gi at most.',
      'Container app has oom_score_adj 985: the higher, up to 1000, the sooner the kernel kills it when memory runs out.',
    ]);
  });
  it.each<[Partial<PodEntry>, string]>([
    [
      { qosClass: 'Guaranteed' },
      'shop/web is Guaranteed: its cpu and memory limits are all set and equal the requests.',
    ],
    [
      { qosClass: 'BestEffort', reportedQosClass: 'BestEffort' },
      'shop/web is BestEffort: it neither requests nor limits cpu or memory.',
    ],
    [
      { qosClass: 'BestEffort', reportedQosClass: 'Burstable' },
      'shop/web is BestEffort: it neither requests nor limits cpu or memory; its status says Burstable, and plan and ranking use that: the class is fixed when a pod is created, and the API rejects a resize that would change it.',
    ],
  ])('%j', (more, sentence) => {
    expect(said({ pod: { ...POD, ...more } })[0]).toBe(sentence);
  });
  it('says that there is no limit, and nothing of an oom_score_adj that is not known', () => {
    const containers = POD.containers.map((one) => ({ ...one, oomScoreAdj: null }));
    expect(said({ pod: { ...POD, memoryLimitBytes: null, containers } }).slice(1)).toEqual([
      'It requests 256Mi of memory and 250m of cpu, and has no memory limit as a whole.',
    ]);
  });
  it.each<[Partial<ExplainedCgroup>, string]>([
    [{}, 'memory.high of container app should be 993210368 (947.2Mi), and is max'],
    [{ current: null }, 'memory.high of container app should be 993210368 (947.2Mi)'],
    [{ action: 'keep', desired: '0', container: null }, 'memory.high of the pod should be 0, and is'],
    [
      { action: 'missing', desired: '999' },
      'memory.high of container app should be 999, but its cgroup is missing',
    ],
    [
      { file: 'memory.min', desired: '4096', current: '8192' },
      'memory.min of container app should be 4096 (4Ki), and is 8192 (8Ki)',
    ],
  ])('reports a value with its formula: %j', (more, sentence) => {
    expect(said({ pod: withoutContainers, cgroups: [{ ...ENTRY, ...more }] }).slice(2)).toEqual([
      `${sentence}: request + 0.9 x the rest.`,
    ]);
  });
  it('does not say a value twice that its reason starts with', () => {
    const cgroups = [
      { ...ENTRY, desired: 'max', current: 'max', action: 'keep' as const, reason: 'max: no factor' },
    ];
    expect(said({ pod: withoutContainers, cgroups }).slice(2)).toEqual([
      'memory.high of container app should be max, and is: no factor.',
    ]);
  });
  it('reports the protection of each cgroup once', () => {
    const effective = { min: 5n << 20n, low: 0n };
    const cgroups = [
      { ...ENTRY, cgroup: 'k/p', container: null, effective },
      { ...ENTRY, effective: { min: 0n, low: 1024n } },
      { ...ENTRY, effective },
      { ...ENTRY, cgroup: null, effective },
      { ...ENTRY, cgroup: 'x' },
      { ...ENTRY, cgroup: 'k/n', container: 'none', effective: { min: 0n, low: 0n } },
      { ...ENTRY, cgroup: 'k/e', container: 'even', effective: { min: 1024n, low: 1024n } },
    ];
    expect(said({ pod: withoutContainers, cgroups }).slice(9)).toEqual([
      'When the whole node reclaims, the pod keeps 5Mi in any case.',
      'When the whole node reclaims, container app keeps 1Ki while others can be reclaimed, and 0 bytes in any case.',
      'When the whole node reclaims, container none keeps nothing for certain.',
      'When the whole node reclaims, container even keeps 1Ki in any case.',
    ]);
  });
  it('reports its place in each ranking, and its taints', () => {
    const [entry] = rankOf([memoryPod('web', 5)], 'memory.available');
    if (entry === undefined) throw new Error('nothing was ranked');
    const taints = podTaintEntry(podOf(), []);
    expect(
      said({
        pod: withoutContainers,
        rankings: { 'memory.available': entry },
        verdicts: { 'memory.available': NEXT },
        taints,
      }).slice(2),
    ).toEqual([
      'When memory.available is low: uses 5Mi, all of it over, since it requests none; priority 0; first to be evicted.',
      'It tolerates every taint of the node that keeps pods away.',
    ]);
  });

  it('says so where it is first in line and the node evicts nobody, and what that assumes', () => {
    const [entry] = rankOf([memoryPod('web', 5)], 'memory.available');
    const next = { ...NEXT, state: 'due', pod: null, reason: 'stop-file', why: '/stop exists' } as const;
    const rankings = entry === undefined ? {} : { 'memory.available': { ...entry, why: 'first in line' } };
    const facts = {
      rankings,
      verdicts: { 'memory.available': next },
      next,
      assumes: ['no-limit-reached'],
    } as const;
    expect(said(facts).slice(-3)).toEqual([
      'When memory.available is low: first in line, but /stop exists.',
      'Now that memory.available meets its hard threshold, no pod is evicted: /stop exists.',
      'Assumed: no rate limit reached.',
    ]);
  });

  it.each([
    [120, 'When the node shuts down gracefully it has 120 s to terminate, by its priority 0.'],
    [0, 'When the node shuts down gracefully it has no time at all to terminate, by its priority 0.'],
  ])('reports how long it has at a shutdown of the node: %d s', (shutdownGraceSeconds, sentence) => {
    expect(said({ pod: { ...withoutContainers, priority: 0 }, shutdownGraceSeconds }).at(-1)).toBe(sentence);
  });
});
