import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Toleration } from '#agent/model/pod.ts';
import {
  withAutomaticTolerations,
  withDaemonTolerations,
  withDefaultSeconds,
} from '#agent/tools/whatif/rules/taints/automatic-tolerations.ts';
import { podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const tol = (key: string, effect = '', more: Partial<Toleration> = {}): Toleration => ({
  key: key === '' ? '' : `node.kubernetes.io/${key}`,
  operator: 'Exists',
  value: '',
  effect,
  ...more,
});
const seconds = (key: string): Toleration => tol(key, 'NoExecute', { tolerationSeconds: 300n });
const NOT_READY = seconds('not-ready');
const UNREACHABLE = seconds('unreachable');

describe('the default not-ready and unreachable tolerations', () => {
  it.each<[string, readonly Toleration[], readonly Toleration[]]>([
    ['are both added to a pod without tolerations', [], [NOT_READY, UNREACHABLE]],
    [
      'are both added beside a NoSchedule toleration of every key',
      [tol('', 'NoSchedule')],
      [NOT_READY, UNREACHABLE],
    ],
    ['are not added beside a toleration of everything', [tol('')], []],
    ['are not added beside a NoExecute toleration of every key', [tol('', 'NoExecute')], []],
    ['add only unreachable if the pod tolerates not-ready', [tol('not-ready', 'NoExecute')], [UNREACHABLE]],
    [
      'add only not-ready if the pod tolerates unreachable with every effect',
      [tol('unreachable')],
      [NOT_READY],
    ],
    [
      'are both added if the pod tolerates not-ready only for NoSchedule',
      [tol('not-ready', 'NoSchedule')],
      [NOT_READY, UNREACHABLE],
    ],
    [
      'are both added beside tolerations of other keys',
      [tol('disk-pressure', 'NoExecute')],
      [NOT_READY, UNREACHABLE],
    ],
    [
      'add only unreachable beside a not-ready toleration with another operator and value',
      [tol('not-ready', 'NoExecute', { operator: 'Equal', value: 'x', tolerationSeconds: 300n })],
      [UNREACHABLE],
    ],
  ])('%s', (_what, own, added) => {
    expect(withDefaultSeconds(own)).toEqual([...own, ...added]);
  });
  it('are suppressed by a toleration with another value, so the pod is evicted at once', () => {
    const own = tol('not-ready', 'NoExecute', { operator: 'Equal', value: 'x', tolerationSeconds: 300n });
    const taint = { key: 'node.kubernetes.io/not-ready', value: '', effect: 'NoExecute' };
    const entry = podTaintEntry({ ...podOf(), tolerations: withDefaultSeconds([own]) }, [taint]);
    expect([entry.noExecute, entry.evictAfterSeconds]).toEqual(['evict-now', null]);
  });
});

describe('tolerations of a DaemonSet', () => {
  const six = [
    tol('not-ready', 'NoExecute'),
    tol('unreachable', 'NoExecute'),
    tol('disk-pressure', 'NoSchedule'),
    tol('memory-pressure', 'NoSchedule'),
    tol('pid-pressure', 'NoSchedule'),
    tol('unschedulable', 'NoSchedule'),
  ];
  it('are the six that the controller adds', () => {
    expect(withDaemonTolerations({ tolerations: [], hostNetwork: false })).toEqual(six);
  });
  it('include network-unavailable with hostNetwork', () => {
    expect(withDaemonTolerations({ tolerations: [], hostNetwork: true })).toEqual([
      ...six,
      tol('network-unavailable', 'NoSchedule'),
    ]);
  });
  it('replace a matching toleration in place, dropping its tolerationSeconds, and keep all others', () => {
    const own = [UNREACHABLE, tol('unreachable', ''), tol('gpu', 'NoSchedule')];
    expect(withDaemonTolerations({ tolerations: own, hostNetwork: false })).toEqual([
      tol('unreachable', 'NoExecute'),
      own[1],
      own[2],
      ...six.filter(({ key }) => !key.endsWith('unreachable')),
    ]);
  });
  it.each<[string, Partial<Toleration>]>([
    ['operator', { operator: 'Equal' }],
    ['value', { value: 'x' }],
    ['effect', { effect: 'NoSchedule' }],
  ])('do not replace a toleration with another %s', (_what, more) => {
    const own = { ...NOT_READY, ...more };
    expect(withDaemonTolerations({ tolerations: [own], hostNetwork: false })).toEqual([own, ...six]);
  });
});

describe('tolerations that a cluster would have added to a pod', () => {
  const owned = (kind: string) => ({ ownerReferences: [{ kind, name: 'x', controller: true }] });
  it('are not-ready and unreachable for an ordinary pod', () => {
    const pod = podOf({ metadata: owned('ReplicaSet') });
    expect(withAutomaticTolerations(pod)).toEqual({ ...pod, tolerations: [NOT_READY, UNREACHABLE] });
  });
  it('are only the DaemonSet tolerations for a DaemonSet pod', () => {
    const pod = podOf({ metadata: owned('DaemonSet'), spec: { hostNetwork: true } });
    const { tolerations } = withAutomaticTolerations(pod);
    expect(tolerations).toEqual(withDaemonTolerations({ tolerations: [], hostNetwork: true }));
  });
  it('ignore a DaemonSet owner that is not the controller', () => {
    const pod = podOf({ metadata: { ownerReferences: [{ kind: 'DaemonSet', name: 'x' }] } });
    expect(withAutomaticTolerations(pod).tolerations).toEqual([NOT_READY, UNREACHABLE]);
  });
  it('are added once', () => {
    const toleration = fc.record({
      key: fc.constantFrom('', 'node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable', 'a'),
      operator: fc.constantFrom('Exists', 'Equal'),
      value: fc.constantFrom('', 'v'),
      effect: fc.constantFrom('', 'NoExecute', 'NoSchedule'),
    });
    fc.assert(
      fc.property(fc.array(toleration), fc.boolean(), (tolerations, isDaemon) => {
        const pod = { ...podOf({ metadata: isDaemon ? owned('DaemonSet') : {} }), tolerations };
        const once = withAutomaticTolerations(pod);
        expect(withAutomaticTolerations(once)).toEqual(once);
      }),
    );
  });
});
