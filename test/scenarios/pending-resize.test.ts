import { describe, expect, it } from 'vitest';
import { asAllocated } from '#agent/decide/pods/allocated.ts';
import { podEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, type PodParts, podOf, sidecar } from '../fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '../fakes/node/built-node.ts';

const memory = (amount: string): PlainRecord => ({ memory: amount });
const withCpu = (amount: string): PlainRecord => ({ memory: amount, cpu: 1 });
const pending = (reason: string): PlainRecord => ({ conditions: [{ type: 'PodResizePending', reason }] });

/** A pod whose one container wants these requests and limits, and has those. */
function resize(
  wanted: readonly PlainRecord[],
  [requests = {}, limits = {}]: readonly PlainRecord[],
  status: PlainRecord = {},
): PodParts {
  return {
    spec: { containers: [container('app', ...wanted)] },
    status: {
      ...status,
      containerStatuses: [{ name: 'app', allocatedResources: requests, resources: { requests, limits } }],
    },
  };
}

describe('the resources of a pod that is being resized', () => {
  const cases: readonly (readonly [string, PodParts, request: bigint, limit: bigint | null])[] = [
    [
      'are the allocated request and the limit in force',
      resize([memory('5'), memory('9')], [memory('1'), memory('2')]),
      1n,
      2n,
    ],
    [
      'keep request and limit equal where no limit is reported',
      resize([withCpu('9'), withCpu('9')], [withCpu('1')]),
      1n,
      1n,
    ],
    ['have no limit below the request', resize([memory('1'), memory('2')], [memory('3')]), 3n, 3n],
    ['lack what is only being added', resize([withCpu('5'), memory('9')], [{ cpu: 1 }]), 0n, null],
    [
      'keep the old limit while that alone is deferred',
      resize([memory('1'), memory('9')], [memory('1'), memory('2')], pending('Deferred')),
      1n,
      2n,
    ],
    [
      "are the spec's once it is granted",
      resize([memory('5'), memory('9')], [memory('5'), memory('2')]),
      5n,
      9n,
    ],
    [
      'are taken per container, sidecars included',
      {
        spec: {
          initContainers: [sidecar('proxy', memory('50'))],
          containers: [container('app', memory('7'))],
        },
        status: {
          ...pending('Infeasible'),
          initContainerStatuses: [{ name: 'proxy', allocatedResources: memory('10') }],
        },
      },
      17n,
      null,
    ],
    [
      "are those of the pod's own status at pod level, with the overhead once",
      {
        spec: {
          overhead: memory('1'),
          resources: { requests: memory('50'), limits: memory('90') },
          containers: [container('app')],
        },
        status: { allocatedResources: memory('11'), resources: { limits: memory('21') } },
      },
      11n,
      21n,
    ],
  ];

  it.each(cases)('%s', (_, parts, memoryRequestBytes, memoryLimitBytes) => {
    const pod = asAllocated(podOf(parts));
    expect(podEntry(pod, undefined)).toMatchObject({ memoryRequestBytes, memoryLimitBytes });
    expect(asAllocated(pod)).toBe(pod);
  });
});

describe('a node with pending resizes', () => {
  const recipe = {
    pods: [
      runningPod(
        'shrinking',
        '',
        resize([memory('1Gi'), memory('2Gi')], [memory('2Gi'), memory('3Gi')], pending('Deferred')),
      ),
      runningPod('small', '100Mi'),
      runningPod(
        'greedy',
        '',
        resize([withCpu('100Gi'), withCpu('100Gi')], [withCpu('1Gi'), withCpu('1Gi')], pending('Infeasible')),
      ),
    ],
    usage: { 'shrinking/app': '1500Mi', 'small/app': '200Mi', 'greedy/app': '900Mi' },
    kubelet: { memoryReservationPolicy: 'TieredReservation', evictionHard: { 'memory.available': '14Gi' } },
  };

  it('protects the allocated requests, not those that the resizes ask for', async () => {
    const node = await BuiltNode.of(recipe);
    expect(await node.tick()).toContainEqual(
      expect.objectContaining({ cgroup: 'kubepods', file: 'memory.min', to: `${3 * GI + 100 * MI}` }),
    );
    await node.run('apply');
    expect(node.cgroupValue('memory.min')).toBe(3 * GI + 100 * MI);
    expect(node.cgroupValue('podgreedy/memory.min')).toBe(GI);
  });

  it('evicts the pod that exceeds its allocation, also in a trace that contains the desired resources', async () => {
    const node = await BuiltNode.of({ ...recipe, hasKubelet: true });
    expect((await node.ask('rank')).order[0]?.name).toBe('small');
    expect(await node.eviction()).toMatchObject({ name: 'small' });
    expect(await node.replayed()).toMatchObject({ evict: { name: 'small' } });
    const trace = node.json('desired.jsonl', {
      atMs: 0,
      signals: { 'memory.available': { available: 0, capacity: 16 * GI } },
      pods: recipe.pods,
      usage: { shrinking: { memoryWorkingSetBytes: 1500 * MI }, small: { memoryWorkingSetBytes: 200 * MI } },
    });
    expect(JSON.parse((await node.replay(trace)).stdout)).toMatchObject({ evict: { name: 'small' } });
  });

  it('reports what is allocated, from a capture too', async () => {
    const node = await BuiltNode.of(recipe);
    const pods = [
      { memoryRequestBytes: 2 * GI, memoryLimitBytes: 3 * GI },
      { memoryRequestBytes: 100 * MI },
      { memoryRequestBytes: GI, memoryLimitBytes: GI, qosClass: 'Guaranteed' },
    ];
    expect(await node.ask('qos')).toMatchObject({ pods });
    expect(await node.askCapture('qos')).toMatchObject({ pods });
  });
});
