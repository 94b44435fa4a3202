import { describe, expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { usageWithPending } from '#agent/decide/eviction/pending/pending.ts';
import { pendingEvictions } from '#agent/decide/eviction/state/record.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import {
  accountingRules,
  countedMemoryBytes,
  countedReadings,
  type MemoryAccounting,
} from '#agent/decide/signals/accounting.ts';
import type { SignalReading } from '#agent/model/node.ts';
import { nodeStatus, withAgentState } from '#agent/tools/inspect/status/status.rules.ts';
import { hard, readingsOf, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, memoryPod, namesOf, rankOf, used } from '../fakes/eviction/ranking.ts';

const SIGNAL = 'memory.available';
const HARD = hard(SIGNAL, '200Mi');
const HONEST: MemoryAccounting = {
  availability: 'honest',
  swap: 'ignore',
  stall: { share: 0.1, durationMs: 5000 },
};
const SWAP: MemoryAccounting = { ...HONEST, availability: 'kubelet', swap: 'count' };
const reader = used('reader', { usage: { memoryWorkingSetBytes: 900n * MI, activeFileBytes: 890n * MI } });
const leaker = memoryPod('leaker', 500);
const pods = [reader, leaker];

type Node = (second: number) => Partial<SignalReading>;
const mi = (count: number): bigint => BigInt(Math.round(count)) * MI;
/** The PSI total after stalling for 30% of this many seconds. */
const stalled = (seconds: number): bigint => BigInt(Math.round(seconds * 300_000));

/** The first eviction within ten minutes. The kubelet's number is below the threshold unless `node` sets it. */
function firstEviction(node: Node, accounting = HONEST, threshold = HARD): string {
  const story = new Story(policyOf([threshold], { accounting }));
  for (let second = 0; second < 600; second += second < 20 ? 0.25 : 5) {
    const { conditions } = story.look(second, { [SIGNAL]: { available: mi(20), ...node(second) } }, { pods });
    if (story.orders[0] !== undefined) return `${story.orders[0].pod.name} at ${second} s`;
    if (threshold.type === 'hard' && conditions.length > 0) return 'pressure without an eviction';
  }
  return 'nobody';
}

describe('honest availability', () => {
  it.each<[string, string, Node]>([
    ['a hot cache', 'nobody', () => ({ honestBytes: mi(900), stallUs: 0n })],
    ['a hot cache without PSI', 'nobody', () => ({ honestBytes: mi(900) })],
    ['a thrashing cache', 'nobody', (s) => ({ honestBytes: mi(900), stallUs: stalled(s) })],
    [
      'a hot cache under memory.low without PSI',
      'nobody',
      () => ({ honestBytes: 0n, lowProtectedBytes: mi(900) }),
    ],
    [
      'a cache that warms up under memory.low',
      'nobody',
      (s) => ({
        honestBytes: mi(Math.max(0, 900 - 100 * s)),
        lowProtectedBytes: mi(Math.min(900, 100 * s)),
        stallUs: 0n,
      }),
    ],
    ['a full but idle node', 'nobody', (s) => ({ honestBytes: mi(150 + (s % 3)), stallUs: 0n })],
    [
      'stalls of 4 s in every 10',
      'nobody',
      (s) => ({ honestBytes: mi(150), stallUs: stalled(Math.min(s, 4) + Math.min(Math.max(s - 10, 0), 4)) }),
    ],
    ['a stall that lasts', 'leaker at 5 s', (s) => ({ honestBytes: mi(150), stallUs: stalled(s) })],
    [
      'a stall while memory.low is breached',
      'leaker at 5 s',
      (s) => ({ honestBytes: 0n, lowProtectedBytes: mi(900), stallUs: stalled(s) }),
    ],
    [
      'a stall while the kernel reclaims for the node',
      'leaker at 5 s',
      (s) => ({ honestBytes: mi(150), stallUs: stalled(s), reclaimCount: BigInt(s * 400) }),
    ],
    [
      'one container that stalls at its own limit',
      'nobody',
      (s) => ({ honestBytes: 0n, lowProtectedBytes: mi(900), stallUs: stalled(s), reclaimCount: 7n }),
    ],
    [
      'such a container, and a burst of reclaim now and then',
      'nobody',
      (s) => ({
        honestBytes: mi(150),
        stallUs: stalled(s),
        reclaimCount: BigInt(Math.floor(Math.min(s, 12) / 3)),
      }),
    ],
    [
      'a fast leak without a stall',
      'leaker at 2.25 s',
      (s) => ({ honestBytes: mi(400 - 100 * s), stallUs: 0n }),
    ],
    [
      'a leak of 10 MiB/s without a stall',
      'leaker at 10.25 s',
      (s) => ({ honestBytes: mi(300 - 10 * s), stallUs: 0n }),
    ],
    [
      'a creeping leak without a stall',
      'leaker at 205 s',
      (s) => ({ honestBytes: mi(300 - s), stallUs: 0n }),
    ],
    ['a creeping leak without PSI', 'leaker at 105 s', (s) => ({ honestBytes: mi(300 - s) })],
    [
      'a shortage that the kubelet cannot see',
      'leaker at 0 s',
      () => ({ available: mi(900), honestBytes: mi(50), stallUs: 0n }),
    ],
    ["only the kubelet's number", 'leaker at 0 s', () => ({})],
  ])('with %s evicts %s', (_name, expected, node) => {
    expect(firstEviction(node)).toBe(expected);
  });

  it('gives a soft threshold its grace period, and needs no stall as confirmation', () => {
    expect(
      firstEviction(() => ({ honestBytes: mi(150), stallUs: 0n }), HONEST, soft(SIGNAL, '200Mi', 10)),
    ).toBe('leaker at 10 s');
  });

  it("waits for an evicted pod's memory to show in the kernel's view of available memory", () => {
    const story = new Story(policyOf([HARD], { accounting: HONEST }));
    story.look(0, { [SIGNAL]: { available: mi(20), honestBytes: mi(50) } }, { pods });
    story.end(0.5, { kind: 'gone' });
    const later = (second: number, honest: number) =>
      story.look(second, { [SIGNAL]: { available: mi(700), honestBytes: mi(honest) } }, { pods: [reader] });
    expect(later(1, 50).evict).toEqual([]);
    later(2, 550);
    expect(pendingEvictions(story.state)).toEqual([]);
  });

  it.each([
    ['ends the stall', 5, []],
    ['does not end the stall', 99, ['reader memory.available hard 1']],
  ])('measures the stall again before a second eviction, after one that %s', (_name, stallEnd, expected) => {
    const story = new Story(policyOf([HARD], { accounting: HONEST }));
    const tick = (second: number, honest: number, listed = [reader]) => {
      const stallUs = stalled(Math.min(second, stallEnd));
      const reading = { honestBytes: mi(honest), lowProtectedBytes: mi(900), stallUs };
      return story.look(second, { [SIGNAL]: reading }, { pods: listed }).evict;
    };
    expect([0, 5].flatMap((second) => tick(second, 0, [reader, memoryPod('small', 100)]))).toHaveLength(1);
    story.end(5.1, { kind: 'gone' });
    expect([5.2, 6.2, 10.2].map((second) => tick(second, 100))).toEqual([[], [], expected]);
  });

  it.each([
    ['displaces its own cache', HONEST, { memoryWorkingSetBytes: mi(900), activeFileBytes: 0n }, 900],
    ['exits', HONEST, { memoryWorkingSetBytes: 0n, activeFileBytes: 0n }, 10],
    ['is swapped out', SWAP, { memoryWorkingSetBytes: mi(300), swapBytes: mi(600) }, 900],
  ])('counts the peak usage of an evicted pod that %s', (_name, accounting, now, expected) => {
    const story = new Story(policyOf([HARD], { accounting }));
    story.look(0, { [SIGNAL]: { available: mi(20), honestBytes: mi(20) } }, { pods: [reader] });
    const [usage = {}] = usageWithPending(
      new Map([['uid-reader', now]]),
      pendingEvictions(story.state),
    ).values();
    expect(countedMemoryBytes(usage, accounting)).toBe(mi(expected));
  });

  it('counts no usage for an evicted pod whose cgroup is gone before its evictor returns', () => {
    const story = new Story(policyOf([HARD], { accounting: HONEST }));
    story.look(0, { [SIGNAL]: { available: mi(20), honestBytes: mi(20) } }, { pods: [reader] });
    expect(pendingEvictions(story.state)).toHaveLength(1);
    const others = new Map([['uid-other', { memoryWorkingSetBytes: mi(100) }]]);
    expect(usageWithPending(others, pendingEvictions(story.state))).toEqual(others);
  });

  it('does not mistake page cache for the memory of unlisted pods during an outage', () => {
    const readings = readingsOf({
      [SIGNAL]: { honestBytes: mi(50) },
      'allocatableMemory.available': { capacity: mi(1410) },
    });
    const usage = new Map(pods.map((one) => [one.pod.uid ?? '', one.usage ?? {}]));
    const observation = {
      atMs: 0,
      readings,
      pods: [reader.pod, leaker.pod],
      usage,
      layout: 'single',
      podsAgeMs: 1,
      unlistedPods: 1,
    } as const;
    const { decision } = decideEviction(
      INITIAL_EVICTION_STATE,
      observation,
      policyOf([HARD], { accounting: HONEST }),
    );
    expect(decision.evictions.map(({ pod }) => pod.name)).toEqual(['leaker']);
  });

  it('pursues a minimum reclaim without further confirmation', () => {
    const story = new Story(policyOf([hard(SIGNAL, '200Mi', '100Mi')], { accounting: HONEST }));
    const met = [150, 50, 150, 250, 300].map(
      (honest, at) => story.look(at * 60, { [SIGNAL]: { honestBytes: mi(honest), stallUs: 0n } }).met.length,
    );
    expect(met).toEqual([0, 1, 1, 1, 0]);
  });

  it("is off by default and in the kubelet's mode", () => {
    expect(accountingRules({ ...HONEST, availability: 'kubelet' }, 'nodeqos')).toEqual({});
    expect(accountingRules(HONEST, 'kubelet')).toEqual({});
    const reading = { available: mi(20), honestBytes: mi(900), swappableBytes: mi(900) };
    expect(new Story(policyOf([HARD])).look(0, { [SIGNAL]: reading }, { pods }).evict).toEqual([
      'reader memory.available hard 1',
    ]);
  });

  it('shows a crossed threshold as deferred in status until the agent has seen a stall', () => {
    const readings = countedReadings(readingsOf({ [SIGNAL]: { honestBytes: mi(150), stallUs: 0n } }), HONEST);
    const status = nodeStatus(readings, [HARD], {});
    expect(status).toMatchObject({ conditions: [], thresholds: [{ met: false, deferred: true }] });
    const thresholds = [{ ...HARD, value: { quantity: Number(mi(200)) }, metSinceMs: 7, inGrace: false }];
    expect(withAgentState(status, { view: { pid: 1 }, conditions: [], thresholds }).thresholds).toMatchObject(
      [{ met: true, metSinceMs: 7 }],
    );
  });
});

describe('counted swap', () => {
  it.each<[string, string, Node]>([
    ['free swap', 'nobody', () => ({ swappableBytes: mi(900), stallUs: 0n })],
    ['thrashing', 'reader at 5 s', (s) => ({ swappableBytes: mi(900), stallUs: stalled(s) })],
    ['swap that fills up', 'reader at 7.25 s', (s) => ({ swappableBytes: mi(900 - 100 * s) })],
    ['no swap', 'reader at 0 s', () => ({ stallUs: 0n })],
  ])('with %s evicts %s', (_name, expected, node) => {
    expect(firstEviction((second) => ({ honestBytes: mi(20), ...node(second) }), SWAP)).toBe(expected);
  });

  it('does not wait for the swap of an evicted pod to return as memory', () => {
    const story = new Story(policyOf([HARD], { accounting: SWAP }));
    const swapped = used('swapped', { usage: { memoryWorkingSetBytes: mi(50), swapBytes: mi(900) } });
    const tick = (second: number, available: number, listed: typeof pods) =>
      story.look(
        second,
        { [SIGNAL]: { available: mi(available), honestBytes: mi(available) } },
        { pods: listed },
      ).evict;
    expect(tick(0, 190, [swapped, leaker])).toEqual(['swapped memory.available hard 1']);
    story.end(0.5, { kind: 'gone' });
    expect(tick(0.6, 190, [leaker])).toEqual([]);
    expect(tick(1, 140, [memoryPod('leaker', 600)])).toEqual(['leaker memory.available hard 1']);
  });

  it('finds a leak that hides in swap', () => {
    const hidden = used('hidden', {
      memory: '200Mi',
      usage: { memoryWorkingSetBytes: mi(100), swapBytes: mi(900) },
    });
    const ignored = rankOf([hidden, leaker], SIGNAL);
    expect(namesOf(ignored)).toEqual(['leaker', 'hidden']);
    expect(ignored[1]?.why).toContain('uses 100Mi (not counting 900Mi in swap), within');
    expect(rankOf([hidden, leaker], SIGNAL, { accounting: SWAP })[0]?.why).toContain(
      'uses 1000Mi (900Mi of it in swap), 800Mi over',
    );
  });
});
