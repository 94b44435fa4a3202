import { expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { evictionEnded, evictionStarted } from '#agent/decide/eviction/pending/lifecycle.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '#agent/decide/eviction/state/state.ts';
import { INITIAL_POD_WATCH, watchPodEnds } from '#agent/decide/pods/ended-pods.ts';
import type { PodEnd } from '#agent/model/agent-event.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { HARD, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

const PODS = [memoryPod('hog', 900), memoryPod('other', 100)];
const [SHORT, CALM] = (['1Mi', '8Gi'] as const).map((left) => overviewInputs(PODS, left).observation);
const [hog, other] = SHORT.pods;
const POLICY = policyOf([HARD]);

type Tick = Observation & { readonly state?: EvictionState };

function endsIn(ticks: readonly Tick[], policy = POLICY): readonly PodEnd[] {
  let before = INITIAL_POD_WATCH;
  return ticks.flatMap(({ state = INITIAL_EVICTION_STATE, ...observation }) => {
    const { decision } = decideEviction(INITIAL_EVICTION_STATE, observation, policy);
    const { watch, ends } = watchPodEnds(before, { state, observation, policy }, decision);
    before = watch;
    return ends;
  });
}

function afterAttempt(outcome: EvictionOutcome): EvictionState {
  const { state, decision } = decideEviction(INITIAL_EVICTION_STATE, SHORT, POLICY);
  const [order] = decision.evictions;
  return evictionEnded(evictionStarted(state, order, SHORT, POLICY), order, { outcome, atMs: 0 }, POLICY);
}

it("reports the kubelet's eviction if the pod's status shows it", () => {
  const disruption = { reason: 'Evicted', message: 'The node was low on resource: memory.' };
  expect(endsIn([CALM, { ...CALM, pods: [hog, { ...other, phase: 'Failed', disruption }] }])).toMatchObject([
    { pod: { name: 'other' }, evictedByKubelet: true, message: disruption.message },
  ]);
});

it('reports a pod that is gone at the first tick after a shortage, however late that is', () => {
  expect(endsIn([SHORT, { ...CALM, atMs: 9000, pods: [hog] }])).toMatchObject([{ pod: other }]);
});

it("reports a pod that ends while only the kubelet's threshold is met", () => {
  const ticks = [CALM, { ...CALM, pods: [hog] }];
  const policy = { ...POLICY, kubeletThresholds: [hard('memory.available', '9Gi')] };
  expect([endsIn(ticks, policy).length, endsIn(ticks).length]).toEqual([1, 0]);
});

it.each<EvictionOutcome>([
  { kind: 'refused', why: 'a budget' },
  { kind: 'unreachable', why: 'a timeout', isUnanswered: true },
])('reports the end of a pod after the outcome $kind, even some time after the shortage', (outcome) => {
  const state = afterAttempt(outcome);
  const calm = { ...CALM, state, pods: [{ ...hog, terminating: true }, other] };
  expect(endsIn([{ ...SHORT, state }, calm, { ...calm, atMs: 30_000, pods: [] }])).toMatchObject([
    { pod: { name: 'hog' } },
  ]);
});

it.each([
  ['this run', afterAttempt({ kind: 'gone' })],
  [
    'an earlier run',
    { ...INITIAL_EVICTION_STATE, recent: [{ key: podKey(hog), atMs: 0, isSuccessor: false }] },
  ],
])('leaves out a pod that %s has evicted', (_, state) => {
  expect(endsIn([SHORT, { ...SHORT, state, pods: [other] }])).toEqual([]);
});

it.each<[string, readonly Tick[]]>([
  ['it has succeeded', [SHORT, { ...SHORT, pods: [hog, { ...other, phase: 'Succeeded' }] }]],
  ['the shortage was over a minute before', [SHORT, CALM, { ...CALM, atMs: 61_000, pods: [] }]],
  [
    'it was being deleted',
    [
      { ...SHORT, pods: [hog, { ...other, terminating: true }] },
      { ...SHORT, pods: [hog] },
    ],
  ],
  ['the whole list is missing', [SHORT, { ...SHORT, pods: [], podsAgeMs: Infinity }]],
])('leaves out a pod if %s', (_, ticks) => {
  expect(endsIn(ticks)).toEqual([]);
});
