import { describe, expect, it } from 'vitest';
import { neededUsage } from '../../agent/decide/eviction/decide.ts';
import { recheckEviction } from '../../agent/decide/eviction/recheck.ts';
import { countedReadings } from '../../agent/decide/eviction/signals/accounting.ts';
import type { EvictionPolicy } from '../../agent/decide/eviction/state/policy.ts';
import { nodeOverview } from '../../agent/decide/overview/overview.ts';
import { evictionQueue, situationOf, verdictEntry } from '../../agent/decide/overview/queue.ts';
import type { PressureOrder } from '../../agent/model/eviction.ts';
import { verdictSentence } from '../../agent/text/verdict.ts';
import { derivedThresholds } from '../../config/eviction/derived.ts';
import { container } from '../fakes/cluster/pods.ts';
import { hard, observationOf, readingsOf, Story } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, used } from '../fakes/eviction/ranking.ts';

const SIGNAL = 'memory.available';
const TICK_SECONDS = 0.1;
const accounting = {
  availability: 'honest',
  swap: 'ignore',
  stall: { share: 0.1, durationMs: 5000 },
} as const;
const mi = (count: number): bigint => BigInt(Math.round(count * Number(MI)));

/** All amounts are in Mi. */
interface Tenant {
  readonly holds: number | ((second: number) => number);
  readonly request?: number;
  readonly limit?: number;
  readonly priority?: number;
  readonly activeCache?: number;
  readonly hasBudget?: boolean;
}

/** The floor is 100Mi, and the threshold 300Mi on 8Gi and 1411Mi on 64Gi. */
interface Life {
  readonly left: number;
  readonly pods: Readonly<Record<string, Tenant>>;
  readonly outside?: (second: number) => number;
  readonly capacityGi?: number;
  readonly seconds?: number;
  readonly isStalled?: boolean;
  /** Notes what `top` shows below the threshold, until the first eviction. */
  readonly isWatched?: boolean;
  readonly policy?: Partial<EvictionPolicy>;
}

/** From the second second on, at this many Mi a second. */
const rising =
  (perSecond: number, from = 20, until = Infinity) =>
  (second: number) =>
    Math.min(until, from + perSecond * Math.max(0, second - 2));

/** It holds this much until it exits after 20 s, and grows again from the 21st second on. */
const restarting = (held: number, perSecond: number, until: number) => (second: number) =>
  second < 20 ? held : rising(perSecond, 0, until)(second - 19);

const heldAt = ({ holds }: Tenant, second: number) => (typeof holds === 'number' ? holds : holds(second));

function podAt(name: string, tenant: Tenant, second: number) {
  const { request, limit, priority, activeCache = 0 } = tenant;
  const memory = (count?: number) => (count === undefined ? {} : { memory: `${count}Mi` });
  return used(name, {
    priority,
    spec: { containers: [container('main', memory(request), memory(limit))] },
    usage: {
      memoryWorkingSetBytes: mi(heldAt(tenant, second) + activeCache),
      activeFileBytes: mi(activeCache),
    },
  });
}

/** Ticks until the time is up or memory is gone. Pods are read only when the agent asks, and an evicted one is gone at once. */
function live({ left: atFirst, pods, outside = () => 0, capacityGi = 8, seconds = 60, ...life }: Life) {
  const node = { hasKubelet: true, capacityBytes: mi(capacityGi * 1024) };
  const thresholds = derivedThresholds([hard(SIGNAL, '100Mi')], node, 'honest');
  const story = new Story(
    policyOf(thresholds, { accounting, evictsCause: true, withinRequests: 'never', ...life.policy }),
  );
  const alive = new Map(Object.entries(pods));
  const sum = (of: (tenant: Tenant) => number) => [...alive.values()].reduce((all, one) => all + of(one), 0);
  const total = atFirst + sum((one) => heldAt(one, 0));
  const evicted: { name: string; left: number; second: number; order: PressureOrder }[] = [];
  const asked: string[] = [];
  const reasons = new Set<string>();
  const shown = new Set<string>();
  const countdown: { second: number; dueSecond: number; when: string; severity: string }[] = [];
  let reads = 0;
  for (let tick = 0; tick * TICK_SECONDS < seconds; tick += 1) {
    const second = tick * TICK_SECONDS;
    const left = total - sum((one) => heldAt(one, second)) - outside(second);
    if (left < 0) break;
    const cache = Math.min(
      left,
      sum(({ activeCache = 0 }) => activeCache),
    );
    const stallUs = BigInt(life.isStalled === true ? tick * 50_000 : 0);
    const available = {
      [SIGNAL]: { available: mi(left - cache), honestBytes: mi(left), activeCacheBytes: mi(cache), stallUs },
    };
    const readings = countedReadings(readingsOf(available, second * 1000), accounting);
    const hasUsage = neededUsage(story.state, readings, story.policy, second * 1000) !== undefined;
    if (hasUsage) reads += 1;
    const before = story.state;
    const parts = { hasUsage, pods: [...alive].map(([name, one]) => podAt(name, one, second)) };
    story.look(second, available, parts);
    if (life.isWatched === true && hasUsage && second > 10 && asked.length + story.orders.length === 0) {
      const inputs = {
        state: story.state,
        observation: observationOf(second, available, parts),
        policy: story.policy,
      };
      shown.add(verdictSentence(verdictEntry(evictionQueue(situationOf(inputs)))));
      const { signals, next } = nodeOverview({ ...inputs, wallMs: 0 });
      const inMs = signals[0]?.thresholds[0]?.evictsInMs ?? null;
      if (inMs !== null) countdown.push({ ...next, second, dueSecond: second + inMs / 1000 });
    }
    for (const why of Object.values(story.withheld)) reasons.add(why);
    for (const order of story.orders) {
      const observation = {
        atMs: second * 1000,
        readings,
        pods: [],
        usage: undefined,
        layout: 'single',
      } as const;
      expect(recheckEviction(order, { state: before, observation, policy: story.policy })?.kind).not.toBe(
        'recovered',
      );
      const { name } = order.pod;
      asked.push(name);
      const isRefused = alive.get(name)?.hasBudget === true;
      story.end(second, isRefused ? { kind: 'refused', why: 'a budget refuses' } : { kind: 'gone' });
      if (!isRefused && alive.delete(name)) evicted.push({ name, left, second, order });
    }
  }
  return {
    dead: evicted.map(({ name }) => name),
    evicted,
    asked,
    reasons: [...reasons].join('\n'),
    reads,
    shown,
    countdown,
  };
}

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
      { left: 900, pods: { ...IDLE, job: { holds: (second) => (second < 2 ? 20 : 770) } } },
    ],
    [
      'a start that stops short of a request which would not fit',
      { left: 400, pods: { ...IDLE, ...LARGE, web: { holds: rising(50, 0, 270), request: 700 } } },
    ],
    [
      'a slow burst that stops above the floor, beside a pod that could go in its place',
      { left: 220, pods: { ...LARGE, job: { holds: rising(10, 0, 100), priority: 9 } } },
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
    [
      'a restart that takes back what the pod had',
      { left: 110, pods: { ...IDLE, web: { holds: restarting(600, 600, 600) } } },
    ],
    ['a node that rests below its floor', { left: 40, pods: { ...IDLE, ...LARGE } }],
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
  ])('nobody pays for %s', (_, life) => {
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
      { left: 160, seconds: 90, pods: { ...IDLE, leaker: { holds: rising(1), priority: 9 } } },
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
      'two leaks, in the order of the kubelet',
      {
        left: 900,
        pods: { ...IDLE, high: { holds: rising(80), priority: 9 }, low: { holds: rising(40), priority: 1 } },
      },
      ['low', 'high'],
    ],
    [
      'a leak that begins with a restart',
      { left: 400, pods: { ...LARGE, leaker: { holds: restarting(600, 600, Infinity) } } },
      ['leaker'],
    ],
    [
      'a leak that takes the room of a restarting pod',
      {
        left: 200,
        pods: {
          web: { holds: restarting(600, 300, 600) },
          leaker: { holds: (second) => rising(100)(second - 18), priority: 9 },
        },
      },
      ['leaker'],
    ],
    ['a last straw', { left: 160, seconds: 90, pods: { ...LARGE, straw: { holds: rising(1) } } }, ['search']],
    [
      'a leak of high priority, which one pod of a lower one puts off',
      {
        left: 400,
        seconds: 200,
        pods: { a: { holds: 1000 }, b: { holds: 900 }, leaker: { holds: rising(12), priority: 9 } },
      },
      ['a', 'leaker'],
    ],
    [
      'a burst that fits, up to its limit, once a pod before it is gone',
      {
        left: 800,
        pods: {
          a: { holds: 600 },
          job: { holds: rising(100, 0, 1000), request: 10, limit: 1000, priority: 9 },
        },
      },
      ['a'],
    ],
    [
      'a request that does not fit',
      { left: 800, pods: { ...LARGE, ...IDLE, db: { holds: rising(200, 0, 1000), request: 1000 } } },
      ['search'],
    ],
    ['a stall of the whole node', { left: 200, isStalled: true, pods: { ...LARGE, ...IDLE } }, ['search']],
    [
      'a stall that follows a large allocation',
      { left: 900, isStalled: true, pods: { ...LARGE, job: { holds: (second) => (second < 2 ? 20 : 720) } } },
      ['job'],
    ],
    [
      'a leak at a stated threshold',
      {
        left: 800,
        policy: { thresholds: [hard(SIGNAL, '500Mi')] },
        pods: { ...LARGE, leaker: { holds: rising(100) } },
      },
      ['leaker'],
    ],
  ])('%s ends with the right pods gone', (_, life, dead) => {
    expect(live(life).dead).toEqual(dead);
  });

  it.each([
    [100, 120, 110],
    [300, 140, 120],
    [2000, 700, 500],
  ])(
    'growth of %iMi a second may stop with %iMi left, and is otherwise ended near %iMi',
    (pace, fits, ended) => {
      const until = (most: number) =>
        live({ left: 2100, capacityGi: 64, seconds: 25, pods: { app: { holds: rising(pace, 0, most) } } });
      expect(until(2100 - fits).dead).toEqual([]);
      const [{ left } = expect.unreachable()] = until(Infinity).evicted;
      expect(Math.abs(left - ended)).toBeLessThanOrEqual(10);
    },
  );

  it('of several fast leaks, only the last is left until the floor', () => {
    const leak = { holds: rising(100) };
    const { evicted } = live({ left: 1000, pods: { a: leak, b: leak, c: leak } });
    expect(evicted.map(({ left }) => left > 250)).toEqual([true, true, false]);
  });

  it('a slow leak goes with time for its SIGTERM, and the record says that it is the cause', () => {
    const [{ left, order } = expect.unreachable()] = live({
      left: 400,
      pods: { ...IDLE, leaker: { holds: rising(10) } },
    }).evicted;
    expect(left).toBeGreaterThan(120);
    expect(left).toBeLessThanOrEqual(130);
    expect(order.isSteady).toBeUndefined();
    expect(order.candidates[0]).toMatchObject({ name: 'leaker', firstBy: 'growth' });
    expect(order.candidates[0]?.why).toMatch(
      /it is a cause of the shortage: it grew by \d+Mi in .*first to be evicted/,
    );
  });

  it('a pod that makes room for a request is not to be frozen', () => {
    const { evicted } = live({
      left: 800,
      pods: { ...LARGE, db: { holds: rising(200, 0, 1000), request: 1000 } },
    });
    expect(evicted[0]?.order).toMatchObject({ isSteady: true, candidates: [{ firstBy: 'stand-in' }, {}] });
  });

  it('nor is one that stopped growing two seconds ago', () => {
    const { evicted } = live({
      left: 500,
      pods: {
        job: { holds: rising(150, 0, 150) },
        db: { holds: (second) => rising(300, 0, 400)(second - 2), request: 400 },
      },
    });
    expect(evicted).toMatchObject([{ name: 'job', order: { isSteady: true } }]);
  });

  it.each([
    [25, []],
    [60, ['app']],
  ])(
    'where all spare memory is cache in use, a start that ends %iMi over its request costs %j',
    (over, dead) => {
      const db = { holds: 500, request: 2000, activeCache: 600 };
      const app = { holds: rising(40, 0, 30 + over), request: 30 };
      expect(live({ left: 720, seconds: 10, pods: { db, app } }).dead).toEqual(dead);
    },
  );

  it('a leak goes before it takes the page cache that a database keeps reading within its request', () => {
    const db = { holds: 100, request: 1200, activeCache: 1000 };
    const [{ name, left, order } = expect.unreachable()] = live({
      left: 2000,
      pods: { db, leaker: { holds: rising(100) } },
    }).evicted;
    expect(name).toBe('leaker');
    expect(left).toBeGreaterThan(1100);
    expect(order.message).toContain('Other pods are using 1000Mi of page cache within their requests');
  });

  const DB = { holds: 100, request: 3200, activeCache: 3000 };
  const FOR_CACHE = 'before a growing pod takes the 2.9Gi of page cache that other pods are using';
  const AT_FLOOR = 'when memory.available is about to reach its floor of 100Mi';

  it.each<[string, Life, string]>([
    ['a slow leak', { left: 400, pods: { app: { holds: rising(10) } } }, AT_FLOOR],
    ['a fast leak', { left: 2500, pods: { app: { holds: rising(100) } } }, AT_FLOOR],
    ['a leak beside cache in use', { left: 5000, pods: { db: DB, app: { holds: rising(80) } } }, FOR_CACHE],
    [
      'a leak where all spare memory is cache in use',
      { left: 3050, pods: { db: DB, app: { holds: rising(2, 0) } } },
      FOR_CACHE,
    ],
    [
      'growth into a request, which may take that cache',
      { left: 3500, pods: { ...LARGE, db: DB, app: { holds: rising(150), request: 4000 } } },
      AT_FLOOR,
    ],
  ])('top counts down to the eviction for %s', (_, life, reason) => {
    const { evicted, countdown } = live({ ...life, isWatched: true });
    const [{ second } = expect.unreachable()] = evicted;
    expect(second - (countdown[0]?.second ?? Infinity)).toBeGreaterThan(4);
    for (const { dueSecond, when, severity } of countdown) {
      expect(Math.abs(dueSecond - second)).toBeLessThan(1);
      expect([severity, when]).toEqual(['near', expect.stringContaining(reason)]);
    }
  });

  it('top does not count down to the cache in use if a limit ends the growth before it', () => {
    const app = { holds: rising(80, 20, 1500), limit: 1500 };
    const { dead, countdown } = live({ left: 5000, pods: { db: DB, app }, isWatched: true });
    expect([dead, countdown.filter(({ when }) => when.includes('page cache'))]).toEqual([[], []]);
  });

  it.each<[string, Life, string]>([
    [
      'a critical pod',
      { left: 600, pods: { ...LARGE, ...IDLE, leaker: { holds: rising(20), priority: 2_000_001_000 } } },
      'default/leaker is using up the memory',
    ],
    [
      'a pod under a budget',
      { left: 600, pods: { ...LARGE, ...IDLE, leaker: { holds: rising(15), hasBudget: true } } },
      'default/leaker is first in line',
    ],
    [
      'a system service',
      { left: 600, outside: rising(60, 0), pods: { ...LARGE, ...IDLE } },
      'memory usage is growing outside the pods',
    ],
  ])('the leak of %s is named, and left to the kubelet', (_, life, words) => {
    const { dead, reasons } = live(life);
    expect(dead).toEqual([]);
    expect(reasons).toContain(words);
  });

  it.each<[string, number, Partial<EvictionPolicy>, RegExp]>([
    ['a pod that will go in its place', 9, {}, /default\/search is evicted first.*before default\/leaker/],
    [
      'nobody, if it may not go',
      2_000_001_000,
      {},
      /no pod is evicted: default\/leaker is using up the memory/,
    ],
    [
      'the last resort',
      2_000_001_000,
      { isLastResort: true },
      /default\/search is evicted first.*default\/leaker is using up the memory/,
    ],
  ])('the views name a cause beforehand, and %s', (_, priority, policy, sentence) => {
    const pods = { ...LARGE, leaker: { holds: rising(4), priority } };
    const shown = [...live({ left: 300, pods, policy, isWatched: true }).shown];
    expect(shown[0]).toMatch(sentence);
    expect(
      shown.filter((one) => !one.includes('default/leaker') || one.includes('leaker is evicted')),
    ).toEqual([]);
  });

  it('a cause that a budget refuses is asked for again before its backoff is over', () => {
    const { asked } = live({ left: 400, pods: { ...IDLE, leaker: { holds: rising(10), hasBudget: true } } });
    expect(asked.length).toBeGreaterThan(1);
    expect(new Set(asked)).toEqual(new Set(['leaker']));
  });

  it('without a kubelet, the order of the kubelet holds at the floor and not before', () => {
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

  it('the pods of a node that rests within its margin are read once a minute', () => {
    expect(live({ left: 200, seconds: 150, pods: { ...LARGE, ...IDLE } }).reads).toBe(3);
  });
});
