import { describe, expect, it } from 'vitest';
import type { QosPod } from '#cgroup/memory-qos/model.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import { policyWith, requestedValues } from '#test/fakes/memory-qos/planning.ts';

const PAGE = 4096n;

function guaranteed(changes: Partial<QosPod> = {}): QosPod {
  return {
    namespace: 'a',
    name: 'b',
    uid: 'u',
    qosClass: 'Guaranteed',
    requestBytes: 100n * PAGE,
    limitBytes: 100n * PAGE,
    podLevel: false,
    podLevelLimitBytes: null,
    cgroup: 'pod',
    containers: [{ name: 'app', requestBytes: 100n * PAGE, limitBytes: 100n * PAGE, cgroup: 'pod/app' }],
    ...changes,
  };
}

function minOf(pods: readonly QosPod[], cgroup: string, currentRootMin?: Limit): string {
  const value = requestedValues(pods, {
    node: {
      allocatableBytes: undefined,
      pageSizeBytes: 4096,
      reserved: [],
      ...(currentRootMin === undefined
        ? {}
        : {
            current: new Map([
              ['kubepods', { min: currentRootMin }],
              ['pod', {}],
            ]),
          }),
    },
    policy: policyWith({ protection: 'safe', headroom: 0.05 }),
    layout: cgroupLayout('cgroupfs', '/'),
  }).find((desired) => desired.cgroup === cgroup && desired.file === 'memory.min');
  return `${value?.desired}: ${value?.reason}`;
}

describe('protection safe', () => {
  it('leaves the headroom of the limit unprotected in container and pod', () => {
    const formula = '389120: limit 400Ki less 5% headroom';
    expect(minOf([guaranteed()], 'pod/app')).toBe(formula);
    expect(minOf([guaranteed()], 'pod')).toBe(formula.replace('request', 'pod request'));
  });

  it('the whole request is protected if the limit is far above it', () => {
    const pod = guaranteed({ limitBytes: 200n * PAGE });
    expect(minOf([pod], 'pod')).toBe('409600: pod request 400Ki');
  });

  it('memory.min is rounded down to a page', () => {
    const pod = guaranteed({ requestBytes: 8191n, limitBytes: 100n * PAGE });
    expect(minOf([pod], 'pod')).toBe('4096: pod request 8Ki');
  });

  it('a pod-level limit stands in for the container, and without any limit the request counts', () => {
    const containers = [{ name: 'app', requestBytes: 100n * PAGE, limitBytes: null, cgroup: 'pod/app' }];
    expect(minOf([guaranteed({ containers, podLevelLimitBytes: 100n * PAGE })], 'pod/app')).toBe(
      '389120: limit 400Ki less 5% headroom',
    );
    expect(minOf([guaranteed({ containers })], 'pod/app')).toBe('409600: request 400Ki');
  });

  it('the memory.min of kubepods tracks the working sets of Guaranteed pods, up to their own memory.min', () => {
    const pods = [
      guaranteed({ workingSetBytes: 10n * PAGE + 7n }),
      guaranteed({ workingSetBytes: 300n * PAGE }),
      guaranteed({ qosClass: 'Burstable', workingSetBytes: 5n * PAGE }),
    ];
    expect(minOf(pods, 'kubepods')).toBe('430080: Guaranteed pods use 420Ki of their memory.min');
  });

  it('a pod whose working set is unknown counts with its full protection', () => {
    expect(minOf([guaranteed()], 'kubepods')).toBe('389120: Guaranteed pods use 380Ki of their memory.min');
  });

  const target = 'Guaranteed pods use 380Ki of their memory.min';

  it.each([
    [405504n, `405504: ${target}; the current value fits the usage and stays`],
    [372736n, `372736: ${target}; the current value fits the usage and stays`],
    [409600n, `389120: ${target}`],
    [368640n, `389120: ${target}`],
    [0n, `389120: ${target}`],
    ['max', `389120: ${target}`],
  ] as const)(
    'a current memory.min of %s on kubepods is kept if it is within 5%% of the target, and changed otherwise',
    (current, expected) => {
      expect(minOf([guaranteed()], 'kubepods', current)).toBe(expected);
    },
  );

  it('the reservation policy None clears the protection of kubepods', () => {
    const value = requestedValues([guaranteed()], {
      node: {
        allocatableBytes: 1n,
        pageSizeBytes: 4096,
        reserved: [],
        current: new Map([['kubepods', { min: 409600n }]]),
      },
      policy: policyWith({ protection: 'safe', memoryReservationPolicy: 'None' }),
      layout: cgroupLayout('cgroupfs', '/'),
    })[0];
    expect(value?.desired).toBe(0n);
  });
});
