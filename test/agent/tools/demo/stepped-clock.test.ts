import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { SteppedClock } from '#agent/tools/demo/stepped-clock.ts';

it('advance wakes a loop only once it is due, and returns after its asynchronous work', async () => {
  const clock = new SteppedClock(0);
  const stop = new AbortController();
  const workedAtMs: number[] = [];
  const loop = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      await clock.sleep(100, stop.signal);
      await setImmediate();
      workedAtMs.push(clock.nowMs());
    }
  };
  const ended = loop();

  for (let step = 0; step < 4; step += 1) await clock.advance(50);

  expect(workedAtMs).toEqual([100, 200]);
  stop.abort();
  await ended;
});

it('an abort ends a sleep, and advance does not wait for that sleeper', async () => {
  const clock = new SteppedClock(5000);
  const stop = new AbortController();
  const asleep = clock.sleep(100, stop.signal);

  stop.abort();
  await asleep;
  await clock.advance(100);

  expect(clock.wallMs()).toBe(5100);
});
