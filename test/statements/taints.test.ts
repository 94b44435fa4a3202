import { describe, expect, it } from 'vitest';
import { taintText } from '#agent/decide/taints/taint.ts';
import { tolerates } from '#agent/decide/taints/tolerations.ts';
import type { Taint } from '#agent/model/node.ts';
import type { Pod, Toleration } from '#agent/model/pod.ts';
import { readNodeObject } from '#agent/observe/manifests/node-object.ts';
import { kubeletAdmission } from '#agent/tools/whatif/rules/kubelet/admission.ts';
import {
  withAutomaticTolerations,
  withDefaultSeconds,
} from '#agent/tools/whatif/rules/taints/automatic-tolerations.ts';
import { deviceReport } from '#agent/tools/whatif/rules/taints/device-report.ts';
import { expectedTaints } from '#agent/tools/whatif/rules/taints/expected-taints.ts';
import { editTaints } from '#agent/tools/whatif/rules/taints/taint-edits.ts';
import { podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import { parseTaintAddition, parseTaintRemoval } from '#config/taints/taint.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { nodeNamed, planFor, podNamed, snapshotOf } from '../fakes/cluster/cluster.ts';
import { podOf } from '../fakes/cluster/pods.ts';

/** `k=v:NoSchedule`. */
function taint(text: string): Taint {
  const read = parseTaintAddition(text);
  if (!read.ok) throw new Error(read.message);
  return read.value;
}
const tol = (parts: Partial<Toleration>): Toleration => ({
  key: '',
  operator: '',
  value: '',
  effect: '',
  ...parts,
});
const pod = (...tolerations: readonly Toleration[]): Pod => ({ ...podOf(), tolerations });
const entry = (taints: readonly string[], ...tolerations: readonly Toleration[]) =>
  podTaintEntry(pod(...tolerations), taints.map(taint));
const keysOf = (tolerations: readonly Toleration[]): readonly string[] =>
  tolerations.map(({ key, effect }) => `${key.replace('node.kubernetes.io/', '')}:${effect}`);

/** What is commonly said of taints and tolerations. */
describe('taints and tolerations', () => {
  const cluster = (spec: PlainRecord, nodeSpec: PlainRecord) => [
    podNamed('p', { spec }),
    nodeNamed('n', { labels: { disk: 'ssd' }, spec: nodeSpec }),
  ];
  const TAINTED = { taints: [{ key: 'a', value: 'x', effect: 'NoSchedule' }] };

  it('a node selector restricts a pod to matching nodes, and a taint keeps it off a node', () => {
    const outcome = (spec: PlainRecord, nodeSpec: PlainRecord) =>
      planFor(snapshotOf(...cluster(spec, nodeSpec))).outcome;
    expect(outcome({ nodeSelector: { disk: 'ssd' } }, {})).toBe('not-needed');
    expect(outcome({ nodeSelector: { disk: 'hdd' } }, {})).toBe('no-candidate');
    expect(outcome({}, TAINTED)).toBe('no-candidate');
  });

  it('a toleration allows a pod on a tainted node, but does not attract it there', () => {
    const tolerations = [{ key: 'a', operator: 'Exists' }];
    const free = planFor(snapshotOf(...cluster({ tolerations }, TAINTED), nodeNamed('m')));
    expect(free.reason).toBe(
      'it fits on m (on 2 of 2 nodes); m, n are tied, so the scheduler may pick any of them',
    );
  });

  it('a pod must tolerate every NoSchedule taint of a node', () => {
    const two = ['a=x:NoSchedule', 'b=y:NoSchedule'];
    expect(entry(two, tol({ key: 'a', operator: 'Exists' })).firstUntolerated?.key).toBe('b');
  });

  it('key=value:Effect adds a taint and a trailing dash removes it, as in kubectl', () => {
    const added = taint('key1=value1:NoSchedule');
    expect(added).toEqual({ key: 'key1', value: 'value1', effect: 'NoSchedule' });
    const removal = parseTaintRemoval('key1=value1:NoSchedule-');
    expect(removal.ok && editTaints([added], { add: [], remove: [removal.value] })).toEqual({
      ok: true,
      value: [],
    });
  });

  it('a taint is tolerated by Equal with its value, and by Exists', () => {
    const parts = { key: 'key1', effect: 'NoSchedule' };
    const both = [
      tol({ ...parts, operator: 'Equal', value: 'value1' }),
      tol({ ...parts, operator: 'Exists' }),
    ];
    expect(both.map((one) => tolerates(one, taint('key1=value1:NoSchedule')))).toEqual([true, true]);
  });

  it('kubelet admission ignores NoSchedule, and rejects all but static pods for NoExecute', () => {
    const answer = (effect: string, isStatic: boolean) => {
      const node = readNodeObject({
        kind: 'Node',
        metadata: { name: 'n' },
        spec: { taints: [{ key: 'a', effect }] },
        status: { allocatable: { cpu: '1', memory: '1Gi', pods: 3 } },
      });
      const [incoming] = snapshotOf(podNamed('p', { requests: 'S' })).pods;
      if (!node.ok || incoming === undefined) throw new Error('the scene is broken');
      return kubeletAdmission({ ...incoming, isStatic }, node.value, []).reason;
    };
    expect(answer('NoSchedule', false)).toBeNull();
    expect([answer('NoExecute', false), answer('NoExecute', true)]).toEqual(['TaintToleration', null]);
  });

  it('the operator defaults to Equal, and an empty key or effect matches any', () => {
    const matches = (parts: Partial<Toleration>, text = 'k=v:NoSchedule') =>
      tolerates(tol(parts), taint(text));
    expect([matches({ key: 'k', value: 'v' }), matches({ key: 'k', value: 'w' })]).toEqual([true, false]);
    expect([matches({ operator: 'Exists' }), matches({ operator: 'Exists', effect: 'NoExecute' })]).toEqual([
      true,
      false,
    ]);
    expect(matches({ key: 'k', operator: 'Exists' }, 'k:NoExecute')).toBe(true);
    expect([
      matches({ key: 'k', operator: 'Gt', value: '4' }, 'k=5:NoSchedule'),
      matches({ key: 'k', operator: 'Lt', value: '4' }, 'k=5:NoSchedule'),
    ]).toEqual([true, false]);
  });

  it('NoExecute evicts a pod at once, after tolerationSeconds, or never, depending on its toleration', () => {
    const outcome = (...tolerations: readonly Toleration[]) => {
      const { noExecute, evictAfterSeconds } = entry(['k:NoExecute'], ...tolerations);
      return [noExecute, evictAfterSeconds];
    };
    expect(outcome()).toEqual(['evict-now', null]);
    expect(outcome(tol({ key: 'k', operator: 'Exists', tolerationSeconds: 3600n }))).toEqual([
      'evict-after',
      3600n,
    ]);
    expect(outcome(tol({ key: 'k', operator: 'Exists' }))).toEqual(['stay', null]);
  });

  it('NoSchedule keeps new pods away and leaves running pods alone', () => {
    expect(entry(['k:NoSchedule'])).toMatchObject({ schedulable: false, noExecute: 'stay' });
  });

  it('PreferNoSchedule does not block scheduling, and misspelled effects are rejected', () => {
    expect(entry(['k:PreferNoSchedule'])).toMatchObject({ schedulable: true, preferNoScheduleCount: 1 });
    for (const effect of ['NoScheduler', 'PreferNoScheduler']) {
      expect(parseTaintAddition(`k:${effect}`).ok).toBe(false);
    }
  });

  it('taints that are tolerated do not count, and the effects of the others decide', () => {
    const taints = ['key1=value1:NoSchedule', 'key1=value1:NoExecute', 'key2=value2:NoSchedule'];
    const both = ['NoSchedule', 'NoExecute'].map((effect) => tol({ key: 'key1', value: 'value1', effect }));
    expect(entry(taints, ...both)).toMatchObject({
      schedulable: false,
      firstUntolerated: taint('key2=value2:NoSchedule'),
      noExecute: 'stay',
    });
    expect(
      entry(['a:PreferNoSchedule', 'b:PreferNoSchedule'], tol({ key: 'a', operator: 'Exists' }))
        .preferNoScheduleCount,
    ).toBe(1);
  });

  it('taints for dedicated nodes and special hardware are parsed and tolerated like any other', () => {
    const dedicated = taint('dedicated=groupName:NoSchedule');
    expect(tolerates(tol({ key: 'dedicated', value: 'groupName', effect: 'NoSchedule' }), dedicated)).toBe(
      true,
    );
    for (const special of [taint('special=true:NoSchedule'), taint('special=true:PreferNoSchedule')]) {
      expect(tolerates(tol({ key: 'special', value: 'true' }), special)).toBe(true);
      expect(tolerates(tol({ key: 'dedicated', value: 'groupName' }), special)).toBe(false);
    }
  });
});

/** What is said of taints that the control plane puts on nodes. */
describe('taints for node conditions', () => {
  const expected = (conditions: Readonly<Record<string, string>>, isUnschedulable = false) =>
    expectedTaints({
      conditions: Object.entries(conditions).map(([type, status]) => ({ type, status })),
      isUnschedulable,
    }).map((one) => taintText(one).replace('node.kubernetes.io/', ''));

  it.each([
    ['Ready', 'False', ['not-ready:NoSchedule', 'not-ready:NoExecute']],
    ['Ready', 'Unknown', ['unreachable:NoSchedule', 'unreachable:NoExecute']],
    ['MemoryPressure', 'True', ['memory-pressure:NoSchedule']],
    ['DiskPressure', 'True', ['disk-pressure:NoSchedule']],
    ['PIDPressure', 'True', ['pid-pressure:NoSchedule']],
    ['NetworkUnavailable', 'True', ['network-unavailable:NoSchedule']],
  ])('the condition %s=%s adds its taints', (type, status, taints) => {
    expect(expected({ [type]: status })).toEqual(taints);
  });

  it('a cordoned node gets NoSchedule but not NoExecute', () => {
    expect(expected({ Ready: 'True' }, true)).toEqual(['unschedulable:NoSchedule']);
  });

  it('a pod that tolerates an unreachable node for 6000 s is evicted after that time', () => {
    const parts = { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute' };
    const patient = tol({ ...parts, tolerationSeconds: 6000n });
    expect(entry(['node.kubernetes.io/unreachable:NoExecute'], patient).evictAfterSeconds).toBe(6000n);
    expect(withDefaultSeconds([patient])).toHaveLength(2);
  });

  it('admission adds 300 s tolerations for not-ready and unreachable by default', () => {
    const added = withDefaultSeconds([]);
    expect(keysOf(added)).toEqual(['not-ready:NoExecute', 'unreachable:NoExecute']);
    expect(added.map(({ tolerationSeconds }) => tolerationSeconds)).toEqual([300n, 300n]);
  });

  it('DaemonSet pods tolerate node condition taints forever, but network-unavailable only with hostNetwork', () => {
    const daemon = (hostNetwork: boolean) =>
      withAutomaticTolerations({ ...pod(), controllerKind: 'DaemonSet', hostNetwork }).tolerations;
    const always = [
      'not-ready:NoExecute',
      'unreachable:NoExecute',
      'disk-pressure:NoSchedule',
      'memory-pressure:NoSchedule',
      'pid-pressure:NoSchedule',
      'unschedulable:NoSchedule',
    ];
    expect(keysOf(daemon(false))).toEqual(always);
    expect(keysOf(daemon(true))).toEqual([...always, 'network-unavailable:NoSchedule']);
    expect(daemon(true).every(({ tolerationSeconds }) => tolerationSeconds === undefined)).toBe(true);
  });

  it('a Burstable pod does not tolerate memory pressure by default', () => {
    const burstable = podOf({
      spec: { containers: [{ name: 'c', resources: { requests: { memory: '1Mi' } } }] },
    });
    expect(keysOf(withAutomaticTolerations(burstable).tolerations)).not.toContain(
      'memory-pressure:NoSchedule',
    );
  });
});

describe('device taints', () => {
  it('evict every pod that shares the device, unless its claim tolerates them', () => {
    const name = { driver: 'gpu', pool: 'p', device: 'a' };
    const hot = { key: 'hot', value: '', effect: 'NoExecute', timeAddedMs: 0 } as const;
    const users = ['a', 'b'].map((called) => ({
      ...podOf({ name: called, metadata: { uid: called }, spec: { nodeName: 'n' } }),
      tolerations: [tol({ operator: 'Exists' })],
    }));
    const claim = (tolerations: readonly Toleration[]) => ({
      namespace: 'default',
      name: 'claim',
      devices: [{ ...name, tolerations }],
      requests: [],
      reservedFor: users.map(({ name: called, uid = '' }) => ({ name: called, uid })),
    });
    const outcomes = (tolerations: readonly Toleration[]) =>
      deviceReport(
        { devices: [{ ...name, nodeName: 'n', taints: [hot] }], rules: [], claims: [claim(tolerations)] },
        'n',
        users,
      ).devicePods.map(({ noExecute }) => noExecute);
    expect(outcomes([])).toEqual(['evict', 'evict']);
    expect(outcomes([tol({ key: 'hot', operator: 'Exists', effect: 'NoExecute' })])).toEqual([
      'stay',
      'stay',
    ]);
  });
});
