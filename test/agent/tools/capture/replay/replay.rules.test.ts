import { expect, it } from 'vitest';
import type { Observation } from '#agent/model/observation.ts';
import type { PodUsage } from '#agent/model/pod.ts';
import {
  evictionsOf,
  REPLAY_ASSUMES,
  Replay,
  type ReplayedTick,
} from '#agent/tools/capture/replay/replay.rules.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { hard, readingsOf, soft } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { GI, MI } from '#test/fakes/eviction/ranking.ts';

const WEB = podOf({ name: 'web', metadata: { namespace: 'shop', uid: 'u1' } });
const DATABASE = podOf({ name: 'db', metadata: { namespace: 'shop', uid: 'u2' } });
const USAGE = new Map<string, PodUsage>([
  ['u1', { memoryWorkingSetBytes: GI }],
  ['u2', { memoryWorkingSetBytes: MI }],
]);

function tick(atMs: number, available: string, parts: Partial<Observation> = {}): Observation {
  return {
    atMs,
    readings: readingsOf({ 'memory.available': available }, atMs),
    pods: [WEB, DATABASE],
    usage: USAGE,
    layout: 'single',
    ...parts,
  };
}

const HARD = hard('memory.available', '100Mi');
const SOFT = soft('memory.available', '200Mi', 30);
const MET_HARD = { signal: 'memory.available', type: 'hard', value: { quantity: 100n * MI } } as const;
const MET_SOFT = { signal: 'memory.available', type: 'soft', value: { quantity: 200n * MI } } as const;

const evicted = (name: string, uid: string, type: 'hard' | 'soft', gracePeriodSeconds: number): object => ({
  namespace: 'shop',
  name,
  uid,
  signal: 'memory.available',
  type,
  gracePeriodSeconds,
});

function replayed(
  policy: ReturnType<typeof policyOf>,
  ticks: readonly Observation[],
): readonly ReplayedTick[] {
  const replay = new Replay(policy);
  return ticks.map((one) => replay.tick(one));
}

it("reports each tick's conditions, the thresholds past their grace period, and the evicted pod", () => {
  const policy = policyOf([SOFT, HARD], { maxPodGracePeriodSeconds: 20 });
  expect(
    replayed(policy, [tick(0, '300Mi'), tick(1_000, '150Mi'), tick(31_000, '150Mi'), tick(32_000, '50Mi')]),
  ).toEqual([
    { atMs: 0, conditions: [], thresholdsMet: [], evict: null, assumes: REPLAY_ASSUMES },
    { atMs: 1_000, conditions: ['MemoryPressure'], thresholdsMet: [], evict: null },
    {
      atMs: 31_000,
      conditions: ['MemoryPressure'],
      thresholdsMet: [MET_SOFT],
      evict: evicted('web', 'u1', 'soft', 20),
    },
    // The hard threshold cannot wait for the rest of that grace period.
    {
      atMs: 32_000,
      conditions: ['MemoryPressure'],
      thresholdsMet: [MET_HARD, MET_SOFT],
      evict: evicted('web', 'u1', 'hard', 1),
    },
  ]);
});

it('treats an evicted pod as gone once the trace no longer lists it', () => {
  const ticks = replayed(policyOf([HARD]), [
    tick(0, '50Mi'),
    tick(1_000, '50Mi'),
    tick(2_000, '50Mi', { pods: [DATABASE] }),
  ]);
  expect(ticks.map(({ evict }) => evict?.name)).toEqual(['web', undefined, 'db']);
});

it.each([
  ['has timed out waiting for the first', [tick(31_000, '50Mi'), tick(62_000, '50Mi')]],
  ['has seen that the first is gone', [2_000, 3_000].map((atMs) => tick(atMs, '50Mi', { pods: [DATABASE] }))],
])(
  'with compat: kubelet and a lasting shortage, evicts the first pod only once, and the second after the replayed kubelet %s',
  (_, later) => {
    const policy = policyOf([HARD], { compat: 'kubelet' });
    const ticks = replayed(policy, [tick(0, '50Mi'), tick(1_000, '50Mi'), ...later]);
    expect(ticks.map(({ evict }) => evict?.name)).toEqual(['web', undefined, 'db', undefined]);
  },
);

it('reports a null UID for a pod that has none', () => {
  const manifest = podOf({ name: 'm', metadata: { namespace: 'shop' } });
  const policy = policyOf([HARD], { unmeasured: 'evict' });
  expect(replayed(policy, [tick(0, '50Mi', { pods: [manifest] })])[0]?.evict).toEqual({
    ...evicted('m', 'x', 'hard', 1),
    uid: null,
  });
});

const LIMITED = ['a', 'b'].map((name) =>
  podOf({
    name,
    metadata: { namespace: 'shop', uid: name },
    spec: { containers: [{ name: 'c', resources: { limits: { 'ephemeral-storage': '1Mi' } } }] },
  }),
);
const FULL = new Map<string, PodUsage>(['a', 'b'].map((uid) => [uid, { ephemeralStorageBytes: GI }]));
const overLimit = (name: string): object => ({
  namespace: 'shop',
  name,
  uid: name,
  signal: 'ephemeralpodfs.limit',
  type: 'hard',
  gracePeriodSeconds: 1,
});

it('names the local storage limit that a pod is evicted for, and evicts one pod per tick', () => {
  const ticks = replayed(policyOf([]), [tick(0, '1Gi', { pods: LIMITED, usage: FULL })]);
  expect(ticks).toEqual([
    { atMs: 0, conditions: [], thresholdsMet: [], evict: overLimit('a'), assumes: REPLAY_ASSUMES },
  ]);
  expect(ticks.map(evictionsOf)).toEqual([[overLimit('a')]]);
});

it('lists further pods in alsoEvict when the kubelet evicts several in one tick', () => {
  const policy = policyOf([], { compat: 'kubelet' });
  const ticks = replayed(policy, [tick(0, '1Gi', { pods: LIMITED, usage: FULL })]);
  expect(ticks).toEqual([
    {
      atMs: 0,
      conditions: [],
      thresholdsMet: [],
      evict: overLimit('a'),
      alsoEvict: [overLimit('b')],
    },
  ]);
  expect(ticks.map(evictionsOf)).toEqual([[overLimit('a'), overLimit('b')]]);
});

it('lists no eviction for a tick without pressure', () => {
  expect(replayed(policyOf([HARD]), [tick(0, '1Gi')]).map(evictionsOf)).toEqual([[]]);
});
