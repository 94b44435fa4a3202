import { expect, it } from 'vitest';
import { CgroupFreezer } from '#agent/act/eviction/freezer.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeKernel } from '#test/fakes/kernel/fake-kernel.ts';

const POD = 'kubepods/burstable/podweb';

it.each([
  ["in crun's sub-cgroup", `${POD}/c1/container`],
  ["in the pod's own cgroup, as under gVisor", POD],
])("the freezer kills a pod's processes that are %s", async (_, cgroup) => {
  const kernel = new FakeKernel({});
  const inode = kernel.cgroup(POD, ...(cgroup === POD ? [{ pid: 20 }] : []));
  kernel.cgroup(`${POD}/c1`);
  if (cgroup !== POD) kernel.cgroup(cgroup, { pid: 20 });
  const pod = podOf({
    name: 'web',
    metadata: { uid: 'web' },
    spec: { containers: [{ name: 'app' }] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c1' }] },
  });
  const target = { pod, place: { cgroup: POD, inode } };
  const freezer = new CgroupFreezer({
    control: () => kernel.control,
    records: { add: () => Promise.resolve(undefined), remove: () => Promise.resolve() },
    processes: kernel.processes,
    clock: kernel,
    onThawFailure: expect.unreachable,
  });
  expect(freezer.isRunning(target)).toBe(true);
  expect(await freezer.kill(target)).toBeUndefined();
  await kernel.sleep(1000, new AbortController().signal);
  expect(freezer.isRunning(target)).toBe(false);
});
