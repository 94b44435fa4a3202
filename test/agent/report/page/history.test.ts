import { describe, expect, it } from 'vitest';
import { MemorySampleHistory } from '#agent/report/page/history.ts';
import { DecisionRecorder } from '#agent/report/page/recorder.ts';
import { evictionOrder } from '#test/fakes/program/tick-records.ts';

function filled(
  history: MemorySampleHistory,
  at: (second: number) => number | null,
): MemorySampleHistory['samples'] {
  for (let second = 0; second < 1024; second += 1)
    history.add({ atMs: second * 1000, availableBytes: at(second) });
  return history.samples;
}

describe('the history of memory', () => {
  it('covers the whole period with a bounded number of samples, and keeps a single dip', () => {
    const samples = filled(new MemorySampleHistory(4), (second) => (second === 300 ? 0 : 9));
    expect(samples.map(({ atMs, availableBytes }) => `${atMs / 1000}:${String(availableBytes)}`)).toEqual([
      '0:9',
      '300:0',
      '512:9',
      '768:9',
    ]);
  });

  it('drops the oldest samples once the maximum step is reached', () => {
    expect(filled(new MemorySampleHistory(3, 16_000), () => 9).map(({ atMs }) => atMs / 1000)).toEqual([
      976, 992, 1008,
    ]);
  });

  it('has a gap only where a whole step was not observed', () => {
    const samples = filled(new MemorySampleHistory(4), (second) => (second > 200 && second < 600 ? null : 9));
    expect(samples.map(({ availableBytes }) => availableBytes)).toEqual([9, null, 9, 9]);
  });
});

describe('the history of decisions', () => {
  it('keeps the latest decisions, and merges the start and the outcome of an eviction into one entry', () => {
    const recorder = new DecisionRecorder();
    for (let wallMs = 0; wallMs < 60; wallMs += 1) {
      const base = evictionOrder();
      const started = { order: { ...base, pod: { ...base.pod, uid: `u${wallMs}` } }, evictor: 'cgroup' };
      const ended = { ...started, outcome: { kind: 'gone' }, reactionMs: 0, tookMs: 5 } as const;
      recorder.add({ wallMs, mode: 'enforce', event: { kind: 'evicting', ...started } });
      recorder.add({ wallMs: wallMs + 5, mode: 'enforce', event: { kind: 'eviction', ...ended } });
      recorder.add({
        wallMs,
        mode: 'enforce',
        event: { kind: 'reload', ok: true, changes: ['interval: 1s -> 2s'] },
      });
    }
    const latest = Array.from({ length: 50 }, (_, index) => ({ atMs: index + 10 }));
    expect(recorder.others).toMatchObject(latest);
    expect(recorder.after({ evictions: [], podEnds: [] }).evictions.toReversed()).toMatchObject(
      latest.map((one) => ({ ...one, outcome: 'gone' })),
    );
  });
});
