import { describe, expect, it } from 'vitest';
import { joinRounds, measure } from './evidence.ts';
import { byMachine, holdsAlso, remainingEntries, resultTable, verdict } from './judge.ts';

const pod = (name: string, status = {}) => ({
  metadata: { name, uid: `${name}-uid` },
  status: { phase: 'Running', ...status },
});
const exited = (name: string, exitCode: number) =>
  pod(name, { containerStatuses: [{ state: {}, lastState: { terminated: { exitCode } } }] });
const request = (name: string, status: number) => ({ name, status, atMs: 1000, answeredMs: 1040 });
const oomKill = (name) => `oom /kubepods.slice/kubepods-pod${name}_uid.slice/main.scope,task=loads\n`;

const BYSTANDER = pod('bystander');
const STARTED = 'note leaker ready\nnote leaker started\n';
const FALL = '0 left 500\n2000 left 299\n';
const WHEN_IDLE = { trace: '0 left 500\n', after: [pod('leaker'), BYSTANDER], evictions: [] };
const DONE = { ...WHEN_IDLE, noted: `${STARTED}note leaker done\n` };
const REFUSED = {
  trace: `${FALL}2020 frozen 0\n2100 thawed 0\n5000 left 2\n5500 ended 0\n5500 left 500\n`,
  after: [exited('leaker', 137), BYSTANDER],
  evictions: [request('leaker', 429)],
  noted: STARTED + oomKill('leaker'),
};

/** Unless stated, nodeqos freezes and evicts the leaker. */
function run(story: string, evidence = {}, more = {}) {
  const all = {
    contestant: 'protect',
    actors: [pod('leaker')],
    others: [BYSTANDER],
    after: [BYSTANDER],
    evictions: [request('leaker', 201)],
    trace: `${FALL}2020 frozen 0\n2020 left 280\n2300 left 400\n2400 ended 0\n`,
    noted: STARTED,
    ...evidence,
  };
  const rest = { seed: 1, jobReason: null, unusedMib: null, hostLoad: 1 };
  return { story, contestant: all.contestant, ...measure(all), ...rest, ...more };
}

/** nodeqos evicts these pods, and the others live. */
function evicting(...names: string[]) {
  const others = ['large', 'scavenger', 'small-high', 'bystander'].map((name) => pod(name));
  return {
    others,
    after: [pod('leaker'), ...others].filter(({ metadata }) => !names.includes(metadata.name)),
    evictions: names.map((name) => request(name, 201)),
    noted: DONE.noted,
  };
}

const killedAt = (cgroup: string) => ({
  ...evicting('large'),
  noted: `${STARTED}${oomKill('leaker')}limit ${cgroup}\n`,
});

describe('the judge of the eviction race against a kubelet', () => {
  const signalled = { contestant: 'earlyoom', evictions: [], after: [exited('leaker', 137), BYSTANDER] };

  it.each([
    ['the leaker is evicted', run('steady'), 'won'],
    ['earlyoom kills it', run('steady', signalled), 'won'],
    [
      'the kernel kills it during its eviction',
      run('steady', { noted: STARTED + oomKill('leaker') }),
      'lost',
    ],
    [
      'the kernel kills a service',
      run('steady', { noted: `${STARTED}oom /system.slice/a.service\n` }),
      'lost',
    ],
    ['it is evicted before it leaks', run('steady', { noted: 'note leaker ready\n' }), 'lost'],
    ['it outlasts the shortage', run('steady', { ...WHEN_IDLE, trace: FALL }), 'lost'],
    [
      'the bystander is evicted too',
      run('steady', { after: [], evictions: [request('leaker', 201), request('bystander', 201)] }),
      'lost',
    ],
    ['it never reaches the threshold', run('steady', WHEN_IDLE), 'invalid'],
    ['it crashes', run('steady', { evictions: [], after: [exited('leaker', 1), BYSTANDER] }), 'invalid'],
    ['a budget leaves it to the kernel', run('budget', REFUSED), 'won'],
    ['it is killed in spite of its budget', run('budget', { ...REFUSED, noted: STARTED }), 'lost'],
    [
      'it is deleted, with budgets overridden',
      run('budget', {
        contestant: 'override-budgets',
        evictions: [request('leaker', 429), request('leaker', 200)],
      }),
      'won',
    ],
    [
      'the kernel kills it, with budgets overridden',
      run('budget', { ...REFUSED, contestant: 'override-budgets' }),
      'lost',
    ],
    ['a burst survives', run('fast-burst', DONE), 'won'],
    ['a burst is evicted', run('fast-burst'), 'lost'],
    ['a burst that fits costs a neighbour', run('fast-burst', evicting('large')), 'lost'],
    ['a leak of high priority costs a lower one', run('priority', evicting('leaker', 'large')), 'won'],
    ['it costs the newcomer', run('newcomer', evicting('leaker', 'large')), 'won'],
    ['it costs two', run('priority', evicting('leaker', 'large', 'bystander')), 'lost'],
    ['it costs its equal', run('priority', evicting('leaker', 'small-high')), 'lost'],
    ['the kernel takes the lower one', run('priority', { noted: STARTED + oomKill('bystander') }), 'lost'],
    ['it gets room, and ends at its limit', run('limited', killedAt('/podleaker_uid.slice')), 'won'],
    ['it ends at the limit of kubepods', run('limited', killedAt('/kubepods.slice')), 'lost'],
    ['a peak costs the large low pod', run('slow-peak', evicting('scavenger')), 'won'],
    ['a peak costs another pod', run('slow-peak', evicting('bystander')), 'lost'],
    ['a peak is evicted too', run('slow-peak', evicting('scavenger', 'leaker')), 'lost'],
    ['a peak fits', run('slow-peak', evicting()), 'invalid'],
    ['a loop costs a neighbour and an OOM kill', run('comeback', killedAt('/kubepods.slice')), 'won'],
    ['a loop costs two neighbours', run('comeback', evicting('leaker', 'large', 'bystander')), 'lost'],
    ['a loop never fills the node', run('comeback', evicting()), 'invalid'],
    ['a cache fills', run('hot-cache', DONE, { unusedMib: 200 }), 'won'],
    ['a cache never fills', run('hot-cache', DONE, { unusedMib: 400 }), 'invalid'],
  ])('gives the expected verdict for a run in which %s', (_, result, expected) => {
    expect(verdict(result)).toBe(expected);
  });

  it("checks a scenario's extra conditions: a single freeze, a graceful stop, a Job's failure reason", () => {
    const twice = REFUSED.trace.replace('5000', '3000 frozen 0\n3100 thawed 0\n5000');
    const graceful = { noted: `${STARTED}note leaker preStop\nnote leaker SIGTERM\n` };
    const jobs = ['PodFailurePolicy', 'BackoffLimitExceeded'].map((jobReason) =>
      run('job', {}, { jobReason }),
    );
    expect([run('budget', REFUSED), run('budget', { trace: twice })].map(holdsAlso)).toEqual([true, false]);
    expect([run('slow', graceful), run('slow')].map(holdsAlso)).toEqual([true, false]);
    expect(jobs.map(holdsAlso)).toEqual([true, false]);
  });

  it('reports the longest of several shortages, and no recovery time if the last one has not ended', () => {
    const trace = `${FALL}2100 left 400\n3000 left 200\n3700 left 600\n`;
    expect(run('several', { trace })).toMatchObject({ backMs: 700, lowestMib: 200, mibPerSecond: 101 });
    expect(run('several', { trace: `${trace}4000 left 10\n` }).backMs).toBeNull();
  });

  it('counts each death once when it joins several rounds', () => {
    const after = [pod('bystander', { phase: 'Failed', reason: 'Evicted' })];
    const rounds = [run('returning'), run('returning', { after }), run('returning', { others: [] })];
    expect(resultTable([rounds.reduce(joinRounds)])).toContain('| 1 of 1 | nodeqos 3 | kubelet 1 |');
    for (const last of [evicting('leaker', 'large'), { noted: STARTED + oomKill('leaker') }])
      expect(verdict([...rounds, run('returning', last)].reduce(joinRounds))).toBe('lost');
  });

  it('counts every leak and OOM kill in a crash loop', () => {
    const noted = (STARTED + oomKill('leaker')).repeat(2) + STARTED;
    expect(resultTable([run('comeback', { noted })])).toContain('| leaks: 3, OOM kills: 2 |');
  });

  it('gives each run of a returning leak a machine of its own', () => {
    const selection = { contestant: 'protect', stories: ['returning', 'job', 'comeback'], runs: undefined };
    const machines = byMachine(selection, [run('returning')]).map((one) =>
      remainingEntries(one, []).map(({ story, seed }) => `${story} ${seed}`),
    );
    expect(machines).toEqual([['job 1', 'job 2', 'job 3'], ['comeback 1'], ['returning 2'], ['returning 3']]);
  });

  it('repeats an invalid run, but never a run that nodeqos lost', () => {
    const results = [run('fast-burst'), run('fast-burst', WHEN_IDLE, { seed: 2 })];
    const seeds = (contestant: string, story: string) =>
      remainingEntries({ contestant, stories: [story], runs: undefined }, results).map(({ seed }) => seed);
    expect(seeds('protect', 'fast-burst')).toEqual([2, 3]);
    expect([seeds('protect', 'steady').length, seeds('kubelet', 'steady').length]).toEqual([20, 3]);
  });

  it('shows in its table whether nodeqos, the kubelet or the kernel ended each pod', () => {
    const after = [pod('bystander', { phase: 'Failed', reason: 'Evicted' })];
    const table = resultTable([run('steady'), run('steady', { after }), run('budget', REFUSED)]);
    expect(table).toContain(
      '| `steady` | protect | 1 of 2 | nodeqos 2 | kubelet 1 | 0.3 (0.3) | 280 (280) |',
    );
    expect(table).toContain('| kernel 1 | - | 3.5 (3.5) | 2 (2) | frozen once: 1 of 1, for 80 (80) ms |');
  });
});
