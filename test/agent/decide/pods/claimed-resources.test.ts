import { describe, expect, it } from 'vitest';
import { withStatusLimits } from '#agent/decide/memory-qos/limits-in-force.ts';
import { qosPods } from '#agent/decide/memory-qos/qos-pods.ts';
import { asAllocated } from '#agent/decide/pods/allocated.ts';
import {
  memoryLimitBytes,
  memoryRequestBytes,
  podMemoryLimitBytes,
  podMemoryRequestBytes,
  rankingRequest,
} from '#agent/decide/pods/resources.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podDocument } from '#agent/report/trace/pod-document.ts';
import { reservedAtKubelet, reservedRequest } from '#agent/tools/whatif/rules/fit/load.ts';
import { SCHEDULER_RULES } from '#agent/tools/whatif/rules/releases.ts';
import { swapMax } from '#cgroup/memory-qos/optional-files.ts';
import { containerThrottling } from '#cgroup/memory-qos/throttling.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { quantityToInteger } from '#config/numbers/quantity.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { podOf, policyWith } from '#test/fakes/memory-qos/planning.ts';

const memory = (mib: number): PlainRecord => ({ memory: `${mib}Mi` });
const mib = (bytes: bigint | null): number | null => (bytes === null ? null : Number(bytes >> 20n));
const LIMITED = { requests: memory(100), limits: memory(200) };

function claiming(status: PlainRecord, second: PlainRecord = LIMITED, spec: PlainRecord = {}): Pod {
  const containers = [
    { name: 'a', resources: LIMITED },
    { name: 'b', resources: second },
  ];
  return podOf({ metadata: { name: 'p' }, spec: { nodeName: 'n', containers, ...spec }, status });
}

/** The request and limit of the pod, then of each container. */
function amounts(pod: Pod): readonly (number | null)[] {
  const own = pod.containers.flatMap((one) => [memoryRequestBytes(one), memoryLimitBytes(one)]);
  return [podMemoryRequestBytes(pod), podMemoryLimitBytes(pod), ...own].map(mib);
}

/** Both containers share 1000Mi, and each has 10Mi more. */
const OF_1_38 = {
  extraNodeAllocatableResources: [
    { requests: memory(1020), limits: memory(1020) },
    { containerName: 'a', requests: memory(10), limits: memory(1010) },
    { containerName: 'b', requests: memory(10), limits: memory(1010) },
  ],
};
const OF_1_37 = {
  nodeAllocatableResourceClaimStatuses: [
    { containers: ['a', 'b'], mapping: [{ name: 'memory', quantity: '900Mi' }] },
    { containers: ['a', 'b'], overhead: [{ name: 'memory', perPod: '100Mi', perContainer: '10Mi' }] },
  ],
};
const ONLY_A = {
  extraNodeAllocatableResources: [{ containerName: 'a', requests: memory(50), limits: memory(50) }],
};

describe('memory through DRA', () => {
  it.each([
    ['the status field of Kubernetes 1.38', claiming(OF_1_38), [1220, 1420, 110, 1210, 110, 1210]],
    ['the status field of Kubernetes 1.37', claiming(OF_1_37), [1220, 1420, 100, 1210, 100, 1210]],
    ['no entry for the pod', claiming(ONLY_A), [250, 450, 150, 250, 100, 200]],
    ['no limit', claiming(OF_1_38, {}), [1120, null, 110, 1210, 10, null]],
    ['overhead', claiming(ONLY_A, LIMITED, { overhead: memory(1) }), [251, 451, 150, 250, 100, 200]],
    [
      'pod-level resources',
      claiming(ONLY_A, LIMITED, { resources: { requests: memory(300), limits: memory(600) } }),
      [300, 600, 150, 250, 100, 200],
    ],
  ])(
    'counts in requests and limits with %s, also after a round trip through a trace or capture',
    (_, pod, expected) => {
      expect(amounts(pod)).toEqual(expected);
      const saved = podOf(podDocument(pod));
      expect(amounts(saved)).toEqual(expected);
      expect(saved.hasUnrankedClaims).toBe(pod.hasUnrankedClaims);
    },
  );

  it('is added to the request used for ranking, except in kubelet mode with the status field of 1.37', () => {
    const ranked = (status: PlainRecord): unknown =>
      (['nodeqos', 'kubelet'] as const).map((compat) =>
        mib(quantityToInteger(rankingRequest(claiming(status), 'memory', compat))),
      );
    expect([ranked(OF_1_38), ranked(OF_1_37)]).toEqual([
      [1220, 1220],
      [1220, 200],
    ]);
  });

  it.each([OF_1_37, OF_1_38])(
    'leads to no memory.high or swap for a container whose request equals its limit: case %#',
    (status) => {
      const bytes = 1n << 32n;
      const inputs = {
        layout: cgroupLayout('systemd', '/'),
        policy: policyWith({ swap: 'LimitedSwap' as const }),
        node: {
          allocatableBytes: bytes,
          capacityBytes: bytes,
          swapTotalBytes: bytes,
          pageSizeBytes: 4096,
          reserved: [],
        },
      };
      const { pods } = qosPods(
        [claiming(status, { requests: memory(512), limits: memory(512) })],
        inputs.layout,
        undefined,
      );
      const values = pods.flatMap((pod) =>
        pod.containers.map((one) => ({
          isThrottled: containerThrottling(pod, one, inputs).limit !== 'max',
          maySwap: swapMax(pod, one, inputs)?.limit !== 0n,
        })),
      );
      expect(values).toEqual([
        { isThrottled: true, maySwap: true },
        { isThrottled: false, maySwap: false },
      ]);
    },
  );

  const reporting = (allocatedMib: number): Pod =>
    claiming({
      ...ONLY_A,
      containerStatuses: [
        {
          name: 'a',
          containerID: 'containerd://a',
          allocatedResources: memory(allocatedMib),
          resources: { requests: memory(allocatedMib), limits: memory(250) },
        },
      ],
    });

  it('is counted once, and not as a resize, if the limit in the status already includes it', () => {
    const { pod, warnings } = withStatusLimits(reporting(100));
    expect([amounts(pod), warnings]).toEqual([[250, 450, 150, 250, 100, 200], []]);
    expect(amounts(asAllocated(reporting(80)))).toEqual([230, 450, 130, 250, 100, 200]);
  });

  it('is included in the request that the scheduler and the kubelet reserve', () => {
    const held = [
      reservedRequest(reporting(80), 'memory', SCHEDULER_RULES['1.38'].requests),
      reservedAtKubelet(reporting(80), 'memory'),
    ];
    expect(held.map((amount) => mib(quantityToInteger(amount)))).toEqual([250, 230]);
  });
});
