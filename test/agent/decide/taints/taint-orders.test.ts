import { describe, expect, it } from 'vitest';
import { INITIAL_EVICTION_STATE, podKey } from '#agent/decide/eviction/state/state.ts';
import {
  chooseForTaints,
  recheckTaintEviction,
  type TaintChoiceRules,
} from '#agent/decide/taints/taint-evictions.ts';
import type { Taint } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { GONE, pod, tolerates } from '#test/fakes/eviction/tainted-node.ts';

const VALUED: Taint = { key: 'maintenance', value: 'now', effect: 'NoExecute' };

function contextOf(state = {}, observation = {}): TaintChoiceRules['context'] {
  return {
    state: { ...INITIAL_EVICTION_STATE, ...state },
    observation: {
      atMs: 0,
      readings: new Map(),
      pods: [],
      usage: undefined,
      layout: 'single',
      ...observation,
    },
    policy: policyOf([]),
  };
}

function choose(due: readonly Pod[], more: Partial<TaintChoiceRules> = {}) {
  const all = {
    taints: [GONE],
    context: contextOf(),
    isWanted: () => true,
    ...more,
  };
  return chooseForTaints(due, all);
}

const named = ({ order, withheld, isMoreDue }: ReturnType<typeof choose>): unknown => ({
  order: order?.pod.name,
  withheld: withheld.map(({ pod: { name }, why }) => `${name}: ${why}`),
  isMoreDue,
});

describe('the pod that is evicted for a taint', () => {
  it.each<[string, ReturnType<typeof choose>, unknown]>([
    ['is none if no pod is due', choose([]), { order: undefined, withheld: [], isMoreDue: false }],
    [
      'is the first of several due pods',
      choose([pod('b'), pod('a')]),
      { order: 'b', withheld: [], isMoreDue: true },
    ],
    ['is the only due pod', choose([pod('b')]), { order: 'b', withheld: [], isMoreDue: false }],
    [
      'is the first due pod that may be evicted',
      choose([pod('s', [], { isStatic: true }), pod('b')]),
      {
        order: 'b',
        withheld: ['s: it is a static pod, which the kubelet would restart'],
        isMoreDue: false,
      },
    ],
    [
      'is never a pod that is not a candidate, and no reason is reported for it',
      choose([pod('s', [], { isStatic: true }), pod('b')], { isWanted: () => false }),
      { order: undefined, withheld: [], isMoreDue: false },
    ],
    [
      'is never a pod that is held back, and no reason is reported for it',
      choose([pod('a'), pod('b')], {
        context: contextOf({
          evictions: new Map([[podKey(pod('a')), { stage: 'settled', backOffUntilMs: 1000 }]]),
        }),
      }),
      { order: 'b', withheld: [], isMoreDue: false },
    ],
    [
      'is none if a reason blocks all evictions, and pods with their own reason report that one',
      choose([pod('s', [], { isMirror: true }), pod('b')], {
        context: contextOf({}, { taintsAgeMs: 60_001 }),
      }),
      {
        order: undefined,
        withheld: [
          's: it is the mirror of a static pod, which the kubelet would restart',
          'b: the taints of the node could not be read for longer than 1m0s',
        ],
        isMoreDue: false,
      },
    ],
    [
      'is none if the pod tolerates the taint',
      choose([pod('a', [tolerates()])]),
      { order: undefined, withheld: [], isMoreDue: false },
    ],
  ])('%s', (_what, choice, expected) => {
    expect(named(choice)).toEqual(expected);
  });

  it('is evicted for the deciding taint, with a message that names it', () => {
    const message = 'The node has the taint maintenance=now:NoExecute, which the pod does not tolerate.';
    expect(choose([pod('a', [tolerates(5)])], { taints: [GONE, VALUED] }).order).toEqual({
      pod: pod('a', [tolerates(5)]),
      trigger: { kind: 'taint', taint: VALUED, message },
      gracePeriodSeconds: 7,
      usage: undefined,
      candidates: [],
      message,
    });
    expect(choose([pod('a', [tolerates(0)])]).order?.message).toBe(
      'The node has the taint gone:NoExecute, and the toleration of the pod has expired.',
    );
  });

  it('is never a static pod, for which the taint and the reason are reported', () => {
    const stays = pod('s', [], { isStatic: true });
    expect(choose([stays], { taints: [VALUED] }).withheld).toEqual([
      {
        pod: stays,
        taint: VALUED,
        reason: 'critical',
        why: 'it is a static pod, which the kubelet would restart',
      },
    ]);
  });

  it.each([
    [7, 7],
    [0, 0],
    [-1, 1],
    [undefined, 30],
  ])(
    'gets the grace period of a normal deletion: a terminationGracePeriodSeconds of %s gives %s s',
    (own, grace) => {
      const spec = own === undefined ? {} : { terminationGracePeriodSeconds: own };
      const one = podOf({ name: 'a', spec });
      expect(choose([one]).order?.gracePeriodSeconds).toBe(grace);
    },
  );
});

it('a pod chosen for a taint is still evicted at the recheck if only other pods or other taints have changed', () => {
  const { order } = choose([pod('a')]);
  if (order === undefined) throw new Error('nobody goes');
  const pods = [pod('b', [tolerates()]), pod('a'), pod('c', [], { terminating: true })];
  expect(recheckTaintEviction(order, { taints: [VALUED], pods })).toBeUndefined();
});
