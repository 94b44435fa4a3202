import { describe, expect, it } from 'vitest';
import { parsePending, printPending } from '#agent/act/eviction/pending-record.ts';
import { planAttempt } from '#agent/decide/eviction/pending/retry.ts';
import { recheckEviction } from '#agent/decide/eviction/recheck.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { pendingEvictions } from '#agent/decide/eviction/state/record.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { neededUsage } from '#agent/decide/pacing/pod-usage.ts';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import type { SignalReading } from '#agent/model/node.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { container } from '../fakes/cluster/pods.ts';
import { hard, readingsOf, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, type RankedParts, used } from '../fakes/eviction/ranking.ts';
import { pod, TaintedNode } from '../fakes/eviction/tainted-node.ts';

const SIGNAL = 'memory.available';
const accounting = {
  availability: 'honest',
  swap: 'ignore',
  stall: { share: 0.1, durationMs: 5000 },
} as const;
const POLICY = policyOf([hard(SIGNAL, '200Mi', '1Gi')], { accounting, lookaheadMs: 2000 });
const mi = (count: number): bigint => BigInt(Math.round(count)) * MI;

interface Leak {
  /** MiB that the leaker has taken by this second. */
  readonly taken?: (second: number) => number;
  /** The same for the node; by default, the leaker's. */
  readonly lost?: (second: number) => number;
  readonly leaker?: RankedParts;
  readonly stallShare?: number;
  /** The same for the second pod in line. */
  readonly batchTaken?: (second: number) => number;
  readonly batch?: RankedParts;
  readonly isCache?: boolean;
  readonly reading?: Partial<SignalReading>;
  readonly policy?: Partial<EvictionPolicy>;
  /** Of the ticks; by default, eight a second. */
  readonly seconds?: readonly number[];
}

/** Ticks until the first eviction, with usage only when it is asked for. By default the threshold is crossed after 10 s. */
function run({ taken = (second) => 100 * second, lost = taken, ...leak }: Leak = {}) {
  const story = new Story({ ...POLICY, ...leak.policy });
  const sampled: number[] = [];
  const ranked: number[] = [];
  const tick = (second: number) => {
    const available = {
      [SIGNAL]: {
        available: mi(900),
        honestBytes: mi(1200 - lost(second)),
        stallUs: BigInt(second * 1e6 * (leak.stallShare ?? 0)),
        ...leak.reading,
      },
    };
    const readings = countedReadings(readingsOf(available, second * 1000), accounting);
    const detail = neededUsage(story.state, readings, story.policy, second * 1000);
    const hasUsage = detail !== undefined;
    if (hasUsage) sampled.push(second);
    if (detail === 'totals') ranked.push(second);
    const usage = {
      memoryWorkingSetBytes: mi(100 + taken(second)),
      activeFileBytes: leak.isCache === true ? mi(taken(second)) : 0n,
    };
    const pods = [
      used('leaker', { usage, ...leak.leaker }),
      used('batch', {
        usage: { memoryWorkingSetBytes: mi(50 + (leak.batchTaken?.(second) ?? 0)), activeFileBytes: 0n },
        ...leak.batch,
      }),
    ];
    return story.look(second, available, { pods, hasUsage });
  };
  for (const second of leak.seconds ?? Array.from({ length: 120 }, (_, tick) => tick / 8)) {
    const { conditions } = tick(second);
    const [order] = story.orders;
    if (order !== undefined)
      return { result: `${order.pod.name} at ${second} s`, order, conditions, sampled, ranked, story, tick };
  }
  return { result: 'nobody', sampled, ranked, story, tick };
}

const limited = (memory: string): RankedParts => ({
  spec: { containers: [container('main', { memory: '1Mi' }, { memory })] },
});

const TWO_LEAKS: Leak = { taken: (s) => 50 * s, batchTaken: (s) => 50 * s, lost: (s) => 100 * s };

describe('eviction.lookahead of 2 s', () => {
  it.each<[string, string, Leak]>([
    ['a steady leak', 'leaker at 8.25 s', {}],
    [
      'a leak that memory.low delays by 3 s',
      'leaker at 11.25 s',
      { reading: { lowProtectedBytes: mi(300) } },
    ],
    [
      'growth that its limit ends in time',
      'nobody',
      { taken: (s) => Math.min(100 * s, 950), leaker: limited('1050Mi') },
    ],
    ['growth that its limit ends too late', 'leaker at 8.25 s', { leaker: limited('1200Mi') }],
    ['growth that ends in time', 'nobody', { taken: (s) => Math.min(100 * s, 790) }],
    [
      'one large allocation amid slow growth',
      'nobody',
      { taken: (s) => (s < 1 ? 0 : 500) + (s < 2 ? 0 : 400) + 4 * s },
    ],
    ['growth that other pods make room for', 'nobody', { lost: (s) => (s < 1 ? 0 : 980) }],
    [
      'a pod that only drifts by the time another one grows',
      'nobody',
      {
        taken: (s) => 300 * Math.min(s, 1.5) + 4 * s,
        lost: (s) => 300 * Math.min(s, 1.5) + (s < 2 ? 0 : 500),
      },
    ],
    [
      'a creeping leak on a stalling node',
      'leaker at 10.125 s',
      { taken: (s) => 950 + 5 * s, stallShare: 0.5 },
    ],
    ['two pods that leak half as fast', 'leaker at 8.25 s', TWO_LEAKS],
    ['one of the two within its request', 'leaker at 9.25 s', { ...TWO_LEAKS, batch: { memory: '4Gi' } }],
    [
      'a pod that drifts in front of a leaker',
      'leaker at 10.125 s',
      { taken: (s) => 4 * s, batchTaken: (s) => 96 * s, lost: (s) => 100 * s, batch: { priority: 10 } },
    ],
    [
      'a leak that starts just above the threshold',
      'leaker at 5.375 s',
      { taken: (s) => 900 + 200 * Math.max(0, s - 5) },
    ],
    [
      'a leak that starts just before a tick, after a calm second',
      'leaker at 2.25 s',
      { taken: (s) => 800 + 480 * Math.max(0, s - 1.9375), seconds: [0, 1, 2, 2.125, 2.25, 2.375] },
    ],
    [
      'a slower leak in front of a faster one',
      'leaker at 8.25 s',
      { taken: (s) => 24 * s, batchTaken: (s) => 76 * s, lost: (s) => 100 * s, batch: { priority: 10 } },
    ],
    ['growth within the request', 'batch at 10.125 s', { leaker: { memory: '4Gi' } }],
    ['a leaker that is not first in line', 'batch at 10.125 s', { leaker: { priority: 10 } }],
    ['a leak outside of pods', 'leaker at 10.125 s', { taken: () => 0, lost: (s) => 100 * s }],
    ['page cache', 'leaker at 10.125 s', { isCache: true }],
    ['a soft threshold', 'leaker at 11.125 s', { policy: { thresholds: [soft(SIGNAL, '200Mi', 1)] } }],
    ['protected pods', 'nobody', { policy: { protected: { namespaces: ['default'], labels: new Map() } } }],
    [
      'growth within the request of the only evictable pod',
      'leaker at 10.125 s',
      {
        leaker: { memory: '4Gi', namespace: 'shop' },
        policy: { protected: { namespaces: ['default'], labels: new Map() } },
      },
    ],
  ])('with %s evicts %s', (_name, expected, leak) => {
    expect(run(leak).result).toBe(expected);
  });

  it('reads pods only near the threshold, and on every other tick', () => {
    expect(run().sampled).toEqual([6, 6.25, 6.5, 6.75, 7, 7.25, 7.5, 7.75, 8, 8.25]);
    expect(run({ taken: () => 990 }).sampled).toEqual([]);
  });

  it('reads the full statistics for a ranking only once an eviction is possible', () => {
    expect(run().ranked).toEqual([8, 8.25]);
  });

  it('shortens the tick interval to take its samples, and after a sudden drop in memory', async () => {
    const node = new TaintedNode();
    node.pods = [pod('cart', [], { nodeName: 'node' })];
    node.rules = { policy: POLICY };
    const delays: number[] = [];
    for (const leftMib of [900, 800, 700, 550]) {
      node.readings = countedReadings(
        readingsOf({ [SIGNAL]: { available: mi(900), honestBytes: mi(leftMib) } }),
        accounting,
      );
      delays.push((await node.look(1000 * delays.length)).nextInMs);
    }
    expect(delays).toEqual([1000, 250, 1000, 250]);
  });

  it('sets no condition, and pursues no minimum reclaim with other pods', () => {
    const { conditions, tick } = run();
    expect(conditions).toEqual([]);
    expect([8.5, 9, 9.5].flatMap((second) => tick(second).evict)).toEqual([]);
  });

  it('does not evict another growing pod early in place of one whose eviction was refused', () => {
    const { story, tick, result } = run({
      taken: (s) => 60 * s,
      batchTaken: (s) => 40 * s,
      lost: (s) => 100 * s,
    });
    expect(result).toBe('leaker at 8.25 s');
    story.end(9, { kind: 'refused', why: 'its budget' });
    expect([9.25, 9.5, 9.75, 10.25].map((second) => tick(second).evict.length)).toEqual([0, 0, 0, 1]);
  });

  it('evicts no growing pod of higher priority, early or late, in place of one whose owner has reached its limit', () => {
    const owner = 'ReplicaSet default/web';
    const { story, tick } = run({
      taken: (s) => 20 * s,
      batchTaken: (s) => 80 * s,
      lost: (s) => 100 * s,
      batch: { priority: 10 },
      leaker: { replicaSet: 'web' },
      policy: { limits: { ...POLICY.limits, perOwner: 1 } },
      seconds: [],
    });
    story.state = { ...story.state, recent: [{ key: 'uid-earlier', atMs: 0, owner, isSuccessor: true }] };
    const seconds = Array.from({ length: 120 }, (_, index) => index / 8);
    expect(seconds.flatMap((second) => tick(second).evict)).toEqual([]);
    expect(story.withheld['memory.available']).toContain('eviction.limits.perOwner');
  });

  const { order, story } = run();
  if (order === undefined) throw new Error('the leaker was not evicted');

  it('reports the expected growth in the eviction message and the log', () => {
    expect(order.message).toContain(
      'available: 375Mi. Pods above their requests were about to take another 200Mi.',
    );
    const event = { kind: 'evicting', order, evictor: 'cgroup' } as const;
    expect(eventLine({ event, wallMs: 0, mode: 'enforce' }).line).toContain(
      'is 375Mi, and expected growth of 200Mi (eviction.lookahead) would take it below its hard threshold of 200Mi',
    );
  });

  it.each([
    [399, true],
    [400, false],
  ])('rechecked with %i MiB left, goes ahead: %s', (leftMib, isWarranted) => {
    const readings = countedReadings(readingsOf({ [SIGNAL]: { honestBytes: mi(leftMib) } }), accounting);
    const observation = { readings, atMs: 8200, pods: [], usage: undefined, layout: 'single' } as const;
    const hold = recheckEviction(order, { state: INITIAL_EVICTION_STATE, observation, policy: POLICY });
    expect(hold?.kind).toBe(isWarranted ? undefined : 'recovered');
  });

  it('waits for the threshold before it falls back to another evictor', () => {
    const outage = run().story;
    outage.end(8.5, { kind: 'unreachable', why: 'it is down' });
    const fallbackOf = (one = order) =>
      planAttempt(outage.state, one, { atMs: 30_000, fallbackCount: 1 }).fallback;
    expect([fallbackOf(), fallbackOf(run({ isCache: true }).order)]).toEqual([undefined, 0]);
  });

  it('sets no timeout for the last fallback evictor', () => {
    const outage = run().story;
    outage.end(8.5, { kind: 'unreachable', why: 'it is down' });
    const timeoutAmong = (fallbackCount: number) =>
      planAttempt(outage.state, run({ isCache: true }).order, { atMs: 30_000, fallbackCount }).timeoutMs;
    expect([timeoutAmong(1), timeoutAmong(2)]).toEqual([undefined, expect.any(Number)]);
  });

  it('keeps the figures of its trigger across a restart', () => {
    const stored = pendingEvictions(story.state).map(printPending);
    expect(parsePending(JSON.parse(JSON.stringify(stored[0])))?.unfinished?.trigger).toEqual(order.trigger);
  });

  it.each([
    ['{lookahead: 2s}', 'needs eviction.availability: honest'],
    ['{lookahead: 200ms, availability: honest}', 'three times loop.minInterval'],
    ['{lookahead: 2s, availability: honest}\nstats: {source: "summary:a.json"}', 'stats.source: cgroup'],
    ['{lookahead: 1m, availability: honest}', 'at most 30s'],
  ])('is rejected with the settings %s', (eviction, message) => {
    const { errors } = readNodeQosConfiguration(undefined, [
      { file: 'a.yaml', text: `eviction: ${eviction}` },
    ]);
    expect(errors.map(({ path }) => path)).toEqual(['eviction.lookahead']);
    expect(errors[0]?.message).toContain(message);
  });
});
