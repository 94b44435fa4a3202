import { describe, expect, it } from 'vitest';
import { type NodeQosReading, readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { lines } from '../text/documents.ts';
import { NODEQOS } from './cases.ts';

const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';

function read(main: string, ...dropIns: readonly string[]): NodeQosReading {
  return readNodeQosConfiguration(
    { file: 'main', text: `${HEAD}${main}` },
    dropIns.map((text, index) => ({ file: `${index}.yaml`, text })),
  );
}

describe('errors and warnings in nodeqos.yaml', () => {
  it.each(Object.entries(NODEQOS))('%s', (_case, [text, errors, warnings]) => {
    const reading = readNodeQosConfiguration({ file: 'f', text: `${HEAD}${text}` }, []);
    expect(lines(reading.errors)).toEqual(errors);
    expect(lines(reading.warnings)).toEqual(warnings);
    expect(reading.settings === undefined).toBe(errors.length > 0);
  });

  it('point at loop.interval if it is shorter than the default loop.minInterval', () => {
    expect(lines(read('loop: {interval: 99ms}').errors)).toEqual([
      'main:3:8: loop.minInterval: must not be longer than loop.interval; adjust one of them',
    ]);
  });
});

describe('readNodeQosConfiguration', () => {
  it('gives all defaults without any file', () => {
    expect(readNodeQosConfiguration(undefined, [])).toEqual({
      errors: [],
      warnings: [],
      withoutKubelet: { availability: 'honest', withinRequests: 'never' },
      settings: {
        profile: 'kubelet',
        mode: 'dry-run',
        kubeletConfiguration: { file: '/var/lib/kubelet/config.yaml' },
        pods: { source: 'auto', maxAgeMs: 300_000 },
        stats: { source: 'cgroup' },
        kubelet: { deadlineMs: 5000 },
        api: { events: true, conditions: false, deadlineMs: 10_000 },
        runtime: { deadlineMs: 10_000 },
        memoryQos: {
          enabled: true,
          protection: 'kubelet',
          headroom: 0.1,
          protectServices: true,
          limitFloods: true,
          writer: 'auto',
          maxWritesPerTick: 64,
          onStop: 'keep',
        },
        eviction: {
          enabled: true,
          alongsideKubelet: 'observe',
          evictor: 'auto',
          availability: 'kubelet',
          swap: 'ignore',
          stall: { share: 0.1, durationMs: 5000 },
          lookaheadMs: 0,
          budgetRefused: 'pass-over',
          unmeasured: 'skip',
          withinRequests: 'last',
          limits: { perMinute: 60, perHour: 300, perOwner: 5, ownerWindowMs: 600_000 },
          groups: 'ignore',
          protected: { namespaces: [], labels: new Map() },
          backOffMs: 60_000,
        },
        reclaim: {
          bestEffort: 'disabled',
          burstable: 'disabled',
          throttle: 'disabled',
          maxBytes: 1n << 30n,
          maxDurationMs: 2000,
        },
        stuckContainers: {
          mode: 'enforce',
          scope: 'own',
          afterMs: 0,
          restoreAfterMs: 300_000,
          withoutRoom: 'report',
        },
        taints: { evict: false, extra: [] },
        forecast: { announce: false, horizonMs: 900_000, windowMs: 300_000 },
        loop: { intervalMs: 1000, minIntervalMs: 100, pollMemory: true },
        listen: '127.0.0.1:9477',
        page: { listen: 'none' },
        stateDir: '/var/lib/nodeqos',
        audit: { maxBytes: 64n * 1024n * 1024n, keep: 4 },
        trace: { enabled: false, maxBytes: 256n * 1024n * 1024n },
        log: { level: 'info' },
      },
    });
  });

  it('reads every key', () => {
    const { settings, errors } = read(
      [
        'mode: enforce',
        'kubeletConfiguration: {file: /a, dropInDir: /b}',
        'pods: {source: "kubelet:https://localhost:10250", maxAge: 1m}',
        'stats: {source: "summary:/s"}',
        'kubelet: {tokenFile: /t, caFile: /ca, clientCertificateFile: /c, clientKeyFile: /k, serverName: node-1, deadline: 1s}',
        'api: {kubeconfig: /kc, events: false, conditions: true, taints: true, deadline: 2s}',
        'runtime: {endpoint: /r.sock, deadline: 3s}',
        'reclaim: {bestEffort: enforce, burstable: dry-run, throttle: enforce, maxBytes: 1Ki, maxDuration: 5s}',
        'stuckContainers: {mode: enforce, after: 1s, step: 50%, restoreAfter: 2s, withoutRoom: evict-first}',
        'memoryQos: {enabled: false, throttlingFactor: 0.8, reservationPolicy: TieredReservation, protection: safe, headroom: 5%, writer: systemd, maxWritesPerTick: 5, onStop: reset}',
        'eviction:',
        '  enabled: false',
        '  thresholds: {hard: {memory.available: 1Gi}, soft: {memory.available: 2Gi}, softGracePeriod: {memory.available: 1m}, minimumReclaim: {memory.available: 1Mi}}',
        '  pressureTransitionPeriod: 0s',
        '  maxPodGracePeriodSeconds: -1',
        '  alongsideKubelet: act',
        '  evictor: api',
        '  budgetRefused: delete',
        '  unmeasured: evict',
        '  groups: count',
        '  protected: {namespaces: [kube-system], labels: {a: b}, priorityAtLeast: 5}',
        '  backOff: 0s',
        'taints: {evict: false, node: /n, extra: ["a=b:NoExecute", "c:NoExecute"]}',
        'loop: {interval: 2s, minInterval: 1s, pollMemory: true}',
        'listen: "unix:/run/nodeqos.sock"',
        'page: {listen: "[::1]:9478"}',
        'stateDir: /state',
        'audit: {file: /audit, maxBytes: 1024, keep: 1}',
        'trace: {enabled: true, maxBytes: 1Ki}',
        'log: {level: debug}',
      ].join('\n'),
    );
    expect(errors).toEqual([]);
    const reclaim = { quantity: 1048576n };
    const copy = { signal: 'allocatableMemory.available', type: 'hard', value: { quantity: 1073741824n } };
    expect(settings).toEqual({
      profile: 'kubelet',
      mode: 'enforce',
      kubeletConfiguration: { file: '/a', dropInDir: '/b' },
      pods: { source: 'kubelet:https://localhost:10250', maxAgeMs: 60_000 },
      stats: { source: 'summary:/s' },
      kubelet: {
        tokenFile: '/t',
        caFile: '/ca',
        clientCertificateFile: '/c',
        clientKeyFile: '/k',
        serverName: 'node-1',
        deadlineMs: 1000,
      },
      api: { kubeconfig: '/kc', events: false, conditions: true, taints: true, deadlineMs: 2000 },
      runtime: { endpoint: '/r.sock', deadlineMs: 3000 },
      memoryQos: {
        enabled: false,
        throttlingFactor: 0.8,
        reservationPolicy: 'TieredReservation',
        protection: 'safe',
        headroom: 0.05,
        protectServices: true,
        limitFloods: true,
        writer: 'systemd',
        maxWritesPerTick: 5,
        onStop: 'reset',
      },
      eviction: {
        enabled: false,
        thresholds: [
          {
            ...copy,
            id: 'allocatableMemory.available hard 1Gi',
            gracePeriodMs: 0,
            minReclaim: reclaim,
            derived: true,
          },
          {
            id: 'memory.available hard 1Gi',
            signal: 'memory.available',
            type: 'hard',
            value: { quantity: 1073741824n },
            gracePeriodMs: 0,
            minReclaim: reclaim,
            derived: false,
          },
          {
            id: 'memory.available soft 2Gi',
            signal: 'memory.available',
            type: 'soft',
            value: { quantity: 2147483648n },
            gracePeriodMs: 60_000,
            minReclaim: reclaim,
            derived: false,
          },
        ],
        pressureTransitionPeriodMs: 0,
        maxPodGracePeriodSeconds: -1,
        alongsideKubelet: 'act',
        evictor: 'api',
        availability: 'honest',
        swap: 'ignore',
        stall: { share: 0.1, durationMs: 5000 },
        lookaheadMs: 0,
        budgetRefused: 'delete',
        unmeasured: 'evict',
        withinRequests: 'never',
        limits: { perMinute: 60, perHour: 300, perOwner: 5, ownerWindowMs: 600_000 },
        groups: 'count',
        protected: { namespaces: ['kube-system'], labels: new Map([['a', 'b']]), priorityAtLeast: 5 },
        backOffMs: 0,
      },
      taints: {
        evict: false,
        node: '/n',
        extra: [
          { key: 'a', value: 'b', effect: 'NoExecute' },
          { key: 'c', value: '', effect: 'NoExecute' },
        ],
      },
      forecast: { announce: false, horizonMs: 900_000, windowMs: 300_000 },

      reclaim: {
        bestEffort: 'enforce',
        burstable: 'dry-run',
        throttle: 'enforce',
        maxBytes: 1024n,
        maxDurationMs: 5000,
      },
      stuckContainers: {
        mode: 'enforce',
        scope: 'all',
        afterMs: 1000,
        step: 0.5,
        restoreAfterMs: 2000,
        withoutRoom: 'evict-first',
      },
      loop: { intervalMs: 2000, minIntervalMs: 1000, pollMemory: true },
      listen: 'unix:/run/nodeqos.sock',
      page: { listen: '[::1]:9478' },
      stateDir: '/state',
      audit: { file: '/audit', maxBytes: 1024n, keep: 1 },
      trace: { enabled: true, maxBytes: 1024n },
      log: { level: 'debug' },
    });
  });

  it.each(['none', ':9477', '0.0.0.0:1', '[::1]:9477', 'unix:/a', 'localhost:80'])(
    'accepts the listen address %s',
    (listen) => {
      expect(read(`listen: "${listen}"`).settings?.listen).toBe(listen);
    },
  );

  it.each(['api', 'file:/a', 'dir:/a', 'cri:/run/x.sock', '/a', './a'])(
    'accepts the pod source %s',
    (source) => {
      expect(read(`pods: {source: "${source}"}`).settings?.pods.source).toBe(source);
    },
  );

  it('merges drop-ins in order: maps merge by key, lists are replaced, and null deletes', () => {
    const { settings, errors } = read(
      'mode: enforce\nloop: {interval: 5s}\neviction: {protected: {namespaces: [a, b], labels: {x: y}}}',
      'loop: {minInterval: 1s}\neviction: {protected: {namespaces: [c]}}\nlisten: none',
      `${HEAD}mode: ~\neviction: {protected: {labels: {x: ~, z: w}}}`,
    );
    expect(errors).toEqual([]);
    expect(settings?.mode).toBe('dry-run');
    expect(settings?.loop).toEqual({ intervalMs: 5000, minIntervalMs: 1000, pollMemory: true });
    expect(settings?.eviction.protected).toEqual({ namespaces: ['c'], labels: new Map([['z', 'w']]) });
    expect(settings?.listen).toBe('none');
  });

  it('reports each problem in the file that causes it, in the order of the files', () => {
    const reading = read('mode: x\nlog: {level: y}', 'log: {level: z}\nfoo: 1', 'apiVersion: v1', 'pods: [');
    expect(lines(reading.errors)).toEqual([
      'main:3:1: mode: got a string "x"; write dry-run or enforce',
      '0.yaml:1:7: log.level: got a string "z"; write error or warn or info or debug',
      '0.yaml:2:1: foo: unknown key; correct its name or remove it',
      '1.yaml:1:1: apiVersion: is "v1"; write nodeqos.dev/v1alpha1',
      '2.yaml:1:8: is not YAML: Flow sequence in block collection must be sufficiently indented and end with a ]; fix this line or the one before it',
    ]);
    expect(reading.settings).toBeUndefined();
  });

  it('needs apiVersion and kind in the main file', () => {
    expect(lines(readNodeQosConfiguration({ file: 'f', text: 'mode: enforce' }, []).errors)).toEqual([
      'f: apiVersion: is missing; write nodeqos.dev/v1alpha1',
      'f: kind: is missing; write NodeQosConfiguration',
    ]);
  });
});

it('rejects forecast.announce if the window spans too few ticks', () => {
  const pathsFor = (text: string) =>
    readNodeQosConfiguration(undefined, [{ file: 'a.yaml', text }]).errors.map(({ path }) => path);
  expect(pathsFor('loop: {interval: 1m}\nforecast: {announce: true}')).toEqual(['forecast.announce']);
  expect(pathsFor('loop: {interval: 1m}')).toEqual([]);
});
