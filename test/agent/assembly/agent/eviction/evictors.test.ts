import { expect, it } from 'vitest';
import { evictorNamed } from '#agent/assembly/agent/eviction/evictors.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeRuntime } from '#test/fakes/peers/fake-runtime.ts';

const UID = '6a4f2e3b-1c9d-4a5e-8f7b-2d3e4f5a6b7c';

it.each([
  ['leaves the stopped sandbox to a kubelet', 'process 900 is a kubelet', ['s1']],
  ['removes the sandbox where no kubelet would', undefined, []],
])('the cri evictor %s', async (_, kubelet, sandboxes) => {
  const runtime = new FakeRuntime();
  runtime.sandbox('s1', UID);
  runtime.container('app', 's1');
  const { client, control, clock } = runtime;
  const evictor = evictorNamed('cri', {
    env: { clock },
    inputs: {
      resolvedMode: { kubelet },
      peers: { runtimeSocket: 'cri.sock', runtime: () => Promise.resolve(client) },
    },
    access: { control },
  });
  const pod = podOf({ name: 'cart', metadata: { namespace: 'shop', uid: UID } });
  const place = { cgroup: `kubepods/burstable/pod${UID}`, inode: 7n };
  const going = evictor.evict({ pod, place, gracePeriodSeconds: 0 }, new AbortController().signal);
  await expect.poll(() => runtime.log).not.toEqual([]);
  await clock.advance(5000);
  expect(await going).toEqual({ kind: 'gone' });
  expect(runtime.sandboxIds).toEqual(sandboxes);
});
