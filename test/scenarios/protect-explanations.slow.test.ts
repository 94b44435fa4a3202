import { describe, expect, it } from 'vitest';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { type Life, live, rising } from '../fakes/eviction/growing-pods.ts';

const IDLE = { idle: { holds: 40 }, small: { holds: 30, request: 10 } };
const LARGE = { search: { holds: 2000, request: 512 } };

describe('the explanations under the profile protect', () => {
  const DB = { holds: 100, request: 3200, activeCache: 3000 };
  const FOR_CACHE = 'minus the 2.9Gi of page cache in use';
  const NEAR_KUBELET = "when memory.available is close to the kubelet's hard threshold";

  it.each<[string, Life, string]>([
    ['a slow leak', { left: 400, pods: { app: { holds: rising(10) } } }, NEAR_KUBELET],
    ['a fast leak', { left: 2500, pods: { app: { holds: rising(100) } } }, NEAR_KUBELET],
    ['a leak beside cache in use', { left: 5000, pods: { db: DB, app: { holds: rising(80) } } }, FOR_CACHE],
  ])('top counts down to the eviction for %s', (_, life, reason) => {
    const { evicted, countdown } = live({ ...life, isWatched: true });
    const [{ second } = expect.unreachable()] = evicted;
    expect(second - (countdown[0]?.second ?? Infinity)).toBeGreaterThan(4);
    for (const { dueSecond, when, severity } of countdown) {
      expect(Math.abs(dueSecond - second)).toBeLessThan(1);
      expect([severity, when]).toEqual(['near', expect.stringContaining(reason)]);
    }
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
    [
      'a pod within its request',
      { left: 800, pods: { ...LARGE, ...IDLE, db: { holds: rising(200, 0, 1000), request: 1000 } } },
      'default/db is growing within its request, so the shortage is left to the kubelet; nodeqos has watched the pods for less than a minute',
    ],
    [
      'several pods by a little each',
      { left: 200, seconds: 130, pods: { ...LARGE, a: { holds: rising(0.5) }, b: { holds: rising(0.5) } } },
      'no pod over its request has grown substantially, so the shortage is left to the kubelet; nodeqos has watched the pods for less than 10 minutes',
    ],
    [
      'a pod whose limit fits',
      { left: 1000, pods: { job: { holds: rising(800, 0, 890), request: 10, limit: 890 } } },
      'default/job is growing, but there is room for it to reach its limit',
    ],
  ])('the growth of %s is explained, and left to the kubelet', (_, life, words) => {
    const { dead, reasons } = live(life);
    expect(dead).toEqual([]);
    expect(reasons).toContain(words);
  });

  it.each<[string, number, Partial<EvictionPolicy>, RegExp]>([
    ['say that it will be evicted', 0, {}, /default\/leaker is evicted first.*it grew by/],
    [
      'name the pod that is evicted to make room for it',
      9,
      {},
      /default\/search is evicted first.*makes room for default\/leaker.*request at least \S+ higher/,
    ],
    [
      'name no victim if it may not be evicted',
      2_000_001_000,
      {},
      /no pod is evicted: default\/leaker is using up the memory/,
    ],
    [
      'name the victim of the last resort',
      2_000_001_000,
      { isLastResort: true },
      /default\/search is evicted first.*default\/leaker is using up the memory/,
    ],
  ])('the views name the growing pod before the eviction, and %s', (_, priority, policy, sentence) => {
    const pods = { ...LARGE, leaker: { holds: rising(30), priority } };
    const shown = [...live({ left: 700, pods, policy, isWatched: true }).shown];
    expect(shown[0]).toMatch(sentence);
    expect(shown.filter((one) => !one.includes('default/leaker'))).toEqual([]);
  });
});
