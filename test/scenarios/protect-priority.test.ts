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
  ['a stated threshold', { thresholds: [hard(SIGNAL, '150Mi')] }],
])('with %s', (_, policy) => {
  const lost = (pods: Life['pods']) => live({ left: 320, seconds: 90, policy, pods }).dead;

  it.each([[4], [40], [4, 600], [40, 600]])(
    'a peak of high priority at %iMi a second (limit: %s) costs only the large pod',
    (pace, limit?: number) => {
      expect(lost({ small: SMALL, batch: BATCH, db: database(pace, 560, limit) })).toEqual(['batch']);
    },
  );

  it('a leak of high priority costs one pod before it goes', () => {
    expect(lost({ a: BATCH, b: { ...BATCH, holds: 300 }, db: database(100, Infinity) })).toEqual(['a', 'db']);
  });

  it('a pod within its request makes no room', () => {
    expect(lost({ batch: { ...BATCH, request: 600 }, db: database(40) })).toEqual(['db']);
  });
});

it('a database that has warmed up within its request is not held to that gain', () => {
  const db = { holds: rising(100, 0, 4300), request: 4000, priority: 1000 };
  expect(live({ left: 4350, pods: { batch: BATCH, db } }).dead).toEqual(['batch']);
});

it('at a stated threshold, a small gain does not outrank priority', () => {
  const pods = { batch: BATCH, db: database(15, 280), api: { holds: rising(20, 0, 300), request: 900 } };
  expect(
    live({ left: 560, seconds: 20, policy: { thresholds: [hard(SIGNAL, '500Mi')] }, pods }).dead,
  ).toEqual(['batch']);
});

describe.each([
  ["the kubelet's default threshold", {}],
  ['a kubelet without a memory threshold', NO_THRESHOLD],
])('a second leak, with %s,', (_, policy) => {
  it('costs one of the pods that were spared, and is then stopped', () => {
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

it('without a memory threshold, a shortage with no cause is said to be left to the OOM killer', () => {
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

  it('costs no pod that has gained less', () => {
    const outside = (at: number) => rising(50, 0)(at - 600);
    expect(
      live({ left: 1700, seconds: 700, tickSeconds: () => 1, outside, pods: { cache: { holds: rising(1) } } })
        .dead,
    ).toEqual([]);
  });
});

it('an unreadable neighbour hides no leak', () => {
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

it('the record says so if a cause has gained too much for pods of lower priority to make room', () => {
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
  ])('costs the same jobs with %s', (_, more) => {
    expect(lost(more)).toEqual(lost({}));
    expect(lost({}).join()).toMatch(/^(job-\d+,?)+$/);
  });

  it.each([
    ['instead of it', 1100],
    ['as well', db.holds],
  ])('goes itself, after three jobs at most, if a sidecar without a limit leaks %s', (_, holds) => {
    expect(lost({ holds, sidecar: { holds: rising(pace) } }).join()).toMatch(/^(job-\d+,){1,3}db$/);
  });
});
