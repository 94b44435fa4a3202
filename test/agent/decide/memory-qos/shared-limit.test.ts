import { describe, expect, it } from 'vitest';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import { desiredValues } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { treeOf } from '#test/fakes/memory-qos/planned-nodes.ts';
import { planInputs, policyWith } from '#test/fakes/memory-qos/planning.ts';

const MIB = 2 ** 20;
const SAFE = policyWith({ protection: 'safe', headroom: 0.1 });
const SIZE = { cpu: '1', memory: '200Mi' };
const RUNNING = { name: 'app', containerID: 'containerd://a1', state: { running: {} } };
const IN_MEMORY = { volumes: [{ name: 'ram', emptyDir: { medium: 'Memory' } }] };
const AFTER_INIT = {
  spec: { initContainers: [container('copy', SIZE, SIZE)] },
  status: { initContainerStatuses: [{ name: 'copy', state: { terminated: { exitCode: 0 } } }] },
};

/**
 * The memory.min in Mi of a Guaranteed pod of 200Mi and of its container, which `plan` and the agent have to agree on. The container
 * holds 30Mi, and the pod holds `shmem` and `cache` outside it.
 */
function mins({ spec = {}, status = {}, policy = {}, shmem = 0.3, cache = 0 }) {
  const pod = podOf({
    metadata: { uid: 'u1' },
    spec: { containers: [container('app', SIZE, SIZE)], ...spec },
    status: { containerStatuses: [RUNNING], ...status },
  });
  const tree = treeOf([pod]);
  const inputs = planInputs([pod], { policy: policyWith({ ...SAFE, ...policy }), tree });
  const minsIn = (values) => values.filter((one) => one.pod !== null && one.file === 'memory.min');
  for (const { level, cgroup } of minsIn(desiredValues(inputs).desired)) {
    const [heldMib, cacheMib] = level === 'pod' ? [30 + shmem, cache] : [30, 0];
    tree.write(`${cgroup}/memory.current`, `${Math.round((heldMib + cacheMib) * MIB)}\n`);
    tree.write(`${cgroup}/memory.stat`, `inactive_file 0\nactive_file ${cacheMib * MIB}\n`);
  }
  const [planned, ofAgent] = [
    desiredValues(inputs).desired,
    desiredLimits(inputs, tree)([pod], 0).values,
  ].map((values) => minsIn(values).map(({ desired }) => Number(desired) / MIB));
  expect(ofAgent).toEqual(planned);
  return planned;
}

describe("a container's memory.min under protection: safe", () => {
  it.each([
    ['a volume in memory', { spec: IN_MEMORY }],
    ['an ephemeral container', { spec: { ephemeralContainers: [{ name: 'debugger' }] } }],
    ['a restarted container', { status: { containerStatuses: [{ ...RUNNING, restartCount: 1 }] } }],
    ['a pod-level limit', { spec: { resources: { requests: SIZE, limits: SIZE } } }],
    ['files that its init container has left in /dev/shm', { ...AFTER_INIT, shmem: 11 }],
  ])('is 0, leaving protection to the pod, if the pod has %s', (_, parts) => {
    expect(mins(parts)).toEqual([180, 0]);
    expect(mins({ ...parts, policy: { memoryReservationPolicy: 'Hard' } })).toEqual([180, 0]);
    expect(mins({ ...parts, policy: { protection: 'kubelet' } })).toEqual([200, 200]);
  });

  it.each([
    ['only its sandbox', {}],
    ['a volume on disk', { spec: { volumes: [{ name: 'disk', emptyDir: {} }] } }],
    ['page cache that its init container has left', { ...AFTER_INIT, cache: 100 }],
    ['leftovers that take less than half of the headroom', { ...AFTER_INIT, shmem: 9 }],
    ['a container whose cgroup is not known yet', { status: { containerStatuses: [] } }],
  ])('stays at 90%% of the limit if the pod has %s', (_, parts) => {
    expect(mins(parts)).toEqual([180, 180]);
  });

  it('is removed from a pod whose debug container the runtime lists, although the requests are then not known', () => {
    const listed = podOf({
      metadata: { uid: 'u1' },
      spec: { containers: [container('app', SIZE, SIZE), container('debugger')] },
      status: { qosClass: 'Guaranteed', containerStatuses: [RUNNING] },
    });
    const pod = { ...listed, hasUnknownRequests: true } as const;
    const written = (policy: object) =>
      desiredLimits(planInputs([], { policy: policyWith({ ...SAFE, ...policy }) }), treeOf([listed]))(
        [pod],
        0,
      )
        .values.filter((one) => one.pod !== null && one.cgroup !== null && one.file === 'memory.min')
        .map((one) => [one.container, one.desired]);
    expect([written({}), written({ protection: 'kubelet' })]).toEqual([[['app', 0n]], []]);
  });

  it('is 0 in a Burstable pod under Hard only if the pod has a limit to reach', () => {
    const burstable = (limits: object) =>
      mins({
        spec: { ...IN_MEMORY, containers: [container('app', { memory: '50Mi' }, { ...limits })] },
        policy: { memoryReservationPolicy: 'Hard' },
      });
    expect([burstable({ memory: '200Mi' }), burstable({})]).toEqual([
      [50, 0],
      [50, 50],
    ]);
  });
});
