import { describe, expect, it } from 'vitest';
import type { PodUsage } from '#agent/model/pod.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, sidecar } from '../fakes/cluster/pods.ts';
import { hard, Story } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { GI, MI, type RankedParts, type UsedPod, used } from '../fakes/eviction/ranking.ts';

const BOTH = ['nodeqos', 'kubelet'] as const;
const NO_THRESHOLDS = policyOf([]);

/** A container with a limit of local storage. */
const limited = (name: string, limit: string): unknown => container(name, {}, { 'ephemeral-storage': limit });

function pod(name: string, spec: unknown, usage: PodUsage, more: RankedParts = {}): UsedPod {
  return used(name, { ...more, spec: spec as PlainRecord, usage });
}
const withVolume = (name: string, sizeLimit: string, usedBytes: bigint): UsedPod =>
  pod(
    name,
    { containers: [container('main')], volumes: [{ name: 'v', emptyDir: { sizeLimit } }] },
    { volumeBytes: new Map([['v', usedBytes]]) },
  );

const emptyDirPod = withVolume('c-volume', '100Mi', 101n * MI);
const podLimitPod = pod(
  'a-total',
  { containers: [limited('c1', '1Gi'), container('c2')] },
  {
    ephemeralStorageBytes: GI + 1n,
  },
);
const containerPod = pod(
  'b-container',
  { containers: [limited('c1', '1Gi')] },
  {
    containerStorage: new Map([['c1', { rootfsBytes: GI, logsBytes: 1n }]]),
  },
);
const ALL = [emptyDirPod, podLimitPod, containerPod];

describe('local storage limits, with no threshold met', () => {
  it('kubelet: all pods over their limits are evicted in one tick, in list order, and again at every tick', () => {
    const story = new Story(policyOf([], { compat: 'kubelet' }));
    for (const atSeconds of [0, 1]) {
      expect(story.look(atSeconds, {}, { pods: ALL })).toEqual({
        conditions: [],
        met: [],
        evict: [
          'c-volume emptydirfs.limit 1',
          'a-total ephemeralpodfs.limit 1',
          'b-container ephemeralcontainerfs.limit 1',
        ],
      });
    }
  });
  it('nodeqos: evicts one pod per tick in order of name, and none twice', () => {
    const story = new Story(NO_THRESHOLDS);
    expect(story.look(0, {}, { pods: ALL }).evict).toEqual(['a-total ephemeralpodfs.limit 1']);
    expect(story.look(1, {}, { pods: ALL }).evict).toEqual(['b-container ephemeralcontainerfs.limit 1']);
    expect(story.look(2, {}, { pods: ALL }).evict).toEqual(['c-volume emptydirfs.limit 1']);
    expect(story.look(3, {}, { pods: ALL }).evict).toEqual([]);
  });
  it('nodeqos: pods are evicted in order of namespace, name and UID', () => {
    const parts = { containers: [limited('c', '1')] };
    const usage = { ephemeralStorageBytes: 2n };
    const pods = [
      pod('b', parts, usage, { namespace: 'n1', uid: 'u1' }),
      pod('a', parts, usage, { namespace: 'n2', uid: 'u2' }),
      pod('a', parts, usage, { namespace: 'n1', uid: 'u4' }),
      pod('a', parts, usage, { namespace: 'n1', uid: 'u3' }),
    ];
    const story = new Story(NO_THRESHOLDS);
    const uids = [0, 1, 2, 3].map((atSeconds) => {
      story.look(atSeconds, {}, { pods });
      return story.orders.map((order) => order.pod.uid).join();
    });
    expect(uids).toEqual(['u3', 'u4', 'u1', 'u2']);
  });
  it("the eviction has the exceeded limit, the kubelet's message, the usage and a grace period of 1 s", () => {
    const story = new Story(NO_THRESHOLDS);
    story.look(0, {}, { pods: [podLimitPod] });
    const message = 'Pod ephemeral local storage usage exceeds the total limit of containers 1Gi. ';
    expect(story.orders).toEqual([
      {
        pod: podLimitPod.pod,
        trigger: { kind: 'storage-limit', limit: 'ephemeralpodfs.limit', message },
        gracePeriodSeconds: 1,
        usage: { ephemeralStorageBytes: GI + 1n },
        candidates: [],
        message,
      },
    ]);
  });
  it.each(BOTH)(
    '%s: a pod over its limit is evicted first, and a threshold that is also met waits',
    (compat) => {
      const story = new Story(policyOf([hard('memory.available', '1Gi')], { compat }));
      const hog = used('hog', { usage: { memoryWorkingSetBytes: GI } });
      const pods = [hog, podLimitPod];
      expect(story.look(0, { 'memory.available': '1Mi' }, { pods })).toEqual({
        conditions: ['MemoryPressure'],
        met: ['memory.available hard 1Gi'],
        evict: ['a-total ephemeralpodfs.limit 1'],
      });
      expect(story.withheld).toEqual({});
    },
  );
  it('nodeqos: skips critical, protected, terminating and finished pods, and those already being evicted', () => {
    const spec = { containers: [limited('c', '1')] };
    const usage = { ephemeralStorageBytes: 2n };
    const over = (name: string, more: RankedParts): UsedPod => pod(name, spec, usage, more);
    const pods = [
      pod('a-critical', { ...spec, priority: 2_000_000_000 }, usage),
      over('b-vital', { namespace: 'a', labels: { vital: 'yes' } }),
      over('c-leaving', { terminating: true }),
      over('d-finished', { status: { phase: 'Failed' } }),
      over('e-goes', {}),
    ];
    const guarded = { namespaces: [], labels: new Map([['vital', 'yes']]) };
    const story = new Story(policyOf([], { protected: guarded, unmeasured: 'skip' }));
    expect(story.look(0, {}, { pods }).evict).toEqual(['e-goes ephemeralpodfs.limit 1']);
    expect(story.look(1, {}, { pods }).evict).toEqual([]);
    const kubelet = new Story(policyOf([], { protected: guarded, compat: 'kubelet' }));
    expect(kubelet.look(0, {}, { pods }).evict).toEqual([
      'b-vital ephemeralpodfs.limit 1',
      'c-leaving ephemeralpodfs.limit 1',
      'e-goes ephemeralpodfs.limit 1',
    ]);
  });
  it('no pod is evicted without statistics, or from an outdated pod list', () => {
    const story = new Story(NO_THRESHOLDS);
    expect(story.look(0, {}, { pods: ALL, hasUsage: false }).evict).toEqual([]);
    expect(story.look(1, {}, { pods: [used('a', { spec: { containers: [] } })] }).evict).toEqual([]);
    expect(story.look(2, {}, { pods: ALL, podsAgeMs: 60_001 }).evict).toEqual([]);
    expect(story.look(3, {}, { pods: ALL, podsAgeMs: 60_000 }).evict).toEqual([
      'a-total ephemeralpodfs.limit 1',
    ]);
  });
});

const message = (one: UsedPod, layout: 'single' | 'dedicated-imagefs' | 'split' = 'single'): string => {
  const story = new Story(NO_THRESHOLDS);
  story.look(0, {}, { pods: [one], layout });
  return story.orders.map((order) => order.message).join();
};

describe('the limit of an emptyDir', () => {
  it.each([
    ['is not exceeded by usage equal to it', withVolume('a', '100Mi', 100n * MI), ''],
    [
      'is exceeded by one byte more',
      withVolume('a', '100Mi', 100n * MI + 1n),
      'Usage of EmptyDir volume "v" exceeds the limit "100Mi". ',
    ],
    ['of 0 means no limit', withVolume('a', '0', 5n * GI), ''],
    [
      'of 1.5 bytes is exceeded by 2 bytes',
      withVolume('a', '1500m', 2n),
      'Usage of EmptyDir volume "v" exceeds the limit "1500m". ',
    ],
    ['of 1.5 bytes is not exceeded by 1 byte', withVolume('a', '1500m', 1n), ''],
  ])('%s', (_, one, expected) => {
    expect(message(one)).toBe(expected);
  });
  it('also applies to a memory-backed emptyDir, but to no other kind of volume', () => {
    const usage = { volumeBytes: new Map([['v', 2n]]) };
    const volumes = (volume: PlainRecord): UsedPod =>
      pod('a', { containers: [container('main')], volumes: [{ name: 'v', ...volume }] }, usage);
    expect(message(volumes({ emptyDir: { medium: 'Memory', sizeLimit: '1' } }))).toBe(
      'Usage of EmptyDir volume "v" exceeds the limit "1". ',
    );
    expect(message(volumes({ emptyDir: {} }))).toBe('');
    expect(message(volumes({ configMap: { name: 'c' } }))).toBe('');
  });
});

describe('the limit of the pod', () => {
  const TOTAL = (limit: string): string =>
    `Pod ephemeral local storage usage exceeds the total limit of containers ${limit}. `;
  const withContainers = (containers: readonly unknown[], usage: PodUsage, more = {}): UsedPod =>
    pod('a', { ...more, containers }, usage);

  it('one container with a limit bounds the whole pod, to the byte', () => {
    const containers = [limited('c1', '1Gi'), container('c2')];
    expect(message(withContainers(containers, { ephemeralStorageBytes: GI }))).toBe('');
    expect(message(withContainers(containers, { ephemeralStorageBytes: GI + 1n }))).toBe(TOTAL('1Gi'));
  });
  it('adds up containers and sidecars, and the overhead', () => {
    const spec = {
      initContainers: [sidecar('s', {}, { 'ephemeral-storage': '1Gi' }), limited('i', '512Mi')],
      overhead: { 'ephemeral-storage': '1Mi' },
    };
    const containers = [limited('c1', '1Gi')];
    expect(message(withContainers(containers, { ephemeralStorageBytes: 2n * GI + MI }, spec))).toBe('');
    expect(message(withContainers(containers, { ephemeralStorageBytes: 2n * GI + MI + 1n }, spec))).toBe(
      TOTAL('2049Mi'),
    );
  });
  it('applies even if it is declared as 0, and then excludes the overhead', () => {
    const spec = { overhead: { 'ephemeral-storage': '1Mi' } };
    expect(message(withContainers([limited('c', '0')], { ephemeralStorageBytes: 1n }, spec))).toBe(
      TOTAL('0'),
    );
  });
  it("is not set by an ephemeral container's limit, nor by a limit on another resource", () => {
    const usage = { ephemeralStorageBytes: 5n * GI };
    const ephemeral = { ephemeralContainers: [limited('e', '1')] };
    expect(message(withContainers([container('c', {}, { memory: '1' })], usage, ephemeral))).toBe('');
  });
  it('is compared with the sum of the parts if the total usage is unknown, except in kubelet mode', () => {
    const parts = { rootfsBytes: GI, logsBytes: 1n, localVolumesBytes: 0n };
    const one = withContainers([limited('c', '1Gi')], parts);
    expect(message(one)).toBe(TOTAL('1Gi'));
    expect(message(withContainers([limited('c', '1Gi')], { ...parts, ephemeralStorageBytes: 1n }))).toBe('');
    expect(new Story(policyOf([], { compat: 'kubelet' })).look(0, {}, { pods: [one] }).evict).toEqual([]);
  });
});

describe('the limit of a container', () => {
  const of = (storage: { rootfsBytes?: bigint; logsBytes?: bigint }): UsedPod =>
    pod(
      'a',
      { containers: [limited('big', '5Gi'), limited('c', '1Gi')] },
      {
        containerStorage: new Map([['c', storage]]),
      },
    );
  const BROKEN = 'Container c exceeded its local ephemeral storage limit "1Gi". ';

  it.each([
    [
      'is not exceeded if logs and writable layer add up to exactly the limit',
      of({ rootfsBytes: GI - 1n, logsBytes: 1n }),
      'single',
      '',
    ],
    [
      'is exceeded if logs and writable layer add up to one byte more',
      of({ rootfsBytes: GI, logsBytes: 1n }),
      'single',
      BROKEN,
    ],
    [
      'is exceeded by the writable layer alone if the size of the logs is unknown',
      of({ rootfsBytes: GI + 1n }),
      'single',
      BROKEN,
    ],
    [
      'does not count the writable layer with a dedicated image filesystem',
      of({ rootfsBytes: 2n * GI }),
      'dedicated-imagefs',
      '',
    ],
    [
      'does not count the writable layer with a split image filesystem',
      of({ rootfsBytes: 2n * GI }),
      'split',
      '',
    ],
    ['counts logs with a split image filesystem', of({ logsBytes: GI + 1n }), 'split', BROKEN],
  ] as const)('%s', (_, one, layout, expected) => {
    expect(message(one, layout)).toBe(expected);
  });
  it('is ignored for sidecars and init containers, and if it is 0', () => {
    const spec = {
      initContainers: [sidecar('s', {}, { 'ephemeral-storage': '1' }), limited('i', '1')],
      containers: [limited('c', '0')],
    };
    const storage = new Map(['s', 'i', 'c'].map((name) => [name, { logsBytes: 5n }]));
    expect(message(pod('a', spec, { containerStorage: storage }))).toBe('');
  });
});
