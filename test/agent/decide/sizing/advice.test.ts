import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { workloadContainer } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { adviceReport, mergeAcrossNodes } from '#agent/tools/advise/rules/advice.ts';
import { containerAdvice } from '#agent/tools/advise/rules/container-advice.ts';
import { resizeSnippet } from '#agent/tools/advise/rules/paste.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { HOSTILE_NAMES } from '#test/fakes/program/hostile-names.ts';

const DAY_MS = 86_400_000;
const mi = (count: number) => BigInt(count) << 20n;

function history(parts: Partial<ContainerHistory>): ContainerHistory {
  const heldBytes = parts.heldBytes ?? mi(400);
  return {
    ...{ namespace: 'shop', kind: 'Deployment', workload: 'api', container: 'app', pod: 'api-1' },
    ...{ firstSeenMs: 1, lastSeenMs: 2 * DAY_MS, watchedMs: 2 * DAY_MS, oomKills: 0, isGuaranteed: false },
    ...{ requestBytes: mi(512), heldBytes, neededBytes: heldBytes },
    ...{ mostBytes: heldBytes, peakBytes: heldBytes, hasStart: true, isOnlyReplica: true },
    ...parts,
  };
}

function told(parts: Partial<ContainerHistory>) {
  const advice = containerAdvice(history(parts), DAY_MS);
  const inMi = (bytes?: bigint) => (bytes === undefined ? '-' : bytes >> 20n);
  return (
    advice &&
    `${advice.severity} ${advice.code} ${inMi(advice.suggested?.requestBytes)}/${inMi(advice.suggested?.limitBytes)}`
  );
}

describe('the advice for a container', () => {
  const guaranteed = (count: number) => ({
    requestBytes: mi(count),
    limitBytes: mi(count),
    isGuaranteed: true,
  });
  const killed = { oomKills: 2, oomLimitBytes: mi(1024) };

  it.each([
    ['is sized well', {}, undefined],
    ['uses more than its request', { heldBytes: mi(600) }, 'medium request-too-low 704/-'],
    [
      'uses more than its request and has no estimate of its need',
      { heldBytes: mi(600), neededBytes: 0n },
      'medium request-too-low 704/-',
    ],
    ['has no request', { requestBytes: 0n, heldBytes: mi(5) }, 'medium request-too-low 16/-'],
    [
      'would need more than its limit with the margin',
      { heldBytes: mi(890), limitBytes: mi(1000) },
      'medium request-too-low 1000/-',
    ],
    ['is close to its limit', { heldBytes: mi(950), limitBytes: mi(1024) }, 'high limit-too-low 1152/1280'],
    [
      'is Guaranteed and close to its limit',
      { ...guaranteed(1024), heldBytes: mi(950) },
      'high limit-too-low 1280/1280',
    ],
    [
      'was killed at its limit between two readings',
      { ...killed, limitBytes: mi(1024) },
      'high oom-killed 1216/1536',
    ],
    ['was killed at a limit that has been raised since', { ...killed, limitBytes: mi(1536) }, undefined],
    [
      'was killed at a limit that has since been raised, and uses more than its request',
      { ...killed, limitBytes: mi(1536), heldBytes: mi(1200) },
      'medium request-too-low 1408/-',
    ],
    ['leaks', { heldBytes: mi(2000), isGrowing: true }, 'medium request-too-low -/-'],
    ['is the agent', { requestBytes: mi(4096), container: 'nodeqos' }, undefined],
    [
      'was killed in a node-wide OOM while over its request',
      { oomKills: 1, heldBytes: mi(600), limitBytes: mi(2048) },
      'high request-too-low 704/-',
    ],
    ['uses page cache beyond its request', { neededBytes: mi(800) }, 'low cache-not-covered 928/-'],
    [
      'lost page cache beyond its request to a neighbour',
      { neededBytes: mi(800), thrashedAtBytes: mi(500) },
      'medium cache-not-covered 928/-',
    ],
    [
      'thrashes at its limit',
      { neededBytes: mi(800), thrashedAtBytes: mi(600), limitBytes: mi(600) },
      'high thrashing 928/1088',
    ],
    [
      'has a tiny request that leaves out its own program',
      { requestBytes: mi(4), heldBytes: mi(2), neededBytes: mi(6) },
      'low cache-not-covered 16/-',
    ],
    ['requests far too much', { requestBytes: mi(4096), limitBytes: mi(8192) }, 'low request-too-high 464/-'],
    ['is Guaranteed and requests far too much', guaranteed(4096), 'low request-too-high 704/704'],
    ['requests too much, but has only one reading', { requestBytes: mi(4096), watchedMs: 0 }, undefined],
    [
      'requests too much, but was watched for only an hour',
      { requestBytes: mi(4096), watchedMs: 3_600_000 },
      undefined,
    ],
    [
      'is a job that ran for minutes on two days',
      { requestBytes: mi(4096), kind: 'CronJob', watchedMs: 200_000, hasRunAgain: true as const },
      'low request-too-high 464/-',
    ],
    [
      'is a job that ran only once, across a clock change',
      { requestBytes: mi(4096), kind: 'CronJob', watchedMs: 200_000 },
      undefined,
    ],
    ['shares a pod-level request', { requestBytes: undefined, heldBytes: mi(600) }, undefined],
    [
      'shares a pod-level request, and is close to its own limit',
      { requestBytes: undefined, limitBytes: mi(410) },
      'high limit-too-low -/544',
    ],
  ])('has the expected severity, code and sizes if the container %s', (_, parts, expected) => {
    expect(told(parts)).toBe(expected);
  });

  const ample = { requestBytes: mi(4096) };
  const noStart = { hasStart: undefined };

  it.each<[string, Partial<ContainerHistory>, string]>([
    ['is a virtual machine', { ...ample, kind: 'VirtualMachineInstance' }, 'can take all its memory'],
    ['may have replicas elsewhere', { ...ample, isOnlyReplica: undefined }, 'other nodes'],
    ['has an unknown owner', { ...ample, kind: 'GameServer', coverage: 'all' }, 'earlier revisions'],
    [
      'has an owner of another API group',
      { ...ample, ownerGroup: 'example.com', coverage: 'all' },
      'earlier revisions',
    ],
    ['still grows', { ...ample, isGrowing: true }, 'had not stopped growing'],
    ['was killed', { ...ample, oomKills: 1 }, 'has had an OOM kill'],
    [
      'had a child process OOM-killed before the agent started',
      { ...ample, hasOtherOomKill: true },
      'has had an OOM kill',
    ],
    ['has an incomplete history from an older agent', { ...ample, mostBytes: undefined }, 'an older agent'],
    [
      'may use its inactive page cache',
      { ...ample, mostBytes: mi(3400), unjudgedCacheBytes: mi(3000) },
      'only the classic LRU',
    ],
    ['inherits files in tmpfs', { ...ample, mostBytes: mi(3400) }, 'earlier containers have left'],
    [
      'had its peak before it was watched',
      { ...ample, ...noStart, peakBytes: mi(3400) },
      'memory.peak is 3400Mi',
    ],
    ['started unwatched on an old kernel', { ...ample, ...noStart, peakBytes: undefined }, 'at its start'],
    [
      'is Guaranteed, with replicas elsewhere',
      { ...guaranteed(4096), isOnlyReplica: undefined },
      'other nodes',
    ],
    ['is Guaranteed and started unwatched', { ...guaranteed(4096), ...noStart }, 'start was not watched'],
    [
      'is Guaranteed and had a short peak',
      { ...guaranteed(4096), peakBytes: mi(3400) },
      'memory.peak is 3400Mi',
    ],
    [
      'is Guaranteed and shows no page cache for its program',
      { ...guaranteed(200), heldBytes: mi(20) },
      'charged to another cgroup',
    ],
    ['is Guaranteed on an old kernel', { ...guaranteed(4096), peakBytes: undefined }, 'no memory.peak'],
  ])('suggests no lower request, and says why, if the container %s', (_, parts, why) => {
    expect(told(parts)).toBe('low request-unproven -/-');
    expect(containerAdvice(history(parts), DAY_MS)?.sentence).toContain(why);
  });

  it.each<[string, Partial<ContainerHistory>, string]>([
    ['the most that the container may need', { ...ample, mostBytes: mi(1000) }, '1152/-'],
    ['a peak that was not watched', { ...ample, ...noStart, peakBytes: mi(1000) }, '1152/-'],
    [
      "no peak of streamed files, if the container's start was watched",
      { ...ample, peakBytes: mi(4000) },
      '464/-',
    ],
    ['memory.peak with a limit', { ...guaranteed(4096), peakBytes: mi(1000) }, '1344/1344'],
  ])('lowers the request with an allowance for %s', (_, parts, expected) => {
    expect(told(parts)).toBe(`low request-too-high ${expected}`);
  });

  it.each<[string, Partial<ContainerHistory>, string]>([
    ['ended while it grew', { heldBytes: mi(600), wasCutShort: true, isGrowing: false }, 'look for a leak'],
    [
      'was killed while it grew',
      { ...killed, limitBytes: mi(1024), wasCutShort: true },
      'raise its limit to',
    ],
    ['is a full virtual machine', { ...guaranteed(420), kind: 'VirtualMachineInstance' }, 'KubeVirt sizes'],
    ['would fit no node', { heldBytes: mi(600), roomBytes: mi(700) }, 'room for 700Mi'],
    [
      'has a larger replica',
      { ...killed, limitBytes: mi(1024), listed: { limitBytes: mi(4096) } },
      'rollout',
    ],
  ])('suggests no higher size, and says why, if the container %s', (_, parts, why) => {
    const advice = containerAdvice(history(parts), DAY_MS);
    expect([advice?.suggested, advice?.sentence]).toEqual([null, expect.stringContaining(why)]);
  });

  const settled = (cacheMib: number, roomMib?: number) => ({
    ...{ settledBytes: mi(400 + cacheMib), mostBytes: mi(400 + cacheMib), unjudgedCacheBytes: mi(cacheMib) },
    roomBytes: roomMib === undefined ? undefined : mi(roomMib),
  });

  it.each<[string, Partial<ContainerHistory>, string | undefined]>([
    ['beyond its request', settled(400, 8192), 'low cache-not-covered 928/-'],
    [
      'with a request that is too low',
      { ...settled(400, 8192), requestBytes: 0n },
      'medium request-too-low 928/-',
    ],
    ['up to an eighth of the node', settled(7000, 8192), 'low cache-not-covered 1664/-'],
    ['up to 256Mi on an unknown node', settled(7000), 'low cache-not-covered 768/-'],
    ['up to its limit', { ...settled(400, 8192), limitBytes: mi(850) }, 'low cache-not-covered 850/-'],
    [
      'unless the pod would not fit',
      { ...settled(90, 500), requestBytes: 0n },
      'medium request-too-low 464/-',
    ],
    ['and is not repeated once it is followed', { ...settled(400, 8192), requestBytes: mi(928) }, undefined],
  ])('covers stable page cache %s', (_, parts, expected) => {
    expect(told(parts)).toBe(expected);
  });

  it('says how much inactive page cache it counts, and how much more may be needed', () => {
    const sentence = (cacheMib: number) =>
      containerAdvice(history(settled(cacheMib, 8192)), DAY_MS)?.sentence;
    expect(sentence(400)).toMatch(/counts 400Mi of inactive page cache[^.]*\.$/);
    expect(sentence(1500)).toMatch(/counts 1Gi of inactive page cache.*up to 476Mi more/);
  });

  it('after an eviction by the kubelet is not repeated once the suggested size is applied', () => {
    const evicted = { evictedAtBytes: mi(900), neededBytes: mi(900) };
    expect(told(evicted)).toBe('high evicted 1088/-');
    expect(told({ ...evicted, requestBytes: mi(1088) })).toBeUndefined();
  });

  it('mentions the pod-level limit for a pod with pod-level resources', () => {
    const sentence = (requestBytes?: bigint) =>
      containerAdvice(history({ requestBytes, limitBytes: mi(410) }), DAY_MS)?.sentence;
    expect(sentence(undefined)).toContain('If the pod has a limit of its own, raise that too');
    expect(sentence(mi(410))).not.toContain('of its own');
  });

  it.each<[string, Partial<ContainerHistory>, RegExp]>([
    ['has no request', { requestBytes: 0n }, /makes a BestEffort pod Burstable\.$/],
    [
      'is to request its whole limit',
      { heldBytes: mi(890), limitBytes: mi(1000) },
      /becomes Guaranteed[^.]*\.$/,
    ],
    [
      'is Guaranteed with pod-level resources',
      { ...guaranteed(410), requestBytes: undefined },
      /no longer Guaranteed\.$/,
    ],
    ['stays Guaranteed', guaranteed(410), /\(watched for [^)]*\)\.$/],
    ['stays Burstable', { heldBytes: mi(600), limitBytes: mi(2000) }, /\(watched for [^)]*\)\.$/],
  ])('mentions the QoS class only if that can change, for a container that %s', (_, parts, ending) => {
    expect(containerAdvice(history(parts), DAY_MS)?.sentence).toMatch(ending);
  });

  it('says how long the container was watched, and warns of a leak', () => {
    const leaker = history({ heldBytes: mi(600), watchedMs: 600_000, isGone: true, isGrowing: true });
    expect(containerAdvice(leaker, DAY_MS)?.sentence).toBe(
      'It held 600Mi and requests 512Mi, so it can be evicted when memory runs low (watched for 10 min; it is not on the node now). It was still growing, so look for a leak first, because no size is large enough for a leak.',
    );
  });

  it('is valid, keeps the QoS class, covers the peak, and is not repeated once it is followed', () => {
    const amount = fc.integer({ min: 0, max: 5000 });
    const drawn = fc.record({
      held: amount,
      cache: amount,
      inactive: fc.option(amount),
      request: amount,
      above: fc.option(amount),
      isGuaranteed: fc.boolean(),
      isKilled: fc.boolean(),
      isThrashing: fc.boolean(),
    });
    const property = fc.property(
      drawn,
      ({ held, cache, inactive, request, above, isGuaranteed, isKilled, isThrashing }) => {
        const requestBytes = mi(request + Number(isGuaranteed));
        const limitBytes = isGuaranteed ? requestBytes : above === null ? undefined : mi(request + above + 1);
        const within = (bytes: bigint) =>
          limitBytes !== undefined && bytes > limitBytes ? limitBytes : bytes;
        const heldBytes = within(mi(held));
        const before = history({
          ...{ requestBytes, limitBytes, isGuaranteed, heldBytes },
          neededBytes: isThrashing ? heldBytes + mi(cache) : within(heldBytes + mi(cache)),
          thrashedAtBytes: isThrashing ? within(heldBytes + mi(cache >> 1)) : undefined,
          settledBytes: inactive === null ? undefined : within(heldBytes + mi(cache + inactive)),
          ...(isKilled && { oomKills: 1, oomLimitBytes: limitBytes }),
        });
        const { suggested } = containerAdvice(before, DAY_MS) ?? {};
        const after = {
          ...before,
          requestBytes: suggested?.requestBytes ?? requestBytes,
          limitBytes: suggested?.limitBytes ?? limitBytes,
        };
        expect(
          after.requestBytes >= heldBytes && after.requestBytes <= (after.limitBytes ?? after.requestBytes),
        ).toBe(true);
        if (isGuaranteed) expect(after.requestBytes).toBe(after.limitBytes);
        expect([undefined, 'request-unproven']).toContain(containerAdvice(after, DAY_MS)?.code);
      },
    );
    fc.assert(property, { seed: 1, numRuns: 2000 });
  });
});

describe('a sizing report', () => {
  it('lists OOM kills first, then the largest changes, and counts the containers that were watched too briefly', () => {
    const { advice, basis } = adviceReport(
      [
        history({ workload: 'small', heldBytes: mi(600) }),
        history({ workload: 'idle', requestBytes: mi(4096), watchedMs: 1000 }),
        history({ workload: 'large', heldBytes: mi(6000) }),
        history({ workload: 'near', heldBytes: mi(9000), limitBytes: mi(9100) }),
        history({ workload: 'killed', limitBytes: mi(512), oomKills: 1, oomLimitBytes: mi(512) }),
      ],
      [],
      DAY_MS,
    );
    expect(advice.map(({ workload }) => workload?.name)).toEqual(['killed', 'near', 'large', 'small']);
    expect(basis).toMatchObject({ containers: 5, watched: 5, tooEarly: 1 });
  });

  it('across nodes uses the highest peak and the newest request, and does not add up the watch times', () => {
    const [joined, ...others] = mergeAcrossNodes([
      history({ requestBytes: mi(300), lastSeenMs: 20, watchedMs: 10, oomKills: 1 }),
      history({ requestBytes: mi(200), lastSeenMs: 10, watchedMs: 7, oomKills: 2, heldBytes: mi(900) }),
    ]);
    expect(joined).toMatchObject({ requestBytes: mi(300), heldBytes: mi(900), watchedMs: 10, oomKills: 3 });
    expect(others).toEqual([]);
  });

  it('take the room from a node that the workload has left only if it runs on no other', () => {
    const left = history({ isGone: true, listed: undefined, roomBytes: mi(9000) });
    const roomWith = (other) => mergeAcrossNodes([left, other])[0]?.roomBytes;
    expect(roomWith(history({ roomBytes: mi(3000) }))).toBe(mi(3000));
    expect(roomWith({ ...left, roomBytes: mi(3000) })).toBe(mi(9000));
  });
});

describe('a workload', () => {
  it.each([
    [
      'api-7d9c5b6f48-x2vqn',
      'ReplicaSet',
      'api-7d9c5b6f48',
      { 'pod-template-hash': '7d9c5b6f48' },
      'Deployment api',
    ],
    ['api-7d9c5b6f48-x2vqn', 'ReplicaSet', 'api-7d9c5b6f48', {}, 'Deployment api'],
    ['api-7d9c5b6f48-x2vqn', undefined, undefined, { 'pod-template-hash': '7d9c5b6f48' }, 'Deployment api'],
    [
      'api-7d9c5b6f48-x2vqn',
      'ReplicaSet',
      'api-7d9c5b6f48',
      { 'rollouts-pod-template-hash': '7d9c5b6f48' },
      'Rollout api',
    ],
    ['shop-frontend-x2vqn', 'ReplicaSet', 'shop-frontend', {}, 'ReplicaSet shop-frontend'],
    ['backup-29012300-zzk4d', 'Job', 'backup-29012300', {}, 'CronJob backup'],
    ['migrate-20260301-zzk4d', 'Job', 'migrate-20260301', {}, 'Job migrate-20260301'],
    ['db-0', 'StatefulSet', 'db', {}, 'StatefulSet db'],
    ['etcd-n1', 'Node', 'n1', {}, 'Pod etcd-n1'],
  ])(
    'is derived for the pod %s, owned by %s %s, with the labels %j',
    (name, kind, owner, labels, expected) => {
      const ownerReferences =
        kind === undefined ? [] : [{ apiVersion: 'v1', kind, name: owner, uid: 'u', controller: true }];
      const found = workloadContainer(podOf({ name, metadata: { labels, ownerReferences } }), 'app');
      expect(`${found.kind} ${found.workload}`).toBe(expected);
    },
  );

  it('gets a kubectl set resources command, or YAML if kubectl cannot change it or a name is unsafe', () => {
    const size = { requestBytes: mi(1024), limitBytes: mi(1536) };
    const yaml = 'resources: {requests: {memory: 1Gi}, limits: {memory: 1536Mi}}';
    expect(resizeSnippet(history({}), size)).toBe(
      'kubectl -n shop set resources deployment/api -c app --requests=memory=1Gi --limits=memory=1536Mi',
    );
    for (const parts of [{ kind: 'Job' }, { ownerGroup: 'apps.kruise.io' }, { container: 'istio-proxy' }])
      expect(resizeSnippet(history(parts), size)).toBe(yaml);
    expect(resizeSnippet(history({}), size, ['--context=a b'])).toMatch(
      /^kubectl '--context=a b' -n shop set /,
    );
    for (const name of [...Object.values(HOSTILE_NAMES).slice(0, -1), '$(reboot)', '*', '--all', 'app\n'])
      for (const key of ['namespace', 'workload', 'container'])
        expect(resizeSnippet(history({ [key]: name }), size)).toBe(yaml);
  });
});
