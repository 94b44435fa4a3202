import { describe, expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import {
  evictionEnded,
  evictionStarted,
  evictionsAwaited,
  withEvent,
} from '#agent/decide/eviction/pending/lifecycle.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '#agent/decide/eviction/state/state.ts';
import { isEvictionStarting, withProgress } from '#agent/decide/overview/eviction-progress.ts';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import { evictionDecision } from '#agent/report/page/content.ts';
import { nextEvictionLines } from '#agent/tools/top/summary.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

const inputs = overviewInputs([memoryPod('hog', 100)], '1Mi');
const { observation, policy } = inputs;
const { state: short, decision } = decideEviction(INITIAL_EVICTION_STATE, observation, policy);
const [order] = decision.evictions;
const key = podKey(order.pod);

function called(isThroughApi: boolean): EvictionState {
  const call = { order, place: undefined, evictedAtMs: 0, startedAtMs: 0, isThroughApi };
  const decided = evictionStarted(short, order, observation, policy);
  return withEvent(decided, key, { kind: 'called', call, isAnswered: !isThroughApi });
}

const asked = called(true);
const accepted = withEvent(withEvent(asked, key, { kind: 'answered', order }), key, { kind: 'confirmed' });
const ended = (outcome: EvictionOutcome): EvictionState =>
  evictionEnded(asked, order, { outcome, atMs: 0 }, policy);

it('an eviction is not starting for as long as its request is unanswered', () => {
  const waiting = evictionsAwaited(asked, { ...observation, atMs: 9000, hasExited: () => false }, policy);
  expect([isEvictionStarting(asked, 0), isEvictionStarting(waiting, 9000)]).toEqual([true, false]);
});

it.each([
  ['default/hog is being evicted', accepted],
  ['default/hog is being evicted', called(false)],
  ['The request to evict default/hog has not been answered', asked],
  ['Waiting for default/hog to terminate', withEvent(asked, key, { kind: 'deleted', order })],
  ['Waiting to repeat the request to evict default/hog', ended({ kind: 'unreachable', why: 'a timeout' })],
  ['The eviction of default/hog was refused', ended({ kind: 'refused', why: 'a budget', budget: {} })],
])('the headline of the page and of top is "%s"', (underWay, state) => {
  const overview = nodeOverview({ ...inputs, state });
  expect(overview.next).toMatchObject({ pod: null, underWay });
  expect(JSON.stringify(nextEvictionLines(overview, 120)[0])).toContain(underWay);
});

describe("the page's entry", () => {
  const entry = { atMs: 0, pod: 'default/hog', uid: order.pod.uid ?? null, cause: 'pid.available' };
  const [listed, gone, unknown] = [observation, { pods: [] }, { pods: [], podsAgeMs: Infinity }];
  const idle = INITIAL_EVICTION_STATE;

  it.each([
    [{ outcome: 'evicting' }, accepted, listed, 'is being evicted by nodeqos'],
    [{ outcome: 'evicting' }, accepted, gone, 'has ended while nodeqos was evicting it'],
    [{ outcome: 'evicting' }, asked, listed, 'the eviction request has not been confirmed'],
    [{ outcome: 'evicting' }, asked, gone, 'it has ended, but it is not known'],
    [{ outcome: 'refused' }, idle, gone, '(refused) for pid.available; it has since ended'],
    [{ outcome: 'refused', withdrawn: true }, idle, listed, 'but the attempt was given up'],
    [{ outcome: 'unreachable', unconfirmed: true }, idle, gone, 'it has ended, but it is not known'],
    [{ outcome: 'still-there' }, idle, gone, 'ended late after nodeqos evicted it'],
    [{ outcome: 'still-there' }, idle, unknown, 'kept running after nodeqos evicted it'],
    [{ outcome: 'still-there', unconfirmed: true }, idle, unknown, 'pid.available; it is not known'],
  ])('for %j follows the state and the pod list (%#)', (recorded, state, list, text) => {
    expect(evictionDecision(withProgress({ ...entry, ...recorded }, state, list)).text).toContain(text);
  });
});
