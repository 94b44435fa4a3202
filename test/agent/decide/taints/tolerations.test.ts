import { describe, expect, it } from 'vitest';
import { tolerates } from '#agent/decide/taints/tolerations.ts';
import type { Taint } from '#agent/model/node.ts';
import type { Pod, Toleration } from '#agent/model/pod.ts';
import { avoidanceScores, podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import { taintLines } from '#agent/tools/whatif/rules/taints/taint-report.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const tol = (more: Partial<Toleration> = {}): Toleration => ({
  key: '',
  operator: 'Exists',
  value: '',
  effect: '',
  ...more,
});
const taint = (key: string, effect = 'NoExecute', value = ''): Taint => ({ key, value, effect });
const pod = (...tolerations: readonly Toleration[]): Pod => ({ ...podOf({ name: 'web' }), tolerations });

describe('a toleration', () => {
  it.each<[string, Toleration, Taint, boolean]>([
    ['of every key and effect matches', tol(), taint('a'), true],
    ['of the same key matches', tol({ key: 'a' }), taint('a'), true],
    ['of another key does not match', tol({ key: 'b' }), taint('a'), false],
    ['of the same effect matches', tol({ effect: 'NoExecute' }), taint('a'), true],
    ['of another effect does not match', tol({ effect: 'NoSchedule' }), taint('a'), false],
    ['with Exists matches any value', tol({ key: 'a', value: 'x' }), taint('a', 'NoExecute', 'y'), true],
    [
      'with Equal matches the same value',
      tol({ key: 'a', operator: 'Equal', value: 'y' }),
      taint('a', 'NoExecute', 'y'),
      true,
    ],
    [
      'with Equal does not match another value',
      tol({ key: 'a', operator: 'Equal', value: 'x' }),
      taint('a', 'NoExecute', 'y'),
      false,
    ],
    [
      'with an empty operator matches like Equal',
      tol({ key: 'a', operator: '', value: 'y' }),
      taint('a', 'NoExecute', 'y'),
      true,
    ],
    [
      'with an empty operator does not match another value',
      tol({ key: 'a', operator: '', value: '' }),
      taint('a', 'NoExecute', 'y'),
      false,
    ],
    ['with an unknown operator does not match', tol({ key: 'a', operator: 'In' }), taint('a'), false],
    [
      'with tolerationSeconds and NoExecute matches',
      tol({ effect: 'NoExecute', tolerationSeconds: 5n }),
      taint('a'),
      true,
    ],
    ['with tolerationSeconds and no effect matches', tol({ tolerationSeconds: 5n }), taint('a'), true],
    [
      'with tolerationSeconds and NoSchedule does not match',
      tol({ effect: 'NoSchedule', tolerationSeconds: 5n }),
      taint('a', 'NoSchedule'),
      false,
    ],
  ])('%s', (_what, toleration, one, matches) => {
    expect(tolerates(toleration, one)).toBe(matches);
  });
  it.each<[string, string, string, boolean]>([
    ['Gt', '950', '949', true],
    ['Gt', '950', '950', false],
    ['Gt', '950', '951', false],
    ['Lt', '950', '951', true],
    ['Lt', '950', '950', false],
    ['Lt', '950', '949', false],
    ['Gt', '-1', '-2', true],
    ['Gt', '0', '-1', true],
    ['Gt', '0950', '1', false],
    ['Gt', '+5', '1', false],
    ['Gt', '950x', '1', false],
    ['Gt', ' 5', '1', false],
    ['Gt', '1.5', '1', false],
    ['Gt', '-0', '-1', false],
    ['Gt', '', '-1', false],
    ['Gt', '5', '01', false],
    ['Gt', '9223372036854775807', '1', true],
    ['Gt', '9223372036854775808', '1', false],
    ['Lt', '-9223372036854775808', '1', true],
    ['Lt', '-9223372036854775809', '1', false],
  ])(
    'with %s, a taint value of %j and its own value of %j matches: %s',
    (operator, value, bound, matches) => {
      expect(tolerates(tol({ key: 'a', operator, value: bound }), taint('a', 'NoSchedule', value))).toBe(
        matches,
      );
    },
  );
});

describe('the effect of taints on a pod', () => {
  it('without taints, the pod is schedulable and stays', () => {
    expect(podTaintEntry(pod(), [])).toEqual({
      namespace: 'default',
      name: 'web',
      schedulable: true,
      firstUntolerated: null,
      preferNoScheduleCount: 0,
      noExecute: 'stay',
      evictAfterSeconds: null,
      decidedBy: null,
    });
  });
  it("the first untolerated taint in the Node's order is reported", () => {
    const taints = [
      taint('soft', 'PreferNoSchedule'),
      taint('a', 'NoSchedule'),
      taint('b', 'NoSchedule'),
      taint('c'),
    ];
    expect(podTaintEntry(pod(tol({ key: 'a' }), tol({ key: 'c' })), taints)).toMatchObject({
      schedulable: false,
      firstUntolerated: taint('b', 'NoSchedule'),
    });
    expect(podTaintEntry(pod(tol({ key: 'a' }), tol({ key: 'b' })), taints)).toMatchObject({
      schedulable: false,
      firstUntolerated: taint('c'),
    });
  });
  it('PreferNoSchedule taints are counted unless a toleration of that effect or of every effect matches', () => {
    const taints = [
      taint('a', 'PreferNoSchedule'),
      taint('b', 'PreferNoSchedule'),
      taint('c', 'PreferNoSchedule'),
    ];
    const tolerations = [
      tol({ key: 'a', effect: 'PreferNoSchedule' }),
      tol({ key: 'b' }),
      tol({ key: 'c', effect: 'NoSchedule' }),
    ];
    expect(podTaintEntry(pod(...tolerations), taints)).toMatchObject({
      preferNoScheduleCount: 1,
      schedulable: true,
    });
    expect(podTaintEntry(pod(), [...taints, taint('d', 'NoSchedule')])).toMatchObject({
      preferNoScheduleCount: 3,
    });
  });

  type Outcome = readonly ['stay' | 'evict-now' | 'evict-after', bigint | null, string | null];
  const only = tol({ key: 'a', effect: 'NoExecute' });
  it.each<[string, readonly Taint[], readonly Toleration[], Outcome]>([
    ['it stays without a NoExecute taint', [taint('a', 'NoSchedule')], [], ['stay', null, null]],
    ['it is evicted at once without a toleration', [taint('a')], [], ['evict-now', null, 'a']],
    [
      'it is evicted after a toleration of 100 s',
      [taint('a')],
      [{ ...only, tolerationSeconds: 100n }],
      ['evict-after', 100n, 'a'],
    ],
    ['it stays with a toleration without a time', [taint('a')], [only], ['stay', null, 'a']],
    [
      'it is evicted at once if it tolerates only another taint',
      [taint('b')],
      [only],
      ['evict-now', null, 'b'],
    ],
    [
      'it is evicted after 1 s if two taints are tolerated for 1 s and 100 s',
      [taint('a'), taint('b')],
      [tol({ key: 'a', tolerationSeconds: 100n }), tol({ key: 'b', tolerationSeconds: 1n })],
      ['evict-after', 1n, 'b'],
    ],
    [
      'it is evicted at once if only one of two taints is tolerated',
      [taint('a'), taint('b')],
      [only],
      ['evict-now', null, 'b'],
    ],
    [
      'it is evicted at once with a toleration of another value',
      [taint('a')],
      [tol({ key: 'a', operator: 'Equal', value: 'x', effect: 'NoExecute', tolerationSeconds: 300n })],
      ['evict-now', null, 'a'],
    ],
    [
      'the first matching toleration counts, 600 s listed before 5 s',
      [taint('a')],
      [tol({ key: 'a', tolerationSeconds: 600n }), tol({ tolerationSeconds: 5n })],
      ['evict-after', 600n, 'a'],
    ],
    [
      'the first matching toleration counts, 5 s listed before 600 s',
      [taint('a')],
      [tol({ tolerationSeconds: 5n }), tol({ key: 'a', tolerationSeconds: 600n })],
      ['evict-after', 5n, 'a'],
    ],
    [
      'it stays if a toleration without a time is listed before a timed one',
      [taint('a')],
      [tol(), tol({ key: 'a', tolerationSeconds: 10n })],
      ['stay', null, 'a'],
    ],
    [
      'it is evicted at once with a toleration of 0 s',
      [taint('a')],
      [tol({ tolerationSeconds: 0n })],
      ['evict-now', null, 'a'],
    ],
    [
      'it is evicted at once with a toleration of -5 s',
      [taint('a')],
      [tol({ tolerationSeconds: -5n })],
      ['evict-now', null, 'a'],
    ],
    [
      'it is evicted after a toleration of 1 s',
      [taint('a')],
      [tol({ tolerationSeconds: 1n })],
      ['evict-after', 1n, 'a'],
    ],
    [
      'it is evicted after 60 s if two taints are tolerated for 60 s and forever',
      [taint('a'), taint('b')],
      [tol({ key: 'a' }), tol({ key: 'b', tolerationSeconds: 60n })],
      ['evict-after', 60n, 'b'],
    ],
    [
      'the first of two taints with equal times decides',
      [taint('a'), taint('b')],
      [tol({ tolerationSeconds: 60n })],
      ['evict-after', 60n, 'a'],
    ],
  ])('%s', (_what, taints, tolerations, [noExecute, evictAfterSeconds, decider]) => {
    const entry = podTaintEntry(pod(...tolerations), taints);
    expect([entry.noExecute, entry.evictAfterSeconds, entry.decidedBy?.taint.key ?? null]).toEqual([
      noExecute,
      evictAfterSeconds,
      decider,
    ]);
  });
  it('the deciding toleration is reported without its empty fields', () => {
    const full = tol({ key: 'a', operator: 'Equal', value: 'v', effect: 'NoExecute', tolerationSeconds: 9n });
    expect(podTaintEntry(pod(full), [taint('a', 'NoExecute', 'v')]).decidedBy).toEqual({
      taint: taint('a', 'NoExecute', 'v'),
      toleration: { key: 'a', operator: 'Equal', value: 'v', effect: 'NoExecute', tolerationSeconds: 9n },
    });
    const empty = { key: '', operator: '', value: '', effect: '' };
    expect(podTaintEntry(pod(empty), [taint('a')]).decidedBy?.toleration).toEqual({ operator: 'Equal' });
    expect(podTaintEntry(pod(), [taint('a')]).decidedBy?.toleration).toBeNull();
  });
});

describe("the text that explains taints to a pod's owner", () => {
  const said = (taints: readonly Taint[], ...tolerations: readonly Toleration[]): readonly string[] =>
    taintLines(podTaintEntry(pod(...tolerations), taints));
  const TOLERATED = "It tolerates all of the node's NoSchedule and NoExecute taints.";
  it.each<[string, readonly Taint[], readonly Toleration[], readonly string[]]>([
    ['a node without taints', [], [], [TOLERATED]],
    [
      'a taint that prevents scheduling',
      [taint('a', 'NoSchedule', 'x')],
      [],
      ['It would not be scheduled here again: it does not tolerate a=x:NoSchedule.'],
    ],
    [
      'a PreferNoSchedule taint',
      [taint('a', 'PreferNoSchedule')],
      [],
      [
        TOLERATED,
        "The scheduler prefers other nodes, because the pod does not tolerate 1 of this node's PreferNoSchedule taints.",
      ],
    ],
    [
      'an untolerated taint that evicts at once',
      [taint('a')],
      [],
      [
        'It would not be scheduled here again: it does not tolerate a:NoExecute.',
        'a:NoExecute evicts it immediately, because it has no matching toleration.',
      ],
    ],
    [
      'a taint that evicts at once because of a toleration of 0 s',
      [taint('a')],
      [tol({ tolerationSeconds: 0n })],
      [TOLERATED, 'a:NoExecute evicts it immediately, because of its toleration (no key) Exists 0 s.'],
    ],
    [
      'a taint that evicts after tolerationSeconds',
      [taint('a')],
      [tol({ key: 'a', effect: 'NoExecute', tolerationSeconds: 300n })],
      [TOLERATED, 'a:NoExecute evicts it after 300 s, because of its toleration a Exists NoExecute 300 s.'],
    ],
    [
      'a NoExecute taint that is tolerated forever',
      [taint('a', 'NoExecute', 'v')],
      [tol({ key: 'a', operator: 'Equal', value: 'v' })],
      [TOLERATED, 'It keeps running despite a=v:NoExecute, because of its toleration a Equal v.'],
    ],
  ])('describes %s', (_what, taints, tolerations, sentences) => {
    expect(said(taints, ...tolerations)).toEqual(sentences);
  });
});

const soft = (text: string): Taint => {
  const [key = '', value = ''] = text.split('=');
  return { key, value, effect: 'PreferNoSchedule' };
};
const equal = (key: string, value: string, effect: string): Toleration => ({
  key,
  operator: 'Equal',
  value,
  effect,
});
const scores = (tolerations: readonly Toleration[], nodes: readonly (readonly Taint[])[]) =>
  avoidanceScores(
    nodes.map((taints) => BigInt(podTaintEntry({ ...podOf(), tolerations }, taints).preferNoScheduleCount)),
  );

describe("the scheduler's score of nodes for PreferNoSchedule taints", () => {
  it.each<[string, readonly Toleration[], readonly (readonly Taint[])[], readonly bigint[]]>([
    [
      'is 100 for a tolerated taint and 0 for an untolerated one (recalled)',
      [equal('foo', 'bar', 'PreferNoSchedule')],
      [[soft('foo=bar')], [soft('foo=blah')]],
      [100n, 0n],
    ],
    [
      'is 100 everywhere if all taints are tolerated (recalled)',
      [equal('a', '1', 'PreferNoSchedule'), equal('b', '2', 'PreferNoSchedule')],
      [[], [soft('a=1')], [soft('a=1'), soft('b=2')]],
      [100n, 100n, 100n],
    ],
    [
      'is 100, 50 and 0 for none, one and two untolerated taints (recalled)',
      [],
      [[], [soft('a=1')], [soft('a=1'), soft('b=2')]],
      [100n, 50n, 0n],
    ],
    [
      'ignores NoSchedule tolerations and NoSchedule taints (recalled)',
      [equal('a', '1', 'NoSchedule'), equal('b', '2', 'NoSchedule')],
      [[], [{ key: 'a', value: '1', effect: 'NoSchedule' }], [soft('a=1'), soft('b=2')]],
      [100n, 100n, 0n],
    ],
  ])('%s', (_what, tolerations, nodes, expected) => {
    expect(scores(tolerations, nodes)).toEqual(expected);
  });
  it.each<[string, readonly bigint[], readonly bigint[]]>([
    ['rounds a penalty of one third down', [1n, 3n], [67n, 0n]],
    ['is returned in the order of the nodes', [3n, 0n, 1n, 3n], [0n, 100n, 67n, 0n]],
    ['is an empty list without nodes', [], []],
  ])('%s', (_what, counts, expected) => {
    expect(avoidanceScores(counts)).toEqual(expected);
  });
});
