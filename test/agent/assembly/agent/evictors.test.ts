// A kubelet is only ever found on the host itself, so an agent on a fake node cannot show this.
import { expect, it } from 'vitest';
import { evictorNamed } from '#agent/assembly/agent/evictors.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';
import { FakeRuntime } from '#test/fakes/peers/fake-runtime.ts';

const UID = '6a4f2e3b-1c9d-4a5e-8f7b-2d3e4f5a6b7c';
const KUBELET = {
  'proc/900/comm': 'kubelet\n',
  'proc/900/status': 'State:\tS (sleeping)\nUid:\t0\t0\t0\t0\n',
};

it.each([
  ['leaves the stopped sandbox to a kubelet', KUBELET, ['s1']],
  ['removes the sandbox where no kubelet would', {}, []],
])('the cri evictor %s', async (_, files, sandboxes) => {
  const runtime = new FakeRuntime();
  runtime.sandbox('s1', UID);
  runtime.container('app', 's1');
  const { client, control, clock } = runtime;
  const evictor = evictorNamed('cri', {
    env: { root: { kind: 'host', files: new LiteralTree(files) }, clock },
    inputs: { peers: { runtimeSocket: 'cri.sock', runtime: () => Promise.resolve(client) } },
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
