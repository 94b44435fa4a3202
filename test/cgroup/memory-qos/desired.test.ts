import { describe, expect, it } from 'vitest';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { memoryHighBytes } from '#cgroup/memory-qos/throttling.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import { policyWith, requestedValues } from '#test/fakes/memory-qos/planning.ts';

const MI = 1048576n;

function inputs(changes: { readonly [K in keyof QosInputs]?: Partial<QosInputs[K]> } = {}): QosInputs {
  return {
    node: { allocatableBytes: 16106127360n, pageSizeBytes: 4096, reserved: [], ...changes.node },
    policy: policyWith({ ...changes.policy }),
    layout: cgroupLayout('systemd', '/'),
  };
}

function pod(qosClass: QosPod['qosClass'], requestMi: bigint, changes: Partial<QosPod> = {}): QosPod {
  const requestBytes = requestMi * MI;
  return {
    namespace: 'shop',
    name: 'web',
    uid: 'u',
    qosClass,
    requestBytes,
    limitBytes: null,
    podLevel: false,
    podLevelLimitBytes: null,
    cgroup: 'pod',
    containers: [{ name: 'app', requestBytes, limitBytes: null, cgroup: 'pod/app' }],
    ...changes,
  };
}

function withLimit(qosClass: QosPod['qosClass'], requestMi: bigint, limitMi: bigint): QosPod {
  const limitBytes = limitMi * MI;
  const containers = [{ name: 'app', requestBytes: requestMi * MI, limitBytes, cgroup: 'pod/app' }];
  return pod(qosClass, requestMi, { limitBytes, containers });
}

/** `cgroup file = value: reason` of each value. */
function lines(pods: readonly QosPod[], given: QosInputs): readonly string[] {
  return requestedValues(pods, given).map(
    ({ cgroup, file, desired, reason }) => `${cgroup ?? '-'} ${file} ${desired}: ${reason}`,
  );
}

function values(pods: readonly QosPod[], given: QosInputs, cgroup: string): readonly Limit[] {
  return requestedValues(pods, given)
    .filter((value) => value.cgroup === cgroup)
    .map(({ desired }) => desired);
}

describe('the formula for memory.high, with a limit of 1000Mi, a factor of 0.9 and pages of 1Mi', () => {
  it.each([
    [0n, 900n],
    [100n, 910n],
    [200n, 920n],
    [300n, 930n],
    [400n, 940n],
    [500n, 950n],
    [600n, 960n],
    [700n, 970n],
    [800n, 980n],
    [900n, 990n],
    [1000n, undefined],
  ])('gives a request of %sMi the value %s', (request, high) => {
    const bytes = memoryHighBytes(request * MI, 1000n * MI, 0.9, 1048576);
    expect(bytes === undefined ? undefined : bytes / MI).toBe(high);
  });

  it.each([
    [500n, 0.6, 800n],
    [800n, 0.6, 920n],
    [1000n, 0.6, undefined],
    [500n, 0.8, 900n],
    [850n, 0.8, 970n],
    [500n, 0.4, 700n],
  ])('gives a request of %sMi with the factor %s the value %s', (request, factor, high) => {
    const bytes = memoryHighBytes(request * MI, 1000n * MI, factor, 1048576);
    expect(bytes === undefined ? undefined : bytes / MI).toBe(high);
  });

  it('gives 993211187 bytes, rounded down to whole pages, for a request of 256Mi and a limit of 1Gi', () => {
    expect(memoryHighBytes(256n * MI, 1024n * MI, 0.9, 1)).toBe(993211187n);
    expect(memoryHighBytes(256n * MI, 1024n * MI, 0.9, 4096)).toBe(993210368n);
  });

  it('gives no value if the result is 0 or not above the request', () => {
    expect(memoryHighBytes(8192n, 100n, 0.9, 4096)).toBeUndefined();
    expect(memoryHighBytes(4096n, 8191n, 1, 4096)).toBeUndefined();
    expect(memoryHighBytes(4096n, 8192n, 1, 4096)).toBe(8192n);
    expect(memoryHighBytes(0n, 4095n, 1, 4096)).toBeUndefined();
    expect(memoryHighBytes(0n, 4096n, 1, 4096)).toBe(4096n);
  });
});

const MIXED_PODS = [pod('Guaranteed', 128n), withLimit('Burstable', 128n, 256n), pod('Burstable', 256n)];

describe('the protection of kubepods and the Burstable tier', () => {
  it.each([
    [
      'covers Guaranteed and Burstable pods',
      MIXED_PODS,
      'TieredReservation',
      [536870912n, 402653184n, 402653184n],
    ],
    ['is 0 with only a BestEffort pod', [pod('BestEffort', 0n)], 'TieredReservation', [0n, 0n, 0n]],
    [
      'is 0 with only a pod that is Burstable because of its cpu',
      [pod('Burstable', 0n)],
      'TieredReservation',
      [0n, 0n, 0n],
    ],
    ['is 0 without pods', [], 'TieredReservation', [0n, 0n, 0n]],
    ['is 0 under the reservation policy None', MIXED_PODS, 'None', [0n, 0n, 0n]],
    [
      'the RuntimeClass overhead of a BestEffort pod adds nothing',
      [pod('BestEffort', 9n)],
      'TieredReservation',
      [0n, 0n, 0n],
    ],
  ] as const)('%s', (_name, pods, memoryReservationPolicy, [rootMin, rootLow, tierLow]) => {
    const given = inputs({ policy: { memoryReservationPolicy } });
    expect(values(pods, given, 'kubepods.slice')).toEqual([rootMin, rootLow]);
    expect(values(pods, given, 'kubepods.slice/kubepods-burstable.slice')).toEqual([tierLow]);
  });

  it('the reservation policy None gives 0, whatever the feature gate says', () => {
    expect(lines([], inputs({ policy: { memoryReservationPolicy: 'None' } }))).toEqual([
      'kubepods.slice memory.min 0: memoryReservationPolicy is None',
      'kubepods.slice memory.low 0: memoryReservationPolicy is None',
      'kubepods.slice/kubepods-burstable.slice memory.low 0: memoryReservationPolicy is None',
    ]);
  });

  it('sums are floored once, after summing', () => {
    const odd = { requestBytes: 6000n };
    const pods = [pod('Burstable', 0n, odd), pod('Guaranteed', 0n, odd)];
    expect(lines(pods, inputs()).slice(0, 3)).toEqual([
      'kubepods.slice memory.min 8192: Guaranteed requests 5.9Ki + Burstable requests 5.9Ki',
      'kubepods.slice memory.low 4096: Burstable requests 5.9Ki',
      'kubepods.slice/kubepods-burstable.slice memory.low 4096: Burstable requests 5.9Ki',
    ]);
  });

  it('an enforced reservation is protected whatever the policy', () => {
    const reserved = [{ name: 'kube-reserved', cgroup: 'kube.slice', bytes: 536870913n }] as const;
    const given = inputs({ node: { reserved }, policy: { memoryReservationPolicy: 'None' } });
    expect(lines([], given)[2]).toBe('kube.slice memory.min 536870912: the 512Mi of kube-reserved');
  });

  it('a sum beyond the greatest limit of the kernel becomes max', () => {
    const huge = { requestBytes: 9223372036854775807n };
    expect(
      values([pod('Burstable', 0n, huge), pod('Burstable', 0n, huge)], inputs(), 'kubepods.slice'),
    ).toEqual(['max', 'max']);
  });
});

describe('pods and containers, each value with its reason', () => {
  const of = (given: QosPod, changes: Parameters<typeof inputs>[0] = {}) =>
    lines([given], inputs(changes)).filter((line) => line.startsWith('pod'));

  it('a Burstable pod with a limit gets memory.low and memory.high', () => {
    expect(of(withLimit('Burstable', 256n, 1024n))).toEqual([
      'pod memory.min 0: a Burstable pod is protected by memory.low',
      'pod memory.low 268435456: pod request 256Mi',
      'pod memory.high max: the pod has no pod-level resources',
      'pod/app memory.min 0: a Burstable pod is protected by memory.low',
      'pod/app memory.low 268435456: request 256Mi',
      'pod/app memory.high 993210368: 256Mi + 0.9 × (1Gi − 256Mi)',
    ]);
  });

  it('a Guaranteed pod gets only memory.min', () => {
    expect(of(withLimit('Guaranteed', 1n, 1n))).toEqual([
      'pod memory.min 1048576: pod request 1Mi',
      'pod memory.low 0: a Guaranteed pod is protected by memory.min',
      'pod memory.high max: a Guaranteed pod is not throttled',
      'pod/app memory.min 1048576: request 1Mi',
      'pod/app memory.low 0: a Guaranteed pod is protected by memory.min',
      'pod/app memory.high max: a Guaranteed pod is not throttled',
    ]);
  });

  it('a BestEffort pod gets only memory.high', () => {
    expect(of(pod('BestEffort', 0n))).toEqual([
      'pod memory.min 0: a BestEffort pod is not protected',
      'pod memory.low 0: a BestEffort pod is not protected',
      'pod memory.high max: the pod has no pod-level resources',
      'pod/app memory.min 0: a BestEffort pod is not protected',
      'pod/app memory.low 0: a BestEffort pod is not protected',
      'pod/app memory.high 14495514624: 0 + 0.9 × (15Gi − 0); no limit, so capacity minus reservations',
    ]);
  });

  it('a Burstable pod without a memory request gets no protection', () => {
    expect(of(pod('Burstable', 0n)).slice(0, 2)).toEqual([
      'pod memory.min 0: no memory request',
      'pod memory.low 0: no memory request',
    ]);
  });

  it('without a policy and a factor, every reason names the missing setting', () => {
    const policy = { memoryReservationPolicy: 'None', memoryThrottlingFactor: null } as const;
    expect(of(withLimit('Burstable', 1n, 2n), { policy })).toEqual([
      'pod memory.min 0: memoryReservationPolicy is None',
      'pod memory.low 0: memoryReservationPolicy is None',
      'pod memory.high max: memoryThrottlingFactor is not set',
      'pod/app memory.min 0: memoryReservationPolicy is None',
      'pod/app memory.low 0: memoryReservationPolicy is None',
      'pod/app memory.high max: memoryThrottlingFactor is not set',
    ]);
  });

  const high = (given: QosPod, changes: Parameters<typeof inputs>[0] = {}) => of(given, changes).at(-1);

  it('the reason says why a container gets no memory.high', () => {
    expect(high(withLimit('Burstable', 1n, 1n))).toBe('pod/app memory.high max: request equals limit (1Mi)');
    expect(high(pod('Burstable', 1n), { node: { allocatableBytes: undefined } })).toBe(
      'pod/app memory.high max: no limit, and node allocatable is not known',
    );
    expect(high(pod('Burstable', 1n), { node: { allocatableBytes: 0n } })).toBe(
      'pod/app memory.high max: 1Mi + 0.9 × (0 − 1Mi) is not above the request; no limit, so capacity minus reservations',
    );
    expect(high(pod('BestEffort', 0n), { node: { allocatableBytes: 4096n } })).toBe(
      'pod/app memory.high max: 0 + 0.9 × (4Ki − 0) is less than a page; no limit, so capacity minus reservations',
    );
  });

  it('a pod-level limit throttles the pod, and not a container without a limit of its own', () => {
    const podLevel = { podLevel: true, limitBytes: 1024n * MI, podLevelLimitBytes: 1024n * MI };
    const containers = [
      { name: 'a', requestBytes: 0n, limitBytes: null, cgroup: 'pod/a' },
      { name: 'b', requestBytes: 128n * MI, limitBytes: 512n * MI, cgroup: 'pod/b' },
      { name: 'c', requestBytes: 1024n * MI, limitBytes: null, cgroup: 'pod/c' },
    ];
    const given = pod('Burstable', 512n, { ...podLevel, containers });
    expect(of(given).filter((line) => line.includes('memory.high'))).toEqual([
      'pod memory.high 1020051456: 512Mi + 0.9 × (1Gi − 512Mi)',
      "pod/a memory.high max: no limit of its own; the pod's memory.high applies",
      'pod/b memory.high 496603136: 128Mi + 0.9 × (512Mi − 128Mi)',
      "pod/c memory.high max: no limit of its own; the pod's memory.high applies",
    ]);
    expect(of({ ...given, qosClass: 'Guaranteed' }).filter((line) => line.includes('memory.high '))).toEqual([
      'pod memory.high max: a Guaranteed pod is not throttled',
      'pod/a memory.high max: a Guaranteed pod is not throttled',
      'pod/b memory.high max: a Guaranteed pod is not throttled (the kubelet would write 474Mi)',
      'pod/c memory.high max: a Guaranteed pod is not throttled',
    ]);
  });

  it('pod-level resources without a memory limit do not throttle the pod', () => {
    expect(of(pod('Burstable', 1n, { podLevel: true }))[2]).toBe(
      'pod memory.high max: the pod declares no memory limit',
    );
  });

  it('each value names its pod and container', () => {
    const owners = requestedValues([pod('Burstable', 1n)], inputs()).map((value) => ({
      level: value.level,
      namespace: value.namespace,
      pod: value.pod,
      uid: value.uid,
      container: value.container,
      qosClass: value.qosClass,
      cgroup: value.cgroup,
      file: value.file,
    }));
    expect(owners).toEqual([
      {
        level: 'node',
        namespace: null,
        pod: null,
        uid: null,
        container: null,
        qosClass: null,
        cgroup: 'kubepods.slice',
        file: 'memory.min',
      },
      {
        level: 'node',
        namespace: null,
        pod: null,
        uid: null,
        container: null,
        qosClass: null,
        cgroup: 'kubepods.slice',
        file: 'memory.low',
      },
      {
        level: 'qos',
        namespace: null,
        pod: null,
        uid: null,
        container: null,
        qosClass: 'Burstable',
        cgroup: 'kubepods.slice/kubepods-burstable.slice',
        file: 'memory.low',
      },
      ...['memory.min', 'memory.low', 'memory.high'].map((file) => ({
        level: 'pod',
        namespace: 'shop',
        pod: 'web',
        uid: 'u',
        container: null,
        qosClass: 'Burstable',
        cgroup: 'pod',
        file,
      })),
      ...['memory.min', 'memory.low', 'memory.high'].map((file) => ({
        level: 'container',
        namespace: 'shop',
        pod: 'web',
        uid: 'u',
        container: 'app',
        qosClass: 'Burstable',
        cgroup: 'pod/app',
        file,
      })),
    ]);
  });
});
