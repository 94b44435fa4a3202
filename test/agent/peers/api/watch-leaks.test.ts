import { getEventListeners } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { apiPods } from '#agent/peers/api/pod-informer.ts';
import type { Clock } from '#agent/ports.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { PodOfAgent } from '#test/fakes/api-server/pod-of-agent.ts';
import { scaledClock } from '#test/fakes/clocks/scaled-clock.ts';
import { collectGarbage } from '#test/fakes/program/collect-garbage.ts';

it('a watch that has ended leaves nothing on the heap while the agent continues', async () => {
  const server = new ApiServer();
  await server.start();
  const pod = new PodOfAgent(server);
  const end = new AbortController();
  onTestFinished(async () => {
    end.abort();
    await server.stop();
    pod.remove();
  });
  const hurried = scaledClock(50);
  const signals: WeakRef<AbortSignal>[] = [];
  const clock: Clock = {
    ...hurried,
    sleep: (ms, signal) => {
      if (signal !== end.signal) signals.push(new WeakRef(signal));
      return hurried.sleep(ms, signal);
    },
  };
  const following = apiPods({ client: () => pod.client(), nodeName: 'node-1', clock }).watch(
    () => undefined,
    end.signal,
  );
  const endWatch = (): number => {
    server.watches[0]?.end();
    return signals.length;
  };
  await expect.poll(endWatch, { timeout: 40_000 }).toBeGreaterThan(10);
  const kept = (): number => {
    collectGarbage();
    return signals.slice(0, 8).filter((signal) => signal.deref() !== undefined).length;
  };
  await expect.poll(kept, { timeout: 10_000 }).toBe(0);
  end.abort();
  await following;
  expect(getEventListeners(end.signal, 'abort')).toEqual([]);
});
