import { describe, expect, it } from 'vitest';
import { type Life, live, rising, sawtooth } from '../fakes/eviction/growing-pods.ts';

const HOUR = 3600;

/** From 1Gi, by this many Mi an hour, between two hours. */
const hourly =
  (mi: number, fromHour = 0, toHour = Infinity) =>
  (second: number) =>
    1024 + mi * Math.max(0, Math.min(second / HOUR, toHour) - fromHour);

/** 40Mi a second, from the start of an hour. */
const fastFrom = (hour: number) => (second: number) => rising(40, 60)(second - hour * HOUR);

/** Each takes 300Mi in the first minute of its hour. */
const JOBS = Object.fromEntries(
  [1, 2, 3, 4, 5, 6].map((hour) => [
    `job-${hour}`,
    { holds: (second: number) => (second < hour * HOUR + 59 ? rising(30, 1, 300)(second - hour * HOUR) : 1) },
  ]),
);

/** Whatever is fast happens in the first minute of an hour. */
function liveFor(hours: number, life: Life) {
  return live({ seconds: hours * HOUR, tickSeconds: (second) => (second % HOUR < 60 ? 0.5 : 60), ...life });
}

describe('over hours and days, the profile protect', () => {
  it.each<[string, number, Life]>([
    [
      'of 50Mi an hour beside steady pods of lower priority',
      20,
      {
        left: 1000,
        pods: { steady: { holds: 150 }, leaker: { holds: hourly(50), request: 1024, priority: 9 } },
      },
    ],
    ['of 10Mi an hour', 50, { left: 600, pods: { leaker: { holds: hourly(10), request: 1024 } } }],
    [
      'beside a heap that swings by 1Gi',
      6,
      {
        left: 2800,
        tickSeconds: () => 7,
        pods: { heap: { holds: sawtooth(1200, 1024, 431) }, leaker: { holds: hourly(400), request: 1024 } },
      },
    ],
    [
      'in a heap that is collected',
      12,
      {
        left: 1200,
        tickSeconds: () => 13,
        pods: { leaker: { holds: (second) => hourly(80)(second) + sawtooth(0, 300, 200)(second) } },
      },
    ],
    [
      'beside a cache that has warmed up',
      9,
      { left: 1800, pods: { cache: { holds: hourly(100, 0, 6) }, leaker: { holds: fastFrom(8) } } },
    ],
    [
      'beside a cache that has gained more, and is still warming up',
      6.1,
      { left: 3000, pods: { cache: { holds: hourly(400) }, leaker: { holds: fastFrom(6) } } },
    ],
    [
      "below the peak of yesterday's heavy start",
      25,
      {
        left: 500,
        pods: {
          leaker: { holds: (second) => (second < 30 ? 2000 : fastFrom(24)(second)) },
          db: { holds: hourly(1500, 1, 2), request: 3000 },
        },
      },
    ],
  ])('evicts only the pod with a leak %s', (_, hours, life) => {
    expect(liveFor(hours, life).dead).toEqual(['leaker']);
  });

  it('leaves a database alone whose growth ended hours ago', () => {
    const db = { holds: hourly(100, 12, 16), request: 1024 };
    const api = { holds: hourly(2400, 19), request: 4000 };
    const { dead, reasons } = liveFor(20, { left: 1000, pods: { db, api } });
    expect([dead, reasons]).toEqual([
      [],
      expect.stringContaining('default/api is growing within its request'),
    ]);
  });

  it('evicts only one job for an old leak, and then the leaker', () => {
    const { dead, evicted } = liveFor(7, {
      left: 380,
      pods: { ...JOBS, leaker: { holds: 4096, request: 1024 } },
    });
    expect(dead).toEqual(['job-1', 'leaker']);
    expect(evicted[1]?.order.candidates[0]?.firstBecause).toMatch(
      /makes room for default\/job-2.*spared in an earlier shortage, and holds 3Gi more than it requests/,
    );
  });

  it.each([
    ['in the same shortage', 1, ['first', 'second']],
    ['an hour later', 2, ['first', 'steady']],
    ['more than a day later', 26, ['first', 'second']],
  ])('beside a pod far over its request, with a second leak %s (hour %i), evicts %j', (_, hour, dead) => {
    const pods = {
      steady: { holds: 3000 },
      first: { holds: fastFrom(1) },
      second: { holds: fastFrom(hour) },
    };
    expect(liveFor(hour + 1, { left: 800, pods }).dead).toEqual(dead);
  });

  it('does not count a pod as spared by an eviction that was refused', () => {
    const job = { ...(JOBS['job-1'] ?? expect.unreachable()), hasBudget: true };
    const { asked, dead } = liveFor(3, {
      left: 420,
      pods: { steady: { holds: 3000 }, job, leaker: { holds: fastFrom(2) } },
    });
    expect([asked[0], dead]).toEqual(['job', ['leaker']]);
  });
});
