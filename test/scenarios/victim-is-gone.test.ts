// What a victim frees does not always show in the signals: a new pod or a service can take it, and files can stay in a tmpfs.

import { describe, expect, it } from 'vitest';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { hard, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { GI, MI, memoryPod, used } from '../fakes/eviction/ranking.ts';

const MEMORY = hard('memory.available', '800Mi');
/** The victim is evicted at 4 s, and is gone at the next tick. */
const [EVICTED_S, GONE_S] = [4, 4.25];

interface Scene {
  readonly policy?: EvictionPolicy;
  /** What the signal shows this long after the victim has gone, in Mi. */
  readonly leftMib: (seconds: number) => number;
  readonly isDeleted?: boolean;
}

/** Who is evicted next, and how many seconds after the victim has gone. `indexer` takes whatever the signal loses. */
function nextEviction({ policy = policyOf([MEMORY]), leftMib, isDeleted }: Scene) {
  const story = new Story(policy);
  const spec = { terminationGracePeriodSeconds: 1 };
  const victim = memoryPod('export', 3000, { priority: -5, terminating: isDeleted, spec });
  const pods = [victim, memoryPod('indexer', 150)];
  for (let second = 0; second < EVICTED_S; second += 1)
    story.look(second, { 'memory.available': '900Mi' }, { pods });
  story.look(EVICTED_S, { 'memory.available': '700Mi' }, { pods });
  if (policy.thresholds[0]?.type === 'soft')
    story.look(EVICTED_S + 0.125, { 'memory.available': '700Mi' }, { pods });
  expect(story.orders.map(({ pod }) => pod.name)).toEqual(isDeleted === true ? [] : ['export']);
  for (let seconds = 0; seconds <= 12; seconds += 0.25) {
    const mib = Math.max(0, Math.round(leftMib(seconds)));
    const reading = { available: BigInt(mib) * MI };
    const now = [
      memoryPod('indexer', 150 + Math.max(0, 700 - mib)),
      memoryPod('late', 3000, { memory: '4Gi' }),
    ];
    story.look(GONE_S + seconds, { 'memory.available': reading }, { pods: now });
    const [order] = story.orders;
    if (order !== undefined) return [order.pod.name, seconds];
  }
  return undefined;
}

const leak = (seconds: number) => 700 - 110 * seconds;

describe('if the memory of a victim that is gone does not come back', () => {
  it.each([
    ['at a hard threshold', {}],
    ['at a soft threshold', { policy: policyOf([soft('memory.available', '800Mi', 0.1)]) }],
    ['under protect', { policy: policyOf([MEMORY], { evictsGrowingPod: true }) }],
    [
      'under protect without a kubelet',
      { policy: policyOf([MEMORY], { evictsGrowingPod: true, isLastResort: true }) },
    ],
    ['after someone else has deleted it', { isDeleted: true }],
  ] as const)('a leak is evicted 2 s later, %s', (_, scene) => {
    expect(nextEviction({ ...scene, leftMib: leak })).toEqual(['indexer', 2]);
  });

  it('a slower leak is evicted only when memory is about to run out', () => {
    expect(nextEviction({ leftMib: (seconds) => 700 - 64 * seconds })).toEqual(['indexer', 5.5]);
  });

  it('a pod is evicted 2 s later if memory is exhausted, even though it no longer falls', () => {
    expect(nextEviction({ leftMib: () => 10 })).toEqual(['indexer', 2]);
  });

  it('the wait lasts 10 s while memory is not running out', () => {
    expect(nextEviction({ leftMib: () => 700 })).toEqual(['indexer', 10]);
  });
});

describe('no second pod is evicted', () => {
  it('if the counters show the memory 6 s late', () => {
    expect(nextEviction({ leftMib: (seconds) => (seconds < 6 ? 700 : 3700) })).toBeUndefined();
  });

  it('for a sample that was taken too soon after the victim had gone', () => {
    const story = new Story(policyOf([MEMORY]));
    const pods = [memoryPod('indexer', 150)];
    story.look(0, { 'memory.available': '700Mi' }, { pods: [memoryPod('export', 3000), ...pods] });
    story.look(1, { 'memory.available': '700Mi' }, { pods });
    const sampledAt = (atMs: number) => ({ 'memory.available': { available: 10n * MI, atMs } });
    expect(story.look(6, sampledAt(2900), { pods }).evict).toEqual([]);
    expect(story.look(7, sampledAt(3000), { pods }).evict).toEqual(['indexer memory.available hard 1']);
  });
});

it.each([
  ['pid.available', '4000', 'taskCount', 2],
  ['nodefs.available', '8Gi', 'ephemeralStorageBytes', 10],
  ['nodefs.inodesFree', '4000', 'inodes', 10],
] as const)(
  'if others take what a victim frees of %s, the wait for it ends after its own time',
  (signal, value, field, waitS) => {
    const story = new Story(policyOf([hard(signal, value)]));
    const amount = value === '8Gi' ? 20n * GI : 9000n;
    const pod = (name: string, priority: number) =>
      used(name, { priority, usage: { [field]: amount, processCount: amount } });
    const [victim, next] = [pod('build', 0), pod('test', 1)];
    const exhausted = { [signal]: { available: 0n, capacity: 10n * amount } };
    expect(story.look(0, exhausted, { pods: [victim, next] }).evict).toEqual([`build ${signal} hard 1`]);
    story.look(1, exhausted, { pods: [next] });
    expect(story.look(0.99 + waitS, exhausted, { pods: [next] }).evict).toEqual([]);
    expect(story.look(1 + waitS, exhausted, { pods: [next] }).evict).toEqual([`test ${signal} hard 1`]);
  },
);
