import { describe, expect, it } from 'vitest';
import { outcomeOf } from './deaths.ts';
import { extraDeaths, isValid, remainingEntries, resultTable } from './judge.ts';
import { storyOf } from './stories.ts';

const pod = (name: string, status = {}, metadata = {}) => ({
  metadata: { name, uid: `${name}-uid`, labels: { app: name.replace(/-.*/, '') }, ...metadata },
  status: { phase: 'Running', ...status },
});
const exited = (exitCode: number) => ({
  containerStatuses: [{ state: { terminated: { exitCode } }, lastState: {} }],
});
const eviction = (name: string) => ({ name, status: 201, atMs: 0, answeredMs: 10 });

const OTHERS = ['batch', 'leaker', 'api-1', 'api-2'].map((name) => pod(name));
const without = (...names: string[]) => OTHERS.filter(({ metadata }) => !names.includes(metadata.name));
const evicting = (...names: string[]) => ({ after: without(...names), evictions: names.map(eviction) });

/** Unless stated, nobody dies. */
function run(story: string, twin: string, evidence = {}, more = {}) {
  const quiet = {
    actors: [],
    others: OTHERS,
    after: OTHERS,
    evictions: [],
    trace: '0 left 500\n',
    noted: '',
  };
  const outcome = outcomeOf(storyOf({ story, seed: 1 }), { contestant: twin, ...quiet, ...evidence });
  return { story, twin, lru: 'classic', seed: 1, ...outcome, isPlayedOut: true, hostLoad: 1, ...more };
}

describe('the judge of paired runs with and without nodeqos', () => {
  const terminating = pod('api-1', exited(143), { deletionTimestamp: 'now' });

  it.each([
    ['a replica is replaced', { after: without('api-1') }, []],
    ['a replica that is replaced exits', { after: [...without('api-1'), terminating] }, []],
    ['a replica is evicted', evicting('api-1'), [{ of: 'api', by: 'nodeqos' }]],
    [
      'the kubelet evicts',
      { after: [...without('batch'), pod('batch', { phase: 'Failed', reason: 'Evicted' })] },
      [{ of: 'batch', by: 'kubelet' }],
    ],
    [
      'the kernel kills a pod and a service',
      { noted: 'oom /kubepods-podbatch_uid.slice/a.scope,task=loads\noom /system.slice/a.service,task=a\n' },
      [
        { of: 'batch', by: 'kernel' },
        { of: '/system.slice/a.service', by: 'kernel' },
      ],
    ],
  ])('counts the right deaths in a rolling update in which %s', (_, evidence, deaths) => {
    expect(run('rolling', 'protect', evidence).deaths).toEqual(deaths);
  });

  it.each([
    [
      { phase: 'Failed', reason: 'OutOfmemory', message: 'Pod was rejected' },
      'OutOfmemory: Pod was rejected',
    ],
    [exited(1), 'exit code 1'],
  ])('records why a pod failed', (status, why) => {
    const { deaths } = run('unpack', 'protect', { after: [...without('batch'), pod('batch', status)] });
    expect(deaths).toEqual([{ of: 'batch', by: 'itself', why }]);
  });

  it('starts the second new replica after the first old one is gone', () => {
    const { steps } = storyOf({ story: 'life', seed: 39 });
    expect(steps.filter((step) => step.kind === 'start' && (step.after ?? []).length > 0)).toMatchObject([
      { workload: { name: 'web-new-b' }, after: ['web-old-a'] },
    ]);
  });

  it('blames protect only for deaths that the kubelet-only run lacks, and never for the leaking pod', () => {
    const protect = run('priority', 'protect', evicting('leaker', 'batch', 'api-1', 'api-2'));
    const alone = run('priority', 'kubelet', { noted: 'oom batch_uid\noom api_2_uid\n' });
    expect(extraDeaths(protect, alone)).toEqual([{ of: 'api', by: 'nodeqos' }]);
  });

  it('repeats a run whose scenario did not play out, unless a pod was evicted or killed in it', () => {
    const results = [
      run('unpack', 'protect', evicting('batch'), { isPlayedOut: false }),
      run('unpack', 'protect', {}, { seed: 2, isPlayedOut: false }),
      run('unpack', 'protect', { after: [...without('batch'), pod('batch', exited(1))] }, { seed: 3 }),
      run('unpack', 'kubelet', {}, { seed: 4 }),
    ];
    expect(results.map(isValid)).toEqual([true, false, false, true]);
    const remaining = remainingEntries(
      { twin: 'protect', lru: 'classic', stories: ['unpack'], runs: 4, firstSeed: 1 },
      results,
    );
    expect(remaining.map(({ seed }) => seed)).toEqual([2, 3, 4]);
  });

  it('starts at the given seed', () => {
    const selection = { twin: 'protect', lru: 'classic', stories: ['life'], runs: 2, firstSeed: 31 } as const;
    expect(remainingEntries(selection, []).map(({ seed }) => seed)).toEqual([31, 32]);
  });

  it('uses the first run of each pair for the totals, even if it is invalid', () => {
    const table = resultTable([
      run('priority', 'kubelet', { noted: 'oom leaker_uid\noom api_2_uid\n' }),
      run('priority', 'protect', { after: [...without('batch'), pod('batch', exited(1))] }),
      run('priority', 'protect'),
      run('priority', 'protect', evicting('batch'), { seed: 2 }),
    ]);
    expect(table).toContain(
      '| Lost | 2 | 1 |\n| Healthy pods of high priority | 0 | 0 |\n| OOM-killed | 2 | 0 |',
    );
  });

  it('counts the healthy pods of high priority', () => {
    const { pods, leaker } = storyOf({ story: 'life', seed: 1 });
    const important = pods.find(({ name, priority }) => priority === 'high' && name !== leaker);
    const ordinary = pods.find(({ priority }) => priority === undefined);
    const table = resultTable([
      run('life', 'kubelet', {}, { deaths: [{ of: important.name, by: 'kernel' }] }),
      run('life', 'protect', {}, { deaths: [{ of: ordinary.name, by: 'nodeqos' }] }),
    ]);
    expect(table).toContain('| Healthy pods of high priority | 1 | 0 |');
  });

  it('compares a run only if the other run of its pair exists', () => {
    const table = resultTable([
      run('unpack', 'kubelet'),
      run('unpack', 'protect', evicting('batch')),
      run('unpack', 'protect', evicting('batch'), { seed: 2 }),
    ]);
    expect(table).toContain(
      '| `unpack` | classic | nobody (runs: 1) | batch by nodeqos 2 (runs: 2) | 1 of 1 |',
    );
  });
});
