import { expect, it } from 'vitest';
import { ThrottleReader } from '#agent/observe/memory-qos/throttle-reader.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const POD = 'kubepods/besteffort/podweb';
const INNER = `${POD}/c1/container`;

it("finds another writer's throttle in crun's sub-cgroup, and the pod's limit above it", () => {
  const tree = new LiteralTree({
    'kubepods/memory.events': 'high 3\n',
    [`${POD}/memory.max`]: '8192000\n',
    [`${POD}/c1/memory.max`]: 'max\n',
    [`${INNER}/memory.max`]: 'max\n',
    [`${INNER}/memory.high`]: '4096000\n',
    [`${INNER}/memory.current`]: '4096000\n',
    [`${INNER}/memory.events.local`]: 'high 3\n',
    [`${INNER}/memory.stat`]: 'anon 4096000\nfile 0\nshmem 0\nactive_file 0\ninactive_file 0\npgsteal 0\n',
  });
  const pod = podOf({
    name: 'web',
    metadata: { uid: 'web' },
    spec: { containers: [{ name: 'app' }] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c1' }] },
  });
  const reader = new ThrottleReader(tree, () => cgroupLayout('cgroupfs', '/'));
  expect(reader.throttled(() => reader.cgroupsOf([pod]), [])).toMatchObject([
    { owner: { container: 'app' }, cgroup: INNER, isThrottled: true, max: 8_192_000n },
  ]);
});
