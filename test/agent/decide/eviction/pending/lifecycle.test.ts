import { describe, expect, it } from 'vitest';
import {
  adoptPending,
  evictionEnded,
  evictionStarted,
  syncRunningEvictions,
} from '#agent/decide/eviction/pending/lifecycle.ts';
import { INITIAL_EVICTION_STATE, podKey } from '#agent/decide/eviction/state/state.ts';
import type { EvictionOrder, PendingEviction } from '#agent/model/eviction.ts';
import { hard, Story } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, memoryPod, type UsedPod, used } from '#test/fakes/eviction/ranking.ts';

const POLICY = policyOf([hard('memory.available', '1000Mi')], { backOffMs: 60_000, unmeasured: 'evict' });

function orderFor(one: UsedPod): EvictionOrder {
  const story = new Story(POLICY);
  story.look(0, { 'memory.available': '600Mi' }, { pods: [one] });
  const [order] = story.orders;
  if (order === undefined) throw new Error('nothing was decided');
  const { podBytes, ...ofThePod } = order;
  expect(podBytes).toBeDefined();
  return ofThePod;
}

const RELEASE: PendingEviction = {
  namespace: 'default',
  name: 'a',
  uid: 'uid-a',
  cgroupUid: 'uid-a',
  evictedAtMs: 7,
  gracePeriodSeconds: 1,
  usage: { memoryWorkingSetBytes: 500n * MI },
  shortage: { signal: 'memory.available', available: 600n * MI, back: 0n },
};

describe('an eviction that was begun', () => {
  it('has no UID where the pod has none', () => {
    const state = evictionStarted(INITIAL_EVICTION_STATE, orderFor(used('a', { uid: '' })), 7);
    expect(state.pending).toEqual([
      {
        namespace: 'default',
        name: 'a',
        evictedAtMs: 7,
        gracePeriodSeconds: 1,
        usage: undefined,
        shortage: RELEASE.shortage,
        unfinished: { cause: expect.objectContaining({ kind: 'threshold' }) },
      },
    ]);
  });
  it('is pending once, last of all, from its last beginning', () => {
    const first = evictionStarted(INITIAL_EVICTION_STATE, orderFor(memoryPod('a', 500)), 1);
    const second = evictionStarted(first, orderFor(memoryPod('b', 500)), 2);
    const again = evictionStarted(second, orderFor(memoryPod('a', 500)), 7);
    expect(again.pending.map(({ name, evictedAtMs }) => [name, evictedAtMs])).toEqual([
      ['b', 2],
      ['a', 7],
    ]);
  });
});

describe('an eviction that has ended', () => {
  const order = orderFor(memoryPod('a', 500));
  const begun = evictionStarted(
    evictionStarted(INITIAL_EVICTION_STATE, orderFor(memoryPod('b', 1)), 1),
    order,
    7,
  );

  it('gone: counts on until what it used is back, and the pod is skipped for the backoff', () => {
    const state = evictionEnded(begun, order, { outcome: { kind: 'gone' }, atMs: 1000 }, POLICY);
    expect(state).toEqual({
      ...INITIAL_EVICTION_STATE,
      pending: [begun.pending[0], { ...RELEASE, unfinished: { cause: order.cause }, goneAtMs: 1000 }],
      backOffUntilMs: new Map([['uid-a', 61_000]]),
    });
  });
  it('gone after its time was over: counts from what was known when it was ordered', () => {
    const late = { ...INITIAL_EVICTION_STATE, backOffUntilMs: new Map([['uid-a', 900]]) };
    const { pending } = evictionEnded(late, order, { outcome: { kind: 'gone' }, atMs: 1000 }, POLICY);
    expect(pending).toEqual([{ ...RELEASE, evictedAtMs: 1000, goneAtMs: 1000 }]);
  });
  it.each([{ kind: 'gone' }, { kind: 'still-there', why: 'x' }, { kind: 'refused', why: 'x' }] as const)(
    '$kind after it had left the list: counts as from then, no longer and no shorter',
    (outcome) => {
      const settling = { ...RELEASE, goneAtMs: 500 };
      const left = { ...INITIAL_EVICTION_STATE, pending: [settling] };
      expect(evictionEnded(left, order, { outcome, atMs: 1000 }, POLICY)).toMatchObject({
        pending: left.pending,
        backOffUntilMs: new Map([['uid-a', 61_000]]),
      });
    },
  );
  it('gone for a limit of its own: no shortage waits for it', () => {
    const cause = { kind: 'storage-limit', limit: 'emptydirfs.limit', message: 'm' } as const;
    const own = { ...order, cause };
    const started = evictionStarted(INITIAL_EVICTION_STATE, own, 7);
    const { pending } = evictionEnded(started, own, { outcome: { kind: 'gone' }, atMs: 1000 }, POLICY);
    expect([started.pending[0]?.shortage, pending]).toEqual([undefined, []]);
  });

  it.each([
    { kind: 'still-there', why: 'x' },
    { kind: 'refused', why: 'x' },
  ] as const)('$kind: is not pending, and the pod is passed over for the back-off', (outcome) => {
    const state = evictionEnded(begun, order, { outcome, atMs: 1000 }, POLICY);
    const outlived = outcome.kind === 'refused' ? undefined : { sinceMs: 1000, usage: order.usage };
    expect(state).toEqual({
      ...INITIAL_EVICTION_STATE,
      pending: begun.pending.slice(0, 1),
      backOffUntilMs: new Map([['uid-a', 61_000]]),
      failures: new Map([['uid-a', { ...outcome, pod: 'default/a', atMs: 1000, attempts: 1, outlived }]]),
    });
  });
  it('dry-run: changes nothing', () => {
    expect(evictionEnded(begun, order, { outcome: { kind: 'dry-run' }, atMs: 1000 }, POLICY)).toBe(begun);
  });
});

describe('evictions of a former run', () => {
  it('are pending, before those of this one, and never from the future', () => {
    const begun = evictionStarted(INITIAL_EVICTION_STATE, orderFor(memoryPod('b', 1)), 9);
    const late = { ...RELEASE, name: 'c', uid: 'uid-c', evictedAtMs: 11 };
    const state = adoptPending(begun, [RELEASE, late], 10);
    expect(state.pending).toEqual([RELEASE, { ...late, evictedAtMs: 10 }, ...begun.pending]);
  });
  it('that are known already are not taken over', () => {
    const begun = evictionStarted(INITIAL_EVICTION_STATE, orderFor(memoryPod('a', 500)), 9);
    expect(adoptPending(begun, [RELEASE], 10)).toEqual(begun);
  });
  it('keep this one from taking a second pod for the same shortage', () => {
    const pods = [memoryPod('a', 500), memoryPod('b', 400)];
    const story = new Story(POLICY);
    story.state = adoptPending(story.state, [RELEASE], 1000);
    expect(story.look(1, { 'memory.available': '600Mi' }, { pods }).evict).toEqual([]);
    expect(story.look(32, { 'memory.available': '600Mi' }, { pods }).evict).toEqual([
      'b memory.available hard 1',
    ]);
    expect(story.failed).toEqual([RELEASE]);
  });
});

it('a pod is remembered by its UID, without one by its name', () => {
  expect(podKey({ namespace: 'n', name: 'a', uid: 'u' })).toBe('u');
  expect(podKey({ namespace: 'n', name: 'a' })).toBe('n/a');
});

describe('running evictions', () => {
  const order = orderFor(memoryPod('a', 500));
  const place = { cgroup: 'kubepods/poduid-a', inode: 7n };
  const running = [{ order, place, evictedAtMs: 7 }];
  const listed = { atMs: 1000, pods: [order.pod] };
  const unlisted = { atMs: 1000, pods: [] };
  const unfinished = { cause: order.cause, place };
  const passedOver = { ...INITIAL_EVICTION_STATE, backOffUntilMs: new Map([['uid-a', 61_000]]) };

  it('are pending and no more than that while they have time', () => {
    const state = { ...INITIAL_EVICTION_STATE, pending: [RELEASE] };
    expect(syncRunningEvictions(state, running, listed, POLICY)).toEqual(state);
    expect(syncRunningEvictions(state, running, unlisted, POLICY)).toEqual(state);
    expect(syncRunningEvictions(INITIAL_EVICTION_STATE, [], listed, POLICY)).toBe(INITIAL_EVICTION_STATE);
  });
  it('are skipped for the backoff once their time is over, as others are already', () => {
    const state = { ...INITIAL_EVICTION_STATE, backOffUntilMs: new Map([['uid-b', 5]]) };
    const late = { atMs: 31_007, pods: [order.pod] };
    expect(syncRunningEvictions(state, running, late, POLICY)).toEqual({
      ...INITIAL_EVICTION_STATE,
      backOffUntilMs: new Map([
        ['uid-b', 5],
        ['uid-a', 91_007],
      ]),
      failures: new Map([['uid-a', expect.objectContaining({ kind: 'still-there' })]]),
    });
    expect(
      syncRunningEvictions(INITIAL_EVICTION_STATE, running, { ...late, atMs: 31_006 }, POLICY).pending,
    ).toHaveLength(1);
  });
  it('are pending as before where the pod had left the list and is on it again, with what it used last', () => {
    const usage = { memoryWorkingSetBytes: 700n * MI };
    const state = {
      ...INITIAL_EVICTION_STATE,
      pending: [{ ...RELEASE, usage, evictedAtMs: 5, goneAtMs: 900 }],
    };
    const again = { ...RELEASE, usage, evictedAtMs: 5, unfinished };
    expect(syncRunningEvictions(state, running, listed, POLICY)).toEqual({
      ...INITIAL_EVICTION_STATE,
      pending: [again],
    });
  });
  it('settle where the pod is not listed, has finished, or is on an old list only', () => {
    const state = { ...INITIAL_EVICTION_STATE, pending: [{ ...RELEASE, goneAtMs: 900 }] };
    const finished = { atMs: 1000, pods: [{ ...order.pod, phase: 'Failed' } as const] };
    for (const list of [unlisted, finished, { ...listed, podsAgeMs: 60_001 }]) {
      expect(syncRunningEvictions(state, running, list, POLICY)).toEqual(state);
      expect(syncRunningEvictions(INITIAL_EVICTION_STATE, running, list, POLICY)).toEqual(passedOver);
    }
  });
});
