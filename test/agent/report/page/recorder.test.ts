import { expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { PageDecision } from '#agent/model/page.ts';
import { evictionDecision } from '#agent/report/page/content.ts';
import { DecisionRecorder } from '#agent/report/page/recorder.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

const NOTHING_EARLIER = { evictions: [], podEnds: [] };

function listed(recorder: DecisionRecorder): readonly PageDecision[] {
  return recorder
    .after(NOTHING_EARLIER)
    .evictions.toReversed()
    .map((one) => evictionDecision(one));
}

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
  expect(listed(recorder).map(({ text }) => text)).toEqual([
    'would have been evicted by nodeqos for memory.available',
    'would have been evicted by nodeqos for memory.available, instead of default/a',
    'would have been evicted by nodeqos for memory.available',
  ]);
});

it('lists a second eviction of a pod beside the first, but a retry together with its first attempt', () => {
  const recorder = new DecisionRecorder();
  const outcomes = [{ kind: 'gone' }, { kind: 'failed', why: 'timeout' }, { kind: 'gone' }] as const;
  for (const [wallMs, outcome] of outcomes.entries())
    for (const event of wouldEvict('a'))
      recorder.add({ event: { ...event, outcome } as AgentEvent, wallMs, mode: 'enforce' });
  const text = 'was evicted by nodeqos for memory.available';
  expect(listed(recorder)).toMatchObject([
    { atMs: 0, text },
    { atMs: 1, lastAtMs: 2, text: `${text} (2 attempts)` },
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
