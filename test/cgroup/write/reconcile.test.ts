import { describe, expect, it } from 'vitest';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import { type ReconcileLimits, writesOfTick } from '#cgroup/write/reconcile.ts';

function entry(text: string): PlanEntry {
  const [cgroup = '', word = ''] = text.split(' ');
  const file = `memory.${word}` as MemoryFile;
  return {
    level: 'pod',
    namespace: null,
    pod: null,
    uid: null,
    container: null,
    qosClass: null,
    cgroup: cgroup === '-' ? null : cgroup,
    file,
    current: '0',
    desired: '4096',
    action: 'write',
    reason: '',
  };
}

const DIFFERING = ['k min', 'k/a min', '- min', 'k/a high', 'k/b high', 'k/b low', 'k low'].map(entry);
const NONE: ReadonlySet<string> = new Set();

function chosen(limits: Partial<ReconcileLimits>): readonly string[] {
  return writesOfTick(DIFFERING, {
    paused: NONE,
    inBackoff: NONE,
    inFlight: NONE,
    budget: 64,
    ...limits,
  }).map(({ cgroup, file }) => `${cgroup} ${file.slice('memory.'.length)}`);
}

const ALL = ['k min', 'k/a min', 'k/a high', 'k/b high', 'k/b low', 'k low'];

describe('the writes chosen for one tick', () => {
  it.each<[string, Partial<ReconcileLimits>, readonly string[]]>([
    ['are all values that differ, in order, except those whose cgroup is unknown', {}, ALL],
    ['are limited to the write budget', { budget: 3 }, ALL.slice(0, 3)],
    ['are none with a budget of 0', { budget: 0 }, []],
    ['are all writes with an unlimited budget', { budget: Number.POSITIVE_INFINITY }, ALL],
    [
      'exclude values whose repair is paused',
      { paused: new Set(['k/a/memory.min', 'k/memory.low']) },
      ['k min', ...ALL.slice(2, 5)],
    ],
    [
      'exclude values in backoff after a failure',
      { inBackoff: new Set(['k/b/memory.high']) },
      [...ALL.slice(0, 3), 'k/b low', 'k low'],
    ],
    [
      'exclude values with a write in flight',
      { inFlight: new Set(['k/a/memory.high']) },
      [...ALL.slice(0, 2), ...ALL.slice(3)],
    ],
    [
      'exclude memory.min and memory.low behind one that is in flight, but include memory.high',
      { inFlight: new Set(['k/memory.min']) },
      ['k/a high', 'k/b high'],
    ],
    [
      'do not spend the budget on skipped values',
      { budget: 1, paused: new Set(['k/memory.min']), inBackoff: new Set(['k/a/memory.min']) },
      ['k/a high'],
    ],
    [
      'exclude a lowering while the one before it is in flight',
      { inFlight: new Set(['k/b/memory.low']) },
      ALL.slice(0, 4),
    ],
  ])('%s', (_, limits, expected) => {
    expect(chosen(limits)).toEqual(expected);
  });

  it('returns the same entry objects that it was given', () => {
    const [first] = writesOfTick(DIFFERING, { paused: NONE, inBackoff: NONE, inFlight: NONE, budget: 1 });
    expect(first).toBe(DIFFERING[0]);
  });
});
