import { describe, expect, it } from 'vitest';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { hard } from '../fakes/eviction/eviction.ts';
import { type Life, live, restarting, rising, SIGNAL, sawtooth } from '../fakes/eviction/growing-pods.ts';

const IDLE = { idle: { holds: 40 }, small: { holds: 30, request: 10 } };
const LARGE = { search: { holds: 2000, request: 512 } };

describe('under the profile protect', () => {
  it.each<[string, Life]>([
    [
      'a rolling update that has ended',
      { left: 380, pods: { ...IDLE, surge: { holds: rising(300, 0, 120), request: 100 } } },
    ],
    [
      'a pod that takes 60Mi of its request',
      { left: 240, pods: { ...IDLE, db: { holds: rising(300, 20, 80), request: 900 } } },
    ],
    [
      'a start that its limit ends in time',
      {
        capacityGi: 64,
        left: 4000,
        pods: { ...IDLE, jvm: { holds: rising(900, 0, 3036), request: 3036, limit: 3036 } },
      },
    ],
    [
      'a burst that its limit ends just in time',
      { left: 1000, pods: { ...IDLE, job: { holds: rising(200, 0, 830), request: 10, limit: 830 } } },
    ],
    [
      'a start on a large node that stops with 700Mi left',
      { capacityGi: 64, left: 4000, pods: { ...IDLE, job: { holds: rising(160, 0, 3300) } } },
    ],
    [
      'one large allocation',
      { left: 900, pods: { ...IDLE, job: { holds: (second) => (second < 9 ? 20 : 770) } } },
    ],
    [
      'a start that stops short of a request which would not fit',
      { left: 400, pods: { ...IDLE, ...LARGE, web: { holds: rising(50, 0, 270), request: 700 } } },
    ],
    [
      "a burst that stops 40Mi above the kubelet's threshold",
      { left: 540, pods: { ...LARGE, job: { holds: rising(20, 0, 400), priority: 9 } } },
    ],
    [
      'the same burst, when a large pod joins the list just before it ends',
      { left: 540, pods: { old: { holds: 2000, listedFrom: 21 }, job: { holds: rising(20, 0, 400) } } },
    ],
    [
      'the same burst, when a large pod is briefly unreadable',
      { left: 540, pods: { old: { holds: 2000, unreadable: [20, 21] }, job: { holds: rising(20, 0, 400) } } },
    ],
    ['a gain of less than 100Mi', { left: 160, seconds: 90, pods: { ...LARGE, app: { holds: rising(1) } } }],
    ['a stall while nothing grows', { left: 200, isStalled: true, pods: { ...LARGE, ...IDLE } }],
    [
      'a pod that is only new to the list',
      { left: 60, pods: { ...IDLE, old: { holds: 900, listedFrom: 10 } } },
    ],
    [
      'a heap that swings to ten times its size while a service takes the last memory',
      {
        left: 1080,
        seconds: 200,
        outside: (second) => rising(1, 0, 70)(second - 100),
        pods: { heap: { holds: sawtooth(100, 900, 20) } },
      },
    ],
    [
      'a burst that has ended, when a leak under a budget follows',
      {
        left: 500,
        pods: {
          job: { holds: rising(150, 0, 150) },
          leaker: { holds: (second) => rising(200, 0)(second - 2), hasBudget: true },
        },
      },
    ],
    ['a stall that small pods could not end', { left: 200, isStalled: true, pods: IDLE }],
    [
      'a stall during which a small pod starts',
      { left: 270, isStalled: true, pods: { ...IDLE, web: { holds: rising(10, 0, 54), request: 33 } } },
    ],
    ...[20, 40, 90, 120].map((at): [string, Life] => [
      `a start ${at} s before a service slowly takes the node to its floor`,
      {
        left: 940,
        seconds: at + 15,
        outside: (second) => rising(3, 0, 30)(second - at),
        pods: {
          ...IDLE,
          web: {
            holds: (second) => rising(400, 0, 820)(second) + (Math.round(second * 10) % 2) / 4,
            request: 560,
            limit: 830,
          },
        },
      },
    ]),
    // A calm node is sampled once a minute, so these pods start at various times after a sample.
    ...[120, 145, 170].flatMap((at) =>
      Object.entries({
        'a long image pull': { pendingUntil: at + 3 },
        'a calm spell': { listedFrom: at + 2 },
      }).map(([wait, arrival]): [string, Life] => [
        `a start at ${at} s after ${wait}, when a service then takes the node to its floor`,
        {
          left: 960,
          seconds: at + 40,
          outside: (second) => rising(9, 0, 45)(second - at - 15),
          pods: {
            ...IDLE,
            web: { holds: (second) => rising(200, 1, 800)(second - at), request: 560, ...arrival },
          },
        },
      ]),
    ),
    [
      'a pod that takes back what it had released',
      { left: 110, pods: { ...IDLE, web: { holds: restarting(600, 600, 600) } } },
    ],
    ['a node that is idle below its floor', { left: 40, pods: { ...IDLE, ...LARGE } }],
    [
      'growth that another pod makes room for',
      {
        left: 250,
        pods: {
          up: { holds: rising(100, 0, 900) },
          down: { holds: (second) => 1000 - rising(100, 0, 900)(second) },
        },
      },
    ],
    [
      'page cache in use, while a pod grows into its request',
      {
        left: 1500,
        pods: {
          ...IDLE,
          db: { holds: 100, request: 1200, activeCache: 1000 },
          app: { holds: rising(100, 0, 900), request: 2000 },
        },
      },
    ],
  ])('no pod is evicted for %s', (_, life) => {
    expect(live(life).dead).toEqual([]);
  });

  it.each<[string, Life, readonly string[]]>([
    [
      'a fast leak beside a larger steady pod',
      { left: 1000, pods: { ...LARGE, leaker: { holds: rising(130) } } },
      ['leaker'],
    ],
    ['a slow one', { left: 400, pods: { ...LARGE, leaker: { holds: rising(12) } } }, ['leaker']],
    [
      'a creeping one',
      { left: 400, seconds: 300, pods: { ...IDLE, leaker: { holds: rising(1), priority: 9 } } },
      ['leaker'],
    ],
    [
      'a leak of 2Gi a second',
      { capacityGi: 64, left: 9000, pods: { ...IDLE, leaker: { holds: rising(2048) } } },
      ['leaker'],
    ],
    [
      'a leak of high priority',
      { left: 600, pods: { ...IDLE, leaker: { holds: rising(60), priority: 1000 } } },
      ['leaker'],
    ],
    [
      'two leaks, the larger gain first',
      {
        left: 900,
        pods: { ...IDLE, high: { holds: rising(80), priority: 9 }, low: { holds: rising(40), priority: 1 } },
      },
      ['high', 'low'],
    ],
    [
      'a leak that returns after a restart, below its earlier peak',
      { left: 20, pods: { ...LARGE, leaker: { holds: restarting(900, 300, Infinity), restartsAt: 22 } } },
      ['leaker'],
    ],
    [
      'two leaks, of which the smaller is marked evict: first',
      {
        left: 900,
        pods: { fast: { holds: rising(50) }, marked: { holds: rising(40), isEvictedFirst: true } },
      },
      ['marked', 'fast'],
    ],
    [
      'a leak beside a steady pod that is marked evict: first',
      { left: 900, pods: { leaker: { holds: rising(80) }, marked: { holds: 900, isEvictedFirst: true } } },
      ['leaker'],
    ],
    [
      'a slow leak beside a heap that is collected',
      {
        left: 700,
        seconds: 600,
        pods: { heap: { holds: sawtooth(900, 150, 12.5) }, leaker: { holds: rising(1) } },
      },
      ['leaker'],
    ],
    [
      'a slow leak beside ten pods that swing',
      {
        left: 550,
        seconds: 400,
        pods: {
          ...Object.fromEntries(
            Array.from({ length: 10 }, (_, at) => [`web-${at}`, { holds: sawtooth(600, 20, 5 + at / 2) }]),
          ),
          leaker: { holds: rising(1) },
        },
      },
      ['leaker'],
    ],
    [
      'a leak in a pod that is still Pending',
      { left: 900, pods: { ...LARGE, leaker: { holds: rising(100, 1), pendingUntil: Infinity } } },
      ['leaker'],
    ],
    [
      'a leak just after a larger start',
      {
        left: 1500,
        pods: {
          started: { holds: rising(450, 2, 900) },
          leaker: { holds: (second) => rising(150)(second - 8) },
        },
      },
      ['leaker'],
    ],
    [
      'a leak that is only just over its request',
      { left: 480, pods: { ...LARGE, leaker: { holds: rising(30, 200), request: 512 } } },
      ['leaker'],
    ],
    [
      'two bursts whose limits fit one at a time, but not together',
      {
        left: 640,
        pods: {
          a: { holds: rising(40, 0, 290), request: 10, limit: 290 },
          b: { holds: rising(35, 0, 265), request: 10, limit: 265 },
        },
      },
      ['a'],
    ],
    [
      'a small leak at a configured threshold',
      {
        left: 550,
        policy: { thresholds: [hard(SIGNAL, '500Mi')] },
        seconds: 20,
        pods: { ...LARGE, leaker: { holds: rising(20) } },
      },
      ['leaker'],
    ],
    [
      'a stall that follows a large allocation',
      { left: 900, isStalled: true, pods: { ...LARGE, job: { holds: (second) => (second < 2 ? 20 : 720) } } },
      ['job'],
    ],
    [
      'a leak at a configured threshold',
      {
        left: 800,
        policy: { thresholds: [hard(SIGNAL, '500Mi')] },
        pods: { ...LARGE, leaker: { holds: rising(100) } },
      },
      ['leaker'],
    ],
  ])('%s ends with the expected pods evicted', (_, life, dead) => {
    expect(live(life).dead).toEqual(dead);
  });

  it.each([
    [100, 140, 130],
    [300, 150, 120],
    [2000, 500, 300],
  ])(
    'a pod that grows by %iMi a second survives if it stops with %iMi left, and is otherwise evicted near %iMi',
    (pace, fits, ended) => {
      const until = (most: number) =>
        live({ left: 2100, capacityGi: 64, seconds: 25, pods: { app: { holds: rising(pace, 0, most) } } });
      expect(until(2100 - fits).dead).toEqual([]);
      const [{ left } = expect.unreachable()] = until(Infinity).evicted;
      expect(Math.abs(left - ended)).toBeLessThanOrEqual(10);
    },
  );

  it('if the kubelet has no memory threshold, a leak is evicted only just before the OOM killer would act', () => {
    const thresholds = derivedThresholds([], { hasKubelet: true, capacityBytes: 8n << 30n }, 'honest');
    const { evicted } = live({ left: 400, policy: { thresholds }, pods: { leaker: { holds: rising(10) } } });
    expect(evicted[0]?.left).toBeCloseTo(51, 0);
  });

  it('a slow leak is evicted with time for its SIGTERM, and the record gives its growth as the reason', () => {
    const [{ left, order } = expect.unreachable()] = live({
      left: 400,
      pods: { ...IDLE, leaker: { holds: rising(10) } },
    }).evicted;
    expect(left).toBeGreaterThan(120);
    expect(left).toBeLessThanOrEqual(132);
    expect(order.candidates[0]).toMatchObject({ name: 'leaker', firstBy: 'growth' });
    expect(order.candidates[0]?.why).toMatch(/it grew by \d+Mi in .*first to be evicted/);
  });

  it.each([
    [60, []],
    [120, ['app']],
  ])(
    'if all spare memory is page cache in use, a pod whose startup ends %iMi over its request leads to evicting %j',
    (over, dead) => {
      const db = { holds: 500, request: 2000, activeCache: 600 };
      const app = { holds: rising(40, 0, 30 + over), request: 30 };
      expect(live({ left: 720, seconds: 10, pods: { db, app } }).dead).toEqual(dead);
    },
  );

  it('a leaking pod is evicted before it displaces the page cache that a database keeps reading within its request', () => {
    const db = { holds: 100, request: 1200, activeCache: 1000 };
    const [{ name, left, order } = expect.unreachable()] = live({
      left: 2000,
      pods: { db, leaker: { holds: rising(100) } },
    }).evicted;
    expect(name).toBe('leaker');
    expect(left).toBeGreaterThan(1100);
    expect(order.message).toContain('are using 1000Mi of page cache');
  });

  it("a growing pod's eviction that a budget refuses is requested again before its backoff is over", () => {
    const { asked } = live({ left: 400, pods: { ...IDLE, leaker: { holds: rising(10), hasBudget: true } } });
    expect(asked.length).toBeGreaterThan(1);
    expect(new Set(asked)).toEqual(new Set(['leaker']));
  });

  it("without a kubelet, pods are evicted in the kubelet's order once memory is below the floor, and not before", () => {
    const { evicted } = live({
      left: 600,
      seconds: 20,
      outside: rising(60, 0),
      pods: { ...LARGE, ...IDLE },
      policy: { isLastResort: true },
    });
    expect(evicted.map(({ name }) => name)).toEqual(['search']);
    expect(evicted[0]?.left).toBeLessThan(100);
  });

  it('the pods of an idle node below the derived threshold are read once a minute', () => {
    expect(live({ left: 200, seconds: 150, pods: { ...LARGE, ...IDLE } }).reads).toBe(3);
  });
});
