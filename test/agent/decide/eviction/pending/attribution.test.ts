import { describe, expect, it } from 'vitest';
import { unconfirmedOf } from '#agent/decide/eviction/pending/attribution.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';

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
    [{ kind: 'refused', why: 'a restart', isWithdrawn: true, isUnanswered: true }, {}],
  ])('with the outcome %j is marked as %j', (outcome, unconfirmed) => {
    expect(unconfirmedOf(outcome, false)).toEqual(unconfirmed);
    expect(unconfirmedOf(outcome, true)).toBeUndefined();
  });
});
