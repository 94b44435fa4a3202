import { describe, expect, it } from 'vitest';
import {
  isDiskThresholdMet,
  isSameTick,
  NOTHING_COMPARED,
  withComparedTick,
} from '#agent/tools/capture/replay/compare.rules.ts';
import type { ReplayedEviction, ReplayedTick } from '#agent/tools/capture/replay/replay.rules.ts';

const WEB: ReplayedEviction = {
  namespace: 'shop',
  name: 'web',
  uid: 'u1',
  signal: 'memory.available',
  type: 'hard',
  gracePeriodSeconds: 1,
};
const MET = { signal: 'memory.available', type: 'hard', value: { quantity: 5n } } as const;

function tick(parts: Partial<ReplayedTick> = {}): ReplayedTick {
  return { atMs: 1, conditions: ['MemoryPressure'], thresholdsMet: [MET], evict: WEB, ...parts };
}

describe('two replayed ticks', () => {
  it('with the same result are equal, whatever their times', () => {
    expect(isSameTick(tick(), tick({ atMs: 2, evict: { ...WEB }, thresholdsMet: [{ ...MET }] }))).toBe(true);
    expect(isSameTick(tick({ evict: null }), tick({ evict: null }))).toBe(true);
  });

  it.each<[string, Partial<ReplayedTick>]>([
    ['an extra condition', { conditions: ['DiskPressure', 'MemoryPressure'] }],
    ['another condition', { conditions: ['DiskPressure'] }],
    ['no condition', { conditions: [] }],
    ['an extra threshold', { thresholdsMet: [MET, MET] }],
    ['no threshold', { thresholdsMet: [] }],
    ['another signal', { thresholdsMet: [{ ...MET, signal: 'pid.available' }] }],
    ['another type', { thresholdsMet: [{ ...MET, type: 'soft' }] }],
    ['another amount', { thresholdsMet: [{ ...MET, value: { quantity: 6n } }] }],
    ['a percentage instead of a quantity', { thresholdsMet: [{ ...MET, value: { percentage: 0.1 } }] }],
    ['no eviction', { evict: null }],
    ['an extra eviction', { alsoEvict: [WEB] }],
    ['an eviction of another namespace', { evict: { ...WEB, namespace: 'x' } }],
    ['an eviction of another name', { evict: { ...WEB, name: 'x' } }],
    ['an eviction of another UID', { evict: { ...WEB, uid: null } }],
    ['an eviction for another signal', { evict: { ...WEB, signal: 'pid.available' } }],
    ['an eviction of another type', { evict: { ...WEB, type: 'soft' } }],
    ['an eviction with another grace period', { evict: { ...WEB, gracePeriodSeconds: 2 } }],
  ])('are not equal with %s', (_, parts) => {
    expect(isSameTick(tick(), tick(parts))).toBe(false);
    expect(isSameTick(tick(parts), tick())).toBe(false);
  });

  it.each([
    [0.1, 0.1, true],
    [0.1, 0.2, false],
  ])('with percentage thresholds of %d and %d are equal only if the percentages are', (a, b, same) => {
    const of = (percentage: number): ReplayedTick =>
      tick({ thresholdsMet: [{ ...MET, value: { percentage } }] });
    expect(isSameTick(of(a), of(b))).toBe(same);
  });
});

it("the comparison summary counts observations, differences, and each configuration's evictions", () => {
  const none = tick({ evict: null });
  const three = tick({ alsoEvict: [WEB, WEB] });
  const summary = [[tick(), tick()] as const, [none, three] as const, [tick(), none] as const].reduce(
    (before, [a, b]) => withComparedTick(before, a, b),
    NOTHING_COMPARED,
  );
  expect(summary).toEqual({ observations: 3, differing: 2, evictionsA: 2, evictionsB: 4 });
});

it.each([
  ['memory.available', false],
  ['pid.available', false],
  ['nodefs.available', true],
  ['imagefs.inodesFree', true],
] as const)('a met threshold for %s counts as a disk threshold: %s', (signal, isDisk) => {
  expect(isDiskThresholdMet(tick({ thresholdsMet: [MET, { ...MET, signal }] }))).toBe(isDisk);
});
