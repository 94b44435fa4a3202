import { describe, expect, it } from 'vitest';
import { unconfirmedOf } from '#agent/decide/eviction/pending/attribution.ts';
import { withLateEnd } from '#agent/decide/explain/eviction-outcome.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import { evictionDecision } from '#agent/report/page/content.ts';

describe('an eviction that nothing has confirmed', () => {
  it.each<[EvictionOutcome, object | undefined]>([
    [{ kind: 'gone' }, {}],
    [{ kind: 'gone', lastStatus: { phase: 'Failed', terminating: false } }, { ownReason: 'failed' }],
    [{ kind: 'gone', lastStatus: { phase: 'Succeeded', terminating: true } }, {}],
    [
      { kind: 'gone', lastStatus: { phase: 'Failed', terminating: true, disruption: { reason: 'Evicted' } } },
      { ownReason: 'kubelet-eviction' },
    ],
    [{ kind: 'gone', wasAlreadyDeleted: true }, undefined],
    [{ kind: 'still-there', why: 'a finalizer' }, {}],
    [{ kind: 'unreachable', why: 'a timeout', wasAccepted: true }, {}],
    [{ kind: 'unreachable', why: 'a timeout', isUnanswered: true }, {}],
    [{ kind: 'unreachable', why: 'an expired token' }, undefined],
    [{ kind: 'refused', why: 'a budget' }, undefined],
  ])('with the outcome %j is marked as %j', (outcome, unconfirmed) => {
    expect(unconfirmedOf(outcome, false)).toEqual(unconfirmed);
    expect(unconfirmedOf(outcome, true)).toBeUndefined();
  });
});

describe("the web page's entry for an overdue eviction", () => {
  const overdue = { atMs: 0, pod: 'shop/hog', uid: 'a', cause: 'pid.available', outcome: 'still-there' };

  it.each([
    [false, 0, 'ended late after nodeqos evicted it for pid.available'],
    [false, Infinity, 'kept running after nodeqos evicted it for pid.available'],
    [true, 0, 'was chosen by nodeqos for pid.available; it has ended, but it is not known'],
    [true, Infinity, 'was chosen by nodeqos for pid.available; it is not known'],
  ])('(unconfirmed: %s) follows an empty pod list that is %d ms old', (unconfirmed, podsAgeMs, text) => {
    const eviction = withLateEnd({ ...overdue, unconfirmed }, { pods: [], podsAgeMs });
    expect(evictionDecision(eviction).text).toContain(text);
  });
});
