import { describe, expect, it } from 'vitest';
import { OverviewSeries } from '#agent/assembly/overview/series.ts';
import { HARD, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { memoryPod, used } from '#test/fakes/eviction/ranking.ts';

const NO_FILES = { node: {}, auditFile: undefined } as Parameters<OverviewSeries['next']>[1];

it.each([
  ['kubelet', 'ignore', 100],
  ['honest', 'ignore', 0],
  ['honest', 'count', 7],
] as const)(
  'shows the growth of the usage that ranks a pod, with availability %s and swap %s',
  async (availability, swap, bytes) => {
    const policy = policyOf([HARD], {
      accounting: { availability, swap, stall: { share: 0.1, durationMs: 1000 } },
    });
    const series = new OverviewSeries();
    const after = (minutes: bigint): ReturnType<OverviewSeries['next']> => {
      const cache = 100n * minutes;
      const usage = { memoryWorkingSetBytes: 50n + cache, activeFileBytes: cache, swapBytes: 7n * minutes };
      const { observation, wallMs } = overviewInputs([used('reader', { usage })], '4Gi');
      return series.next(
        { policy, wallMs, observation: { ...observation, atMs: Number(minutes) * 60_000 } },
        NO_FILES,
      );
    };
    await after(0n);
    expect((await after(1n)).pods).toMatchObject([
      { workingSetBytes: 50 + bytes, changeBytesPerMinute: bytes },
    ]);
  },
);

describe('after a steady leak', () => {
  /** The time until the threshold of 500Mi in each overview that follows the leak, given the MiB that are then left. */
  async function timesLeft(
    ...afterwards: readonly number[]
  ): Promise<readonly (number | null | undefined)[]> {
    const series = new OverviewSeries();
    const leak = Array.from({ length: 30 }, (_, second) => 3520 - 100 * second);
    const times = [];
    for (const [second, mib] of [...leak, ...afterwards].entries()) {
      const { observation, wallMs } = overviewInputs([memoryPod('healthy', 100)], `${mib}Mi`);
      const inputs = {
        policy: policyOf([HARD]),
        wallMs,
        observation: { ...observation, atMs: second * 1000 },
      };
      times.push((await series.next(inputs, NO_FILES)).signals[0]?.thresholds[0]?.crossedInMs);
    }
    return times.slice(leak.length);
  }

  it('keeps the forecast through a late sample', async () => {
    expect(await timesLeft(620, 620)).toEqual([expect.any(Number), expect.any(Number)]);
  });

  it.each([
    ['memory is back', [5300]],
    ['the threshold was met, and an eviction has freed the memory', [420, 3000]],
  ])('shows no forecast once %s', async (_, afterwards) => {
    expect((await timesLeft(...afterwards)).at(-1)).toBeNull();
  });
});
