import { describe, expect, it } from 'vitest';
import {
  growthIn,
  outsideHistory,
  podHistory,
  SHORT_WINDOWS,
} from '#agent/decide/eviction/history/growth.ts';
import type { GrowthSample } from '#agent/decide/eviction/history/history.ts';
import { withGrowthSample } from '#agent/decide/eviction/history/samples.ts';
import { observationOf } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, used } from '#test/fakes/eviction/ranking.ts';

const POLICY = policyOf([], { evictsGrowingPod: true });
const { pod } = used('app');
const mi = (count: number) => BigInt(count) * MI;

/** What is left and what the one pod holds, with its slab and the part of that in use, all in Mi. */
type Moment = readonly [left: number, held: number | 'unread' | 'unlisted', slab?: number, inUse?: number];

function historyOf(moments: readonly Moment[], stepSeconds = 60) {
  return moments.reduce<readonly GrowthSample[]>((samples, [left, held, slab = 0, inUse = 0], at) => {
    const usage =
      typeof held === 'number'
        ? {
            memoryWorkingSetBytes: mi(held + slab),
            reclaimableSlabBytes: mi(slab),
            slabInUseBytes: mi(inUse),
          }
        : {};
    const pods = held === 'unlisted' ? [] : [{ pod, usage }];
    return withGrowthSample(
      samples,
      observationOf(at * stepSeconds, { 'memory.available': `${left}Mi` }, { pods }),
      POLICY,
    );
  }, []);
}

const times = (count: number, moment: Moment) => new Array<Moment>(count).fill(moment);
const growthMi = (moments: readonly Moment[]) =>
  Number(
    growthIn(podHistory(historyOf(moments), pod), { lengthMs: 300_000, peakMs: Infinity }).grownBytes / MI,
  );

function outsideMi(moments: readonly Moment[], stepSeconds?: number) {
  const points = outsideHistory(historyOf(moments, stepSeconds), 'memory.available').map(({ bytes }) =>
    Number(bytes / MI),
  );
  return (points.at(-1) ?? Number.NaN) - (points[0] ?? Number.NaN);
}

describe("a pod's growth", () => {
  const CALM = times(60, [900, 100]);

  it.each<[string, Moment[], number]>([
    ['is its usage above its earlier level', [[600, 400]], 300],
    [
      'is measured from an earlier peak, even if that sample was dropped by downsampling',
      [[650, 350], ...CALM, [600, 400]],
      50,
    ],
    [
      'is kept across a missing reading',
      [
        [600, 400],
        [600, 'unread'],
        [600, 400],
      ],
      300,
    ],
    [
      'is kept across a gap in the pod list',
      [
        [600, 400],
        [600, 'unlisted'],
        [600, 400],
      ],
      300,
    ],
    ['includes slab in use', [[600, 100, 300, 300]], 300],
    ['excludes slab that is not in use', [[900, 100, 300]], 0],
    [
      'excludes old slab that is only now found to be in use',
      [...times(60, [900, 100, 300]), [600, 100, 300, 300]],
      0,
    ],
  ])('%s', (_, moments, growth) => {
    expect(growthMi([...CALM, ...moments])).toBe(growth);
  });

  it.each([1, 17, 100, 333])('is masked for 3 to 6 hours by an earlier peak in minute %d', (minute) => {
    const gainAfter = (minutes: number) => {
      const moments = [
        ...times(minute, [900, 100]),
        [600, 400],
        ...times(minutes - 1, [900, 100]),
        [600, 400],
      ];
      return growthIn(podHistory(historyOf(moments), pod), SHORT_WINDOWS[0]).grownBytes;
    };
    expect([gainAfter(180), gainAfter(360)]).toEqual([0n, mi(300)]);
  });
});

describe('the usage outside the pods', () => {
  it.each<[string, Moment[], number]>([
    ['rises by the drop in available memory that no pod accounts for', [[500, 3100]], 300],
    ['does not rise while a pod is unreadable', times(30, [900, 'unread']), 0],
    ['does not rise while a pod is missing from the list', times(30, [900, 'unlisted']), 0],
    [
      'does not rise when an unreadable pod is readable again',
      [
        [900, 'unread'],
        [900, 3000],
      ],
      0,
    ],
    [
      'rises if available memory falls while a pod is unreadable',
      [
        [900, 'unread'],
        [900, 'unread'],
        [600, 'unread'],
      ],
      300,
    ],
    [
      'rises if available memory falls after a pod has exited',
      [
        [3900, 'unlisted'],
        [3900, 'unlisted'],
        [3600, 'unlisted'],
      ],
      300,
    ],
    ['does not rise for slab that a pod has in use', [[600, 3000, 300, 300]], 0],
  ])('%s', (_, moments, rise) => {
    expect(outsideMi([[900, 3000], ...moments])).toBe(rise);
  });

  it("does not rise while a killed pod's memory is being released, but does if the memory never comes back", () => {
    expect(outsideMi([[10, 3000], ...times(4, [10, 1])], 0.25)).toBe(0);
    expect(outsideMi([[10, 3000], ...times(20, [10, 1])], 0.25)).toBe(2999);
  });
});

it('the history stays small over days, and forgets a pod that is gone', () => {
  const samples = historyOf([...times(5000, [900, 100]), ...times(12, [1000, 'unlisted'])]);
  expect(samples.length).toBeLessThan(40);
  expect(samples.at(-1)?.starts.size).toBe(0);
});
