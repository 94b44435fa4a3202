import { beforeEach, describe, expect, it } from 'vitest';
import { stopThroughRuntime } from '#agent/act/eviction/runtime-victim.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeRuntime } from '#test/fakes/peers/fake-runtime.ts';

let runtime: FakeRuntime;

beforeEach(() => {
  runtime = new FakeRuntime();
  runtime.sandbox('s1', 'u1');
  runtime.container('app', 's1', 1500);
});

/** Whether the containers exited, and when the call returned on the fake clock. */
async function stop(uid = 'u1'): Promise<readonly [boolean, number]> {
  const pod = podOf({ name: 'cart', metadata: { namespace: 'shop', uid } });
  const target = { pod, place: undefined, gracePeriodSeconds: 4 };
  const stopping = stopThroughRuntime(runtime, target, new AbortController().signal).then(
    (haveExited) => [haveExited, runtime.clock.nowMs()] as const,
  );
  await runtime.clock.advance(60_000);
  return await stopping;
}

describe('stopping containers through the runtime', () => {
  it('waits for them and leaves the sandbox alone', async () => {
    expect(await stop()).toEqual([true, 1500]);
    expect(runtime.log).toEqual(['0 sandboxes', '0 containers', '0 stop app 4']);
  });

  it('does not touch a pod of the same name with another UID', async () => {
    expect(await stop('u2')).toEqual([false, 0]);
    expect(runtime.log).toEqual(['0 sandboxes', '0 containers']);
  });

  it.each([
    ['sandboxes', 'fails', 0],
    ['stop app', 'fails', 0],
    ['sandboxes', 'hangs', 2000],
    ['stop app', 'hangs', 4000],
  ] as const)('gives up within the grace period if "%s" %s', async (call, fault, atMs) => {
    runtime[fault].add(call);
    expect(await stop()).toEqual([false, atMs]);
  });
});
