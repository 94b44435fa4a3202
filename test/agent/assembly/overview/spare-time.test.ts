import { expect, it } from 'vitest';
import { inSpareTime } from '#agent/assembly/overview/agent-view.ts';

/** Work of 100 steps of a millisecond each, on a clock that only it and its sleeps advance. */
function setUp(isBusyAt: (nowMs: number) => boolean = () => false) {
  const time = { nowMs: 0 };
  const stepsAtMs: number[] = [];
  const sleep = (ms: number): Promise<void> => {
    time.nowMs += ms;
    return Promise.resolve();
  };
  const clock = { nowMs: () => time.nowMs, wallMs: () => 0, sleep };
  const read = inSpareTime(
    async (pause) => {
      for (let step = 0; step < 100; step += 1) {
        stepsAtMs.push(time.nowMs);
        time.nowMs += 1;
        await pause();
      }
      return stepsAtMs.length / 100;
    },
    { clock, isBusy: () => isBusyAt(time.nowMs), signal: new AbortController().signal },
  );
  return { time, stepsAtMs, read };
}

it('computes the overview in slices, and not at all while the agent is busy', async () => {
  const { stepsAtMs, read } = setUp((nowMs) => nowMs >= 5 && nowMs < 200);
  await read();
  expect(stepsAtMs.slice(0, 5)).toEqual([0, 1, 4, 207, 208]);
});

it('finishes the overview even if the agent stays busy', async () => {
  const { time, read } = setUp((nowMs) => nowMs < 60_000);
  expect(await read()).toBe(1);
  expect(time.nowMs).toBeLessThan(60_000);
});

it('computes the overview once for all viewers, and again only after ten times the time that it took', async () => {
  const { time, stepsAtMs, read } = setUp();
  expect(stepsAtMs).toEqual([]);
  expect(await Promise.all([read(), read()])).toEqual([1, 1]);
  time.nowMs += 999;
  expect(await read()).toBe(1);
  time.nowMs += 1;
  expect(await Promise.all([read(), read()])).toEqual([2, 2]);
});
