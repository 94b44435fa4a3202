import { describe, expect, it } from 'vitest';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { hard } from '../fakes/eviction/eviction.ts';
import { type Life, live, rising, SIGNAL } from '../fakes/eviction/growing-pods.ts';

const BATCH = { holds: 600, priority: -10 };
const SMALL = { holds: 40, priority: -20 };
const NO_THRESHOLD = {
  thresholds: derivedThresholds([], { hasKubelet: true, capacityBytes: 8n << 30n }, 'honest'),
};
const database = (perSecond: number, until = 560, limit?: number) => ({
  holds: rising(perSecond, 250, until),
  request: 256,
  limit,
  priority: 1000,
});

describe.each([
  ["the kubelet's default threshold", {}],
  ['a kubelet without a memory threshold', NO_THRESHOLD],
  ['a configured threshold', { thresholds: [hard(SIGNAL, '150Mi')] }],
])('with %s', (_, policy) => {
  const lost = (pods: Life['pods']) => live({ left: 320, seconds: 90, policy, pods }).dead;

  it.each([[4], [40], [4, 600], [40, 600]])(
    'a high-priority pod that peaks at %iMi a second (limit: %s) gets only the large pod evicted',
    (pace, limit?: number) => {
      expect(lost({ small: SMALL, batch: BATCH, db: database(pace, 560, limit) })).toEqual(['batch']);
    },
  );

  it('a leaking high-priority pod gets one other pod evicted before it is evicted itself', () => {
    expect(lost({ a: BATCH, b: { ...BATCH, holds: 300 }, db: database(100, Infinity) })).toEqual(['a', 'db']);
  });

  it('a pod within its request is not evicted to make room', () => {
    expect(lost({ batch: { ...BATCH, request: 600 }, db: database(40) })).toEqual(['db']);
  });
});

it("a database's warm-up within its request does not count as growth, so the batch pod is evicted", () => {
  const db = { holds: rising(100, 0, 4300), request: 4000, priority: 1000 };
  expect(live({ left: 4350, pods: { batch: BATCH, db } }).dead).toEqual(['batch']);
});

it('at a configured threshold, small growth does not outrank priority', () => {
  const pods = { batch: BATCH, db: database(15, 280), api: { holds: rising(20, 0, 300), request: 900 } };
  expect(
    live({ left: 560, seconds: 20, policy: { thresholds: [hard(SIGNAL, '500Mi')] }, pods }).dead,
  ).toEqual(['batch']);
});

describe.each([
  ["the kubelet's default threshold", {}],
  ['a kubelet without a memory threshold', NO_THRESHOLD],
])('a second leak, with %s,', (_, policy) => {
  it('gets one previously spared pod evicted, and is then evicted itself', () => {
    const second = { holds: (at: number) => rising(40, 20)(at - 200), request: 900 };
    const pods = {
      a: { holds: 1300, isEvictedFirst: true },
      b: { holds: 5000 },
      first: { holds: rising(40), request: 800 },
      second,
    };
    expect(live({ left: 1000, seconds: 300, tickSeconds: () => 0.25, pods, policy }).dead).toEqual([
      'first',
      'a',
      'second',
    ]);
  });
});

it('without a memory threshold, a shortage with no growing pod is reported as left to the OOM killer', () => {
  expect(live({ left: 30, seconds: 2, policy: NO_THRESHOLD, pods: { batch: BATCH } }).reasons).toContain(
    'left to the OOM killer',
  );
});

describe('growth that cannot be evicted', () => {
  const step = (at: number) => (at > 13_900 ? 110 : 0);
  const leaker = { holds: rising(0.2) };

  it.each([
    ['a service', { pods: { leaker }, outside: step }],
    ['a critical pod', { pods: { leaker, cni: { holds: step, priority: 2e9 } } }],
  ])('hides no larger leak: a step of %s', (_, life) => {
    const { evicted } = live({ left: 3000, seconds: 15_000, tickSeconds: () => 5, ...life });
    expect(evicted[0]?.left).toBeGreaterThan(100);
  });

  it('does not get a pod evicted that has grown less', () => {
    const outside = (at: number) => rising(50, 0)(at - 600);
    expect(
      live({ left: 1700, seconds: 700, tickSeconds: () => 1, outside, pods: { cache: { holds: rising(1) } } })
        .dead,
    ).toEqual([]);
  });
});

it("a leak is still found while another pod's usage is unreadable", () => {
  const pods = {
    db: { holds: 3000, request: 4000, unreadable: [133, 200] as const },
    leaker: { holds: rising(5) },
  };
  expect(live({ left: 800, seconds: 200, pods }).dead).toEqual(['leaker']);
});

it('the record says how much a pod really grew, although little of it is over its request', () => {
  const app = { holds: (at: number) => (at < 10 ? 20 : 1020), request: 1010 };
  expect(
    live({ left: 1100, seconds: 20, pods: { app } }).evicted[0]?.order.candidates[0]?.firstBecause,
  ).toContain('grew by 1000Mi');
});

it('the record says so if a pod has grown too much for pods of lower priority to make room', () => {
  const because = (pods: Life['pods']) =>
    live({ left: 320, seconds: 90, pods }).evicted[0]?.order.candidates[0]?.firstBecause;
  expect(because({ small: SMALL, db: database(40) })).toMatch(
    /^it grew by 192Mi in .* \(more than the evictable pods of any one lower priority/,
  );
  expect(because({ db: database(40) })).not.toContain('lower priority');
});

describe.each([5, 40, 240])('a database that peaks at %iMi a second beside twelve small jobs', (pace) => {
  const jobs = Object.fromEntries(Array.from({ length: 12 }, (_, index) => [`job-${index}`, { holds: 120 }]));
  const db = { holds: rising(pace, 900, 2300), request: 1024, limit: 2560, priority: 1000 };
  const lost = (more: object) =>
    live({ left: 1200, seconds: 2000 / pace, pods: { ...jobs, db: { ...db, ...more } } }).dead;

  it.each([
    ['a finished init container', { hasInitContainer: true }],
    ['an idle sidecar without a limit', { sidecar: { holds: 10 } }],
    ['an idle sidecar with a large limit', { sidecar: { holds: 10, limit: 4000 } }],
  ])('gets the same jobs evicted with %s', (_, more) => {
    expect(lost(more)).toEqual(lost({}));
    expect(lost({}).join()).toMatch(/^(job-\d+,?)+$/);
  });

  it.each([
    ['instead of it', 1100],
    ['as well', db.holds],
  ])('is evicted itself, after three jobs at most, if a sidecar without a limit leaks %s', (_, holds) => {
    expect(lost({ holds, sidecar: { holds: rising(pace) } }).join()).toMatch(/^(job-\d+,){1,3}db$/);
  });
});
