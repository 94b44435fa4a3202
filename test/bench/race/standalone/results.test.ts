import { describe, expect, it } from 'vitest';
import type { PodFate, Result } from './entries.ts';
import { remainingEntries, resultTables, verdict } from './results.ts';
import type { StoryName } from './stories.ts';

const EVICTED = { ended: { atMs: 1000, by: 'contestant' } } as const;
const KILLED = { ended: { atMs: 3000, by: 'kernel' } } as const;

function result(story: StoryName, pods: readonly Partial<PodFate>[], more: Partial<Result> = {}): Result {
  return {
    ...({ machine: 'uml', story, contestant: 'nodeqos', seed: 1 } as const),
    pods: pods.map((pod) => ({
      name: 'a',
      isBystander: false,
      hasStarted: true,
      doneMs: null,
      ended: null,
      ...pod,
    })),
    ...{ lowestMib: 80, longestGapMs: 20, cost: null, records: [], hostLoad: 1 },
    ...more,
  };
}

describe('the results of a race', () => {
  it.each([
    ['the leaker is evicted', result('fast', [EVICTED]), 'won'],
    ['the kernel kills one of the leakers', result('several', [EVICTED, KILLED]), 'lost'],
    ['a bystander is evicted too', result('fast', [EVICTED, { ...EVICTED, isBystander: true }]), 'lost'],
    ['the leaker outlasts the shortage', result('fast', [{}]), 'lost'],
    ['a pod is evicted before it leaks', result('fast', [{ ...EVICTED, hasStarted: false }]), 'lost'],
    ['the leaker never starts', result('fast', [{ hasStarted: false }]), 'invalid'],
    ['the leak never reaches the threshold', result('slow', [{}], { lowestMib: 110 }), 'invalid'],
    ['the leaker crashes', result('fast', [{ ended: { atMs: 1, by: 'itself' } }]), 'invalid'],
    ['a full cache costs no pod', result('hot-cache', [{ doneMs: 900 }]), 'won'],
    ['a full cache costs its pod', result('hot-cache', [{ ...EVICTED, doneMs: 900 }]), 'lost'],
    ['the cache never fills', result('hot-cache', [{}]), 'invalid'],
    ['a throttled container stays stuck', result('throttled', [{}]), 'lost'],
  ])('when %s', (_, run, expected) => {
    expect(verdict(run)).toBe(expected);
  });

  const RESULTS = [
    result('fast', [EVICTED]),
    result('fast', [KILLED], { seed: 2, lowestMib: 0 }),
    result('fast', [{ hasStarted: false }], { seed: 3 }),
  ];

  it('are resumed with invalid and missing runs, never with lost ones', () => {
    const entries = remainingEntries(
      { machine: 'uml', runs: 4, stories: ['fast'], contestants: ['nodeqos'] },
      RESULTS,
    );
    expect(entries.map(({ seed }) => seed)).toEqual([3, 4]);
  });

  it('name each figure in which a peer is better', () => {
    const peer = (lowestMib: number, pod: Partial<PodFate>) =>
      result('fast', [pod], { contestant: 'earlyoom', lowestMib });
    expect(resultTables([...RESULTS, peer(40, KILLED)])).toMatch(
      /:\n\n- `fast`: least left 40 \(earlyoom\) against 0$/,
    );
    expect(resultTables([...RESULTS, peer(0, EVICTED)])).toContain(
      'share of runs won 1 (earlyoom) against 0.5; time 1 (earlyoom) against 2; worst time 1 (earlyoom) against 3',
    );
    expect(resultTables([...RESULTS, peer(0, KILLED)])).toContain('No peer is better');
    expect(resultTables(RESULTS)).not.toContain('peer');
  });

  it('count an invalid run in no row', () => {
    expect(resultTables(RESULTS)).toContain('Valid runs: 2 of 3.');
    expect(resultTables(RESULTS)).toContain(
      '| fast | nodeqos | 1 of 2 | 1 / 1 | 0 / 0 | 2.0 (3.0) | 40 (0) | - | - |',
    );
  });
});
