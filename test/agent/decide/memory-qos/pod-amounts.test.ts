import { describe, expect, it } from 'vitest';
import { podEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import type { PlainRecord, PlainValue } from '#config/text/plain-value.ts';
import { container, podOf, sidecar } from '#test/fakes/cluster/pods.ts';

/** A container with this memory request and limit. Its CPU matters only where a row states it. */
function memory(requests: PlainValue | undefined, limits?: PlainValue): PlainValue {
  return container(
    'c',
    requests === undefined ? {} : { memory: requests },
    limits === undefined ? {} : { memory: limits },
  );
}

function only(...containers: readonly PlainValue[]): PlainRecord {
  return { containers: [...containers] };
}

const NOTHING = container('c');
const EQUAL_512 = { memory: '512Mi' };
const GUARANTEED_256 = container('c', { cpu: '100m', memory: '256Mi' }, { cpu: '100m', memory: '256Mi' });
const POD_LEVEL = {
  requests: { cpu: 1, memory: '128Mi' },
  limits: { cpu: 1, memory: '256Mi' },
};

/** The class, memory request and memory limit of the pods in test/fixtures/vectors/memory-qos.ts, by row. */
const ROWS: readonly [string, PlainRecord, readonly [string, bigint, bigint | null]][] = [
  [
    'vectors 1 to 4 (request 256Mi, limit 512Mi)',
    only(memory('256Mi', '512Mi')),
    ['Burstable', 268435456n, 536870912n],
  ],
  ['vector 5 (a Guaranteed container)', only(GUARANTEED_256), ['Guaranteed', 268435456n, 268435456n]],
  ['vectors 6, 19, 64 and 65 (no resources)', only(NOTHING), ['BestEffort', 0n, null]],
  [
    'vector 7 (two containers with limits)',
    only(memory('128Mi', '512Mi'), memory('256Mi', '512Mi')),
    ['Burstable', 402653184n, 1073741824n],
  ],
  [
    'vector 8 (request 128Mi, limit 256Mi)',
    only(memory('128Mi', '256Mi')),
    ['Burstable', 134217728n, 268435456n],
  ],
  ['vectors 9 and 18 (a request without a limit)', only(memory('128Mi')), ['Burstable', 134217728n, null]],
  [
    'vector 10 (a request far below the limit)',
    only(container('c', { cpu: '50m', memory: '64Mi' }, { cpu: '100m', memory: '512Mi' })),
    ['Burstable', 67108864n, 536870912n],
  ],
  [
    'vector 11 (a request close to the limit)',
    only(container('c', { cpu: '50m', memory: '480Mi' }, { cpu: '100m', memory: '512Mi' })),
    ['Burstable', 503316480n, 536870912n],
  ],
  [
    'vector 12 (512Mi as request and limit, unequal cpu)',
    only(container('c', { cpu: '50m', ...EQUAL_512 }, { cpu: '100m', ...EQUAL_512 })),
    ['Burstable', 536870912n, 536870912n],
  ],
  [
    'vector 13 (128Mi as request and limit, unequal cpu)',
    only(container('c', { cpu: '100m', memory: '128Mi' }, { cpu: '200m', memory: '128Mi' })),
    ['Burstable', 134217728n, 134217728n],
  ],
  [
    'vector 14 (request 64Mi, limit 256Mi)',
    only(memory('64Mi', '256Mi')),
    ['Burstable', 67108864n, 268435456n],
  ],
  ['vector 15 (equal memory, no cpu)', only(memory('15Mi', '15Mi')), ['Burstable', 15728640n, 15728640n]],
  [
    'vector 16 (request 160Mi, limit 320Mi)',
    only(memory('160Mi', '320Mi')),
    ['Burstable', 167772160n, 335544320n],
  ],
  [
    'vector 17 (request 192Mi, limit 384Mi)',
    only(memory('192Mi', '384Mi')),
    ['Burstable', 201326592n, 402653184n],
  ],
  [
    'vector 20 (limits twice the requests)',
    only(container('c', { cpu: '100m', memory: '100Mi' }, { cpu: '200m', memory: '200Mi' })),
    ['Burstable', 104857600n, 209715200n],
  ],
  [
    'vector 21 (one of two containers without a limit)',
    only(memory('100Mi', '200Mi'), memory('100Mi')),
    ['Burstable', 209715200n, null],
  ],
  [
    'vector 22 (a Guaranteed container of 100Mi)',
    only(container('c', { cpu: '100m', memory: '100Mi' }, { cpu: '100m', memory: '100Mi' })),
    ['Guaranteed', 104857600n, 104857600n],
  ],
  [
    'vector 23 (request 400Mi, limit 512Mi)',
    only(memory('400Mi', '512Mi')),
    ['Burstable', 419430400n, 536870912n],
  ],
  [
    'vector 24 (pod-level resources with overhead)',
    { ...only(memory('128Mi', '256Mi')), resources: POD_LEVEL, overhead: { memory: '64Mi' } },
    ['Burstable', 201326592n, 335544320n],
  ],
  [
    'vector 25 (pod-level resources)',
    { ...only(memory('128Mi', '256Mi')), resources: POD_LEVEL },
    ['Burstable', 134217728n, 268435456n],
  ],
  [
    'vector 26 (a pod-level cpu limit only)',
    { ...only(memory('100Mi')), resources: { limits: { cpu: 2 } } },
    ['Burstable', 104857600n, null],
  ],
  [
    'vector 27 (a pod-level cpu limit, and two containers)',
    { ...only(memory('100Mi', '200Mi'), memory('100Mi')), resources: { limits: { cpu: 2 } } },
    ['Burstable', 209715200n, null],
  ],
  [
    'vector 28 (request 256Mi, limit 1Gi)',
    only(memory('256Mi', '1Gi')),
    ['Burstable', 268435456n, 1073741824n],
  ],
  [
    'vector 29 (a Guaranteed container of 512Mi)',
    only(container('c', { cpu: 1, ...EQUAL_512 }, { cpu: 1, ...EQUAL_512 })),
    ['Guaranteed', 536870912n, 536870912n],
  ],
  ['vector 30 (a request of 512Mi without a limit)', only(memory('512Mi')), ['Burstable', 536870912n, null]],
  [
    'vector 31 (a limit without a request)',
    only(memory(undefined, '512Mi')),
    ['Burstable', 536870912n, 536870912n],
  ],
  ['vector 32 (a request of 0 with a limit)', only(memory(0, '512Mi')), ['Burstable', 0n, 536870912n]],
  ['vector 33 (a cpu request only)', only(container('c', { cpu: '100m' })), ['Burstable', 0n, null]],
  [
    'vector 34 (all amounts 0)',
    only(container('c', { cpu: 0, memory: 0 }, { cpu: 0, memory: 0 })),
    ['BestEffort', 0n, null],
  ],
  [
    'vector 35 (a Guaranteed container beside one without resources)',
    only(GUARANTEED_256, NOTHING),
    ['Burstable', 268435456n, null],
  ],
  [
    'vector 36 (a larger init container)',
    {
      initContainers: [container('i', { cpu: 1, memory: '1Gi' }, { cpu: 1, memory: '1Gi' })],
      ...only(GUARANTEED_256),
    },
    ['Guaranteed', 1073741824n, 1073741824n],
  ],
  [
    'vector 37 (an init container without resources)',
    { initContainers: [container('i')], ...only(GUARANTEED_256) },
    ['Burstable', 268435456n, null],
  ],
  [
    'vector 38 (a sidecar before an init container)',
    {
      initContainers: [
        sidecar('s', { memory: '64Mi' }, { memory: '128Mi' }),
        container('i', EQUAL_512, EQUAL_512),
      ],
      ...only(memory('128Mi', '256Mi')),
    },
    ['Burstable', 603979776n, 671088640n],
  ],
  [
    'vector 39 (a sidecar after an init container)',
    {
      initContainers: [container('i', EQUAL_512), sidecar('s', { memory: '64Mi' })],
      ...only(memory('128Mi')),
    },
    ['Burstable', 536870912n, null],
  ],
  [
    'vector 40 (a Burstable pod with overhead)',
    { ...only(memory('256Mi', '512Mi')), overhead: { memory: '120Mi' } },
    ['Burstable', 394264576n, 662700032n],
  ],
  [
    'vector 41 (a Guaranteed pod with overhead)',
    { ...only(GUARANTEED_256), overhead: { memory: '120Mi' } },
    ['Guaranteed', 394264576n, 394264576n],
  ],
  // The overhead counts in the pod's own request; the plan gives a BestEffort pod nothing for it.
  [
    'vector 42 (a BestEffort pod with overhead)',
    { ...only(NOTHING), overhead: { memory: '120Mi' } },
    ['BestEffort', 125829120n, null],
  ],
  [
    'vector 43 (equal pod-level requests and limits)',
    {
      ...only(NOTHING, NOTHING),
      resources: { requests: { cpu: 1, memory: '1Gi' }, limits: { cpu: 1, memory: '1Gi' } },
    },
    ['Guaranteed', 1073741824n, 1073741824n],
  ],
  [
    'vector 44 (pod-level limits only)',
    { ...only(NOTHING), resources: { limits: { cpu: 1, memory: '1Gi' } } },
    ['Guaranteed', 1073741824n, 1073741824n],
  ],
  [
    'vector 45 (a pod-level request below its limit)',
    { ...only(NOTHING), resources: { requests: EQUAL_512, limits: { memory: '1Gi' } } },
    ['Burstable', 536870912n, 1073741824n],
  ],
  [
    'vector 46 (a pod-level request with container limits)',
    {
      ...only(container('c', { cpu: 1, memory: '128Mi' }, { cpu: 2, memory: '1Gi' })),
      resources: { requests: EQUAL_512 },
    },
    ['Burstable', 536870912n, 1073741824n],
  ],
  [
    'vector 47 (amounts that are not whole pages)',
    only(memory(100000001, 200000003)),
    ['Burstable', 100000001n, 200000003n],
  ],
  ['vector 48 (decimal units)', only(memory('100M', '200M')), ['Burstable', 100000000n, 200000000n]],
  ['vector 49 (a request of a fraction of a byte)', only(memory('100m', '1Mi')), ['Burstable', 1n, 1048576n]],
  [
    'vector 50 (a limit half a page above the request)',
    only(memory('100Mi', 104859648)),
    ['Burstable', 104857600n, 104859648n],
  ],
  [
    'vector 51 (a limit two pages above the request)',
    only(memory('100Mi', 104865792)),
    ['Burstable', 104857600n, 104865792n],
  ],
  ['vector 52 (a limit below one page)', only(memory(0, 4000)), ['Burstable', 0n, 4000n]],
  [
    'vector 53 (request 256Mi, limit 512Mi)',
    only(memory('256Mi', '512Mi')),
    ['Burstable', 268435456n, 536870912n],
  ],
  [
    'vector 54 (request 128Mi, limit 256Mi)',
    only(memory('128Mi', '256Mi')),
    ['Burstable', 134217728n, 268435456n],
  ],
  ['vector 55 (a request of 2Gi without a limit)', only(memory('2Gi')), ['Burstable', 2147483648n, null]],
  ['vector 56 (a request of 128Mi without a limit)', only(memory('128Mi')), ['Burstable', 134217728n, null]],
  ['vector 57 (request 0, limit 45Mi)', only(memory(0, '45Mi')), ['Burstable', 0n, 47185920n]],
  [
    'vectors 58, 60, 61 and 63 (request 500Mi, limit 1000Mi)',
    only(memory('500Mi', '1000Mi')),
    ['Burstable', 524288000n, 1048576000n],
  ],
  [
    'vectors 59 and 62 (request 850Mi, limit 1000Mi)',
    only(memory('850Mi', '1000Mi')),
    ['Burstable', 891289600n, 1048576000n],
  ],
  [
    'vector 66 (equal memory beside a container without resources)',
    only(memory('256Mi', '256Mi'), NOTHING),
    ['Burstable', 268435456n, null],
  ],
];

describe('Memory QoS vectors: class, request and limit of the pod', () => {
  it.each(ROWS)('match the expected values for %s', (_, spec, expected) => {
    const { qosClass, memoryRequestBytes, memoryLimitBytes } = podEntry(podOf({ spec }), undefined);
    expect([qosClass, memoryRequestBytes, memoryLimitBytes]).toEqual(expected);
  });
});
