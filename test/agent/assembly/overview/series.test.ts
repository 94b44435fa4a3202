import { expect, it } from 'vitest';
import { OverviewSeries } from '#agent/assembly/overview/series.ts';
import { HARD, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { used } from '#test/fakes/eviction/ranking.ts';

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
