import { describe, expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { INITIAL_EVICTION_STATE, podKey } from '#agent/decide/eviction/state/state.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import { evictionDecision } from '#agent/report/page/content.ts';
import { DecisionRecorder } from '#agent/report/page/recorder.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

function wouldEvict(name: string): readonly AgentEvent[] {
  const { observation, policy } = overviewInputs([memoryPod(name, 100)], '1Mi');
  const { evictions } = decideEviction(INITIAL_EVICTION_STATE, observation, policy).decision;
  return evictions.map((order) => ({
    kind: 'eviction',
    order,
    evictor: 'dry',
    outcome: { kind: 'dry-run' },
    reactionMs: undefined,
    tookMs: 0,
  }));
}

it('says that a dry-run victim replaces the one before it in the same shortage', () => {
  const recorder = new DecisionRecorder();
  const over = { kind: 'condition', type: 'MemoryPressure', status: false, signals: [] } as const;
  for (const event of [...wouldEvict('a'), ...wouldEvict('b'), over, ...wouldEvict('c')])
    recorder.add({ event, wallMs: 0, mode: 'dry-run' });
  expect([...recorder.evictions.values()].map((one) => evictionDecision(one).text)).toEqual([
    'would have been evicted by nodeqos for memory.available',
    'would have been evicted by nodeqos for memory.available, instead of default/a',
    'would have been evicted by nodeqos for memory.available',
  ]);
});

it('lists a second eviction of a pod beside the first, but a retry in place of its attempt', () => {
  const recorder = new DecisionRecorder();
  const outcomes = [{ kind: 'gone' }, { kind: 'failed', why: 'timeout' }, { kind: 'gone' }] as const;
  for (const [wallMs, outcome] of outcomes.entries())
    for (const event of wouldEvict('a'))
      recorder.add({ event: { ...event, outcome } as AgentEvent, wallMs, mode: 'enforce' });
  const text = 'was evicted by nodeqos for memory.available';
  expect([...recorder.evictions.values()].map((one) => evictionDecision(one))).toMatchObject([
    { atMs: 0, text },
    { atMs: 2, text },
  ]);
});

it('keeps only the last reload that changed nothing', () => {
  const recorder = new DecisionRecorder();
  for (let wallMs = 0; wallMs < 100; wallMs += 1) {
    const changes = wallMs < 2 ? ['interval: 1s -> 2s'] : [];
    recorder.add({ event: { kind: 'reload', ok: true, changes }, wallMs, mode: 'dry-run' });
  }
  expect(recorder.others.map(({ atMs }) => atMs)).toEqual([0, 1, 99]);
});

describe('a pod that leaves the list', () => {
  const { observation } = overviewInputs([memoryPod('a', 100), memoryPod('b', 100)], '1Mi');
  const [a, b] = observation.pods;

  function texts(
    later: object,
    isShort = true,
    first = b,
    state = INITIAL_EVICTION_STATE,
  ): readonly string[] {
    const recorder = new DecisionRecorder();
    const node = { hasKubelet: true };
    recorder.trackEndedPods({ ...observation, node, pods: [a, first] }, 0, isShort, state);
    recorder.trackEndedPods({ ...observation, node, pods: [a], ...later }, 1, isShort, state);
    return recorder.others.map(({ text }) => text);
  }

  it('is listed as evicted by the kubelet if its status says so', () => {
    const disruption = { reason: 'Evicted', message: 'The node was low on resource: memory.' };
    expect(texts({ pods: [a, { ...b, phase: 'Failed', disruption }] }, false)).toEqual([
      'default/b was evicted by the kubelet: The node was low on resource: memory.',
    ]);
  });

  it('is listed with the command that shows the reason, if it ends during a shortage', () => {
    expect(texts({})).toEqual([
      expect.stringContaining('nodeqos explain default/b says whether the kubelet'),
    ]);
  });

  it('is not listed if an earlier run of the agent has evicted it', () => {
    const recent = [{ key: podKey(b), atMs: 0, isSuccessor: false }];
    expect(texts({}, true, b, { ...INITIAL_EVICTION_STATE, recent })).toEqual([]);
  });

  it('is not listed if it has succeeded, or if the shortage was over a minute before', () => {
    const recorder = new DecisionRecorder();
    recorder.trackEndedPods(observation, 0, true, INITIAL_EVICTION_STATE);
    recorder.trackEndedPods({ ...observation, pods: [a] }, 61_000, false, INITIAL_EVICTION_STATE);
    expect([recorder.others, texts({ pods: [a, { ...b, phase: 'Succeeded' }] })]).toEqual([[], []]);
  });

  it('is not listed if there was no shortage, if it was being deleted, or if the whole list is missing', () => {
    const missing = texts({ pods: [], podsAgeMs: Infinity });
    expect([texts({}, false), texts({}, true, { ...b, terminating: true }), missing]).toEqual([[], [], []]);
  });
});
