import { describe, expect, it } from 'vitest';
import { LRUS, type PodResult, type Result, RUNS, VARIANT_NAMES, type VariantName } from './entries.ts';
import { verdicts } from './judge.ts';
import { remainingEntries, whyInvalid } from './runs.ts';
import { stallsOf } from './stalls.ts';
import { STORY_NAMES, type StoryName, storyOf } from './stories.ts';
import { report } from './tables.ts';

function expectedVerdict(story: StoryName, variant: VariantName): { verdict: string; failureCause?: string } {
  const causes: Partial<Record<StoryName, string>> = {
    'db-leak': 'no-unprotected-cache',
  };
  const failureCause = variant === 'keep-none' ? 'not-in-force' : causes[story];
  return { verdict: failureCause === undefined ? 'holds' : 'fails', failureCause };
}

const AGENT = {
  cpuMs: 50,
  restartCpuMs: 0,
  kubepodsMinMib: 0,
  kubepodsLowMib: 0,
  systemOomKills: 0,
  records: [],
};

/** A run in which all goes well, but for what is given. */
function run(
  story: StoryName,
  variant: VariantName,
  pod: Partial<PodResult> = {},
  rest: Partial<Result> = {},
): Result {
  const { aim, pods } = storyOf(story);
  const hasAgent = variant !== 'alone' && variant !== 'none';
  const released = aim === 'held' ? [{ atMs: 12_000, mib: null }] : [];
  return {
    ...{
      story,
      variant,
      lru: 'classic',
      round: 1,
      isCut: false,
      failure: null,
      tookMs: 0,
      lowestAvailableMib: 500,
      hostLoad: 1,
    },
    agent: hasAgent ? { ...AGENT, ...expectedVerdict(story, variant) } : null,
    pods: pods.map(({ name, limitMib = 0 }, index) => ({
      name,
      longestPauseMs: 50,
      sidecarRefaults: 0,
      endedBy: index === 0 && (aim === 'leaks' || aim === 'held') ? 'limit' : null,
      ...{
        jobMs: 10_000,
        transactions: 1000,
        perSecond: 100,
        p99Ms: 5,
        peakMib: limitMib,
        cacheMib: aim === 'flood' || aim === 'unprotected' ? 900 : 60,
      },
      ...{ swapMib: 0, causes: { limit: 1, throttled: 1, 'within-request': 1, 'beyond-request': 256 } },
      ...{
        highestMinMib: 0,
        highEvents: 0,
        firstHighEventMs: 2000,
        highs: [{ atMs: 0, mib: 237 }, ...released],
      },
      ...{ refaults: variant === 'none' ? 2000 : 0, stallMs: 0, longestStallMs: 0, longestThrottledMs: 0 },
      ...(index === 0 && pod),
    })),
    ...rest,
  };
}

const ALL = remainingEntries({ stories: STORY_NAMES, variants: VARIANT_NAMES, lrus: LRUS, runs: RUNS }, []);
const PERFECT = ALL.map(({ story, variant, lru, round }) => run(story, variant, {}, { lru, round }));

function faults(...results: Result[]) {
  return verdicts(results).flatMap((verdict) => verdict.faults);
}

describe('the verdicts of the workload benchmark', () => {
  it('fail a database that keeps less than 95% of its cache in a flood', () => {
    expect(faults(run('flood-1000', 'recommended', { cacheMib: 760 }))).toEqual([]);
    expect(faults(run('flood-1000', 'recommended', { cacheMib: 759 }))).toEqual([
      'flood-1000, guaranteed: 759Mi (1 of 1)',
    ]);
  });

  it('fail an agent that gives the right cause to less than 80% of the rereads', () => {
    const pod = (limit) => ({ refaults: 1000, causes: { limit, throttled: 1000 - limit } });
    expect(faults(run('db-too-large', 'recommended', pod(800)))).toEqual([]);
    expect(faults(run('db-too-large', 'recommended', pod(799)))).toEqual([
      'db-too-large, postgres: 799 of 1000 pages (1 of 1)',
    ]);
  });

  it('fail a pod beyond its request that rereads more than its own size beside a flood', () => {
    const withRereads = (refaults) => {
      const result = run('unprotected-stream', 'recommended');
      const pods = result.pods.map((pod) =>
        pod.name === 'critical-code' ? { ...pod, peakMib: 40, refaults } : pod,
      );
      return faults(run('unprotected-stream', 'none'), { ...result, pods });
    };
    expect(withRereads(10_240)).toEqual([]);
    expect(withRereads(10_241)).toEqual([
      'unprotected-stream, critical-code: 10241 pages against 2000 (1 of 1)',
    ]);
  });

  it("fail an agent that says that protection holds after a flood has reclaimed a database's cache", () => {
    const rest = { lru: 'multi-generational', agent: { ...AGENT, verdict: 'holds' } };
    expect(faults(run('flood-full-request', 'keep-none', {}, rest))).toEqual([
      'flood-full-request, guaranteed: holds (1 of 1)',
    ]);
  });

  it('fail an agent that names the wrong cause of a failure', () => {
    const rest = {
      lru: 'multi-generational',
      agent: { ...AGENT, verdict: 'fails', failureCause: 'fast-reader' },
    };
    expect(faults(run('db-leak', 'recommended', {}, rest))).toEqual([
      'db-leak, guaranteed: fast-reader (1 of 1)',
    ]);
  });

  it('fail a run of scratch files in which the job has reread too little to test the verdict', () => {
    expect(faults(run('scratch-files', 'recommended', { causes: {} }))).toEqual([
      'scratch-files, job: reread under 1Mi (1 of 1)',
    ]);
  });

  it('stay open until every run has a result, and only then hold', () => {
    const outcomes = (results: Result[]) => new Set(verdicts(results).map(({ outcome }) => outcome));

    expect(outcomes(PERFECT)).toEqual(new Set(['holds']));
    expect(outcomes(PERFECT.filter(({ round }) => round < 3))).toEqual(new Set(['open']));
  });

  it.each<[StoryName, Partial<PodResult>, string | undefined]>([
    ['pg-dump', { endedBy: 'limit' }, 'OOM-killed at its limit (1 of 1)'],
    ['python', { endedBy: 'nodeqos' }, 'evicted (1 of 1)'],
    ['service-cache', { endedBy: 'node' }, "OOM-killed for the node's memory (1 of 1)"],
    ['jvm', { failedProbesInRow: 2 }, undefined],
    ['jvm', { failedProbesInRow: 3 }, '3 in a row (1 of 1)'],
    ['jvm', { longestThrottledMs: 1000, longestStallMs: 1000 }, undefined],
    ['jvm', { longestThrottledMs: 1200 }, 'throttled for 1.2 s (1 of 1)'],
    ['sort', { jobMs: 11_000 }, undefined],
    ['sort', { jobMs: 11_100 }, '11.1 s against 10.0 s'],
    ['python', { jobMs: 12_000 }, undefined],
    ['python', { jobMs: 12_100 }, '12.1 s against 10.0 s'],
    ['sawtooth', { longestThrottledMs: 4000 }, 'throttled for 4.0 s (1 of 1)'],
    ['slab-leak', { endedBy: 'nodeqos' }, undefined],
    ['slab-leak', { endedBy: 'node' }, "OOM-killed for the node's memory (1 of 1)"],
    ['service-unused', { refaults: 2500 }, undefined],
    ['service-unused', { refaults: 2501 }, '2501 pages against 2000'],
    ['db-reread', { refaults: 40 }, undefined],
    ['db-reread', { refaults: 41 }, '41 pages against 2000'],
    ['db-single', { perSecond: 90 }, '90%'],
  ])('on a run of %s with %j report the fault: %s', (story, pod, fault) => {
    const [first] = faults(run(story, 'alone'), run(story, 'none'), run(story, 'protect', pod));

    expect(first).toBe(fault && `${story}, ${storyOf(story).pods[0]?.name}: ${fault}`);
  });

  it.each<[StoryName, Partial<PodResult>, string]>([
    ['stream', { highs: [{ atMs: 0, mib: null }] }, 'stream, stream: lifted (1 of 1)'],
    ['no-room', { firstHighEventMs: 11_000 }, 'no-room, python: held for 1.0 s (1 of 1)'],
    ['sawtooth', { jobMs: 22_000 }, 'sawtooth, saw: held for 20.0 s (1 of 1)'],
  ])('judge the memory.high of %s only if a throttling factor is configured', (story, pod, fault) => {
    expect(faults(run(story, 'throttled', pod))).toEqual([fault]);
    expect(faults(run(story, 'factor', pod))).toEqual([fault]);
    expect(faults(run(story, 'recommended', pod), run(story, 'protect', pod))).toEqual([]);
  });

  it.each<[StoryName, number, Partial<PodResult>, string[]]>([
    ['db-filled', 50_000, { refaults: 5000 }, []],
    ['db-filled', 50_000, { refaults: 5001 }, ['db-filled, guaranteed: 5001 pages against 50000']],
    ['db-limit', 2000, { refaults: 1000 }, []],
    ['db-limit', 2000, { refaults: 1001 }, ['db-limit, guaranteed: 1001 pages against 2000']],
    ['slab-leak', 0, { endedBy: 'node' }, []],
    ['unpack', 0, { endedBy: 'limit' }, ['unpack, unpacker: OOM-killed at its limit (1 of 1)']],
  ])(
    'judge the recommended setup by its own targets in %s, against %i refaulted pages without it: %j',
    (story, refaults, pod, expected) => {
      expect(faults(run(story, 'none', { refaults }), run(story, 'recommended', pod))).toEqual(expected);
    },
  );

  it.each<[StoryName, PodResult['endedBy'], string[]]>([
    ['service-cache', 'nodeqos', ['service-cache, cache: evicted (1 of 1)']],
    ['unpack', 'node', ["unpack, bystander: OOM-killed for the node's memory (1 of 1)"]],
    ['db-reread', 'nodeqos', ['db-reread, neighbour: evicted (1 of 1)']],
    ['db-grow', 'nodeqos', []],
  ])(
    'count the death of a secondary pod in %s as a fault, unless that pod caused the shortage',
    (story, endedBy, expected) => {
      const { pods, ...rest } = run(story, 'protect');
      const ended = pods.map((pod) => (pod === pods.at(-1) ? { ...pod, endedBy } : pod));

      expect(faults({ ...rest, pods: ended })).toEqual(expected);
    },
  );

  it("count an OOM kill outside the scenario's pods as a fault", () => {
    expect(faults(run('unpack', 'protect', {}, { agent: { ...AGENT, systemOomKills: 1 } }))).toHaveLength(1);
  });

  it('compare runs of the same LRU only, and expect a gain on the multi-generational one only at the limit of kubepods', () => {
    const lru = 'multi-generational';
    const none = run('nginx', 'none', {}, { lru });
    const protect = (refaults: number) => run('nginx', 'protect', { refaults }, { lru });

    expect(faults(run('nginx', 'none'), protect(2501))).toEqual([]);
    expect(faults(none, protect(2500))).toEqual([]);
    expect(faults(none, protect(2501))).toEqual(['nginx, nginx: 2501 pages against 2000']);
    expect(
      faults(run('db-limit', 'none', {}, { lru }), run('db-limit', 'protect', { refaults: 41 }, { lru })),
    ).toEqual(['db-limit, guaranteed: 41 pages against 2000']);
  });

  it('allow 25 refaulted pages if the run without protection has none', () => {
    const none = run('db-stream', 'none', { refaults: 0 });

    expect(faults(none, run('db-stream', 'protect', { refaults: 25 }))).toEqual([]);
    expect(faults(none, run('db-stream', 'protect', { refaults: 26 }))).toHaveLength(2);
  });

  it('blame nodeqos only for a stall that is longer than without it', () => {
    const stalled = run('build', 'protect', { longestStallMs: 1500 });

    expect(faults(run('build', 'none', { longestStallMs: 900 }), stalled)).toEqual([]);
    expect(faults(run('build', 'none'), stalled)).toEqual(['build, build: stalled for 1.5 s (1 of 1)']);
  });

  it('count a hung job as never done, and judge the profile kubelet only where it must pass', () => {
    const hung = (story: StoryName) => faults(run(story, 'none'), run(story, 'kubelet', {}, { isCut: true }));

    expect(hung('sort')).toEqual(['sort, sort: hung (1 of 1)', 'sort, sort: never done against 10.0 s']);
    expect(hung('redis')).toEqual([]);
  });

  it("compare a run with an agent restart to the scenario without one, less the new agent's CPU time", () => {
    const restarted = (jobMs: number) =>
      run('sort-restart', 'protect', { jobMs }, { agent: { ...AGENT, restartCpuMs: 2000 } });

    expect(faults(run('sort', 'none'), restarted(13_000))).toEqual([]);
    expect(faults(run('sort', 'none'), restarted(14_000))).toEqual([
      'sort-restart, sort: 12.0 s against 10.0 s',
    ]);
  });
});

describe('a run of the workload benchmark', () => {
  it.each<[string | undefined, Result]>([
    ['it stayed below memory.high', run('sort', 'protect', { peakMib: 230 })],
    [undefined, run('sort', 'protect', { peakMib: 230, highEvents: 1 })],
    ['it stayed below memory.high', run('pg-dump', 'protect', { peakMib: 120 })],
    ['jvm crashed', run('jvm', 'protect', { endedBy: 'itself' })],
    ['it is not healthy without nodeqos', run('jvm', 'none', { endedBy: 'limit' })],
    ['no answer', run('jvm', 'protect', {}, { failure: 'no answer' })],
    [undefined, run('jvm', 'protect', { endedBy: 'limit' }, { failure: 'no answer' })],
    [
      'the agent was not restarted',
      run('jvm-restart', 'protect', {}, { agent: { ...AGENT, restartCpuMs: null } }),
    ],
    ['the neighbour took no page cache', { ...run('db-grow', 'alone'), variant: 'none' }],
  ])('is invalid if %s (%#)', (why, result) => {
    expect(whyInvalid(result)).toBe(why);
  });

  it('is repeated only if it is missing or invalid', () => {
    const selection = {
      stories: ['sort', 'sort-restart'],
      variants: VARIANT_NAMES,
      lrus: ['classic'],
      runs: 1,
    } as const;
    const entries = remainingEntries(selection, [
      run('sort', 'kubelet'),
      run('sort', 'throttled'),
      run('sort', 'recommended'),
      run('sort', 'none', {}, { lru: 'multi-generational' }),
      run('sort', 'protect', { peakMib: 1 }),
    ]);

    expect(entries.map(({ story, variant }) => `${story} ${variant}`)).toEqual([
      'sort none',
      'sort previous',
      'sort factor',
      'sort protect',
      'sort-restart kubelet',
      'sort-restart recommended',
      'sort-restart previous',
      'sort-restart factor',
      'sort-restart protect',
      'sort-restart throttled',
    ]);
  });

  it('is in the sum of rereads beyond requests only if its scenario has such a pod', () => {
    const text = report([
      run('loader-small-request', 'recommended'),
      run('loader-large-request', 'recommended'),
    ]);
    const [byPod, together] = text.split('### Pages that the pods beyond their requests reread together');

    expect(byPod).toContain('| loader-large-request | loader |');
    expect(together).toContain('| loader-small-request |');
    expect(together).not.toContain('| loader-large-request |');
  });

  it('gets a row in the report, with ratios to the run of the program alone', () => {
    const text = report([run('db-grow', 'alone'), run('db-grow', 'none', { perSecond: 50, p99Ms: 20 })]);

    expect(text).toMatch(
      /^\| db-grow \| guaranteed-warm \| none \| 1 \| 2000 \(2000\) \|.* 60 \(60\) \|.* 0\.50 \| 4\.00 \|$/m,
    );
  });
});

it('a stall lasts while at least half of the time is stalled, and counts as throttling if memory.high was hit', () => {
  const samples = [
    [0, 0],
    [10, 1],
    [110, 1],
    [170, 1],
    [180, 1],
    [180, 1],
    [280, 1],
  ].map(([stallMs = 0, highEvents = 0], index) => ({ atMs: 100 * index, stallMs, highEvents }));

  expect(stallsOf(samples)).toEqual([
    { ms: 160, isThrottled: true },
    { ms: 100, isThrottled: false },
  ]);
});
