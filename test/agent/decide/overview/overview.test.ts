import { expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { evictionStarted } from '#agent/decide/eviction/pending/lifecycle.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { nodeOverview, overviewSample } from '#agent/decide/overview/overview.ts';
import { changePerMinute, type OverviewSample, withOverviewSample } from '#agent/decide/overview/rates.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { HARD, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, memoryPod, type UsedPod, used } from '#test/fakes/eviction/ranking.ts';

const pod = (name: string, usageMi: number, priority = 0): UsedPod =>
  memoryPod(name, usageMi, { memory: '100Mi', priority });
const CRITICAL = pod('vital', 900, 2e9);
const PODS = [CRITICAL, pod('small', 50), pod('hog', 400)];

it('lists exempt pods last, and shows rates of change but no forecast after a single drop', () => {
  const before = overviewSample(
    { ...overviewInputs([pod('hog', 390)], '9Gi').observation, atMs: -30_000 },
    undefined,
  );
  const inputs = overviewInputs(PODS, '8Gi');
  const overview = nodeOverview({
    ...inputs,
    samples: [before, overviewSample(inputs.observation, undefined)],
  });
  expect(overview.pods).toMatchObject([
    { name: 'hog', turn: 1, overRequestBytes: 300 << 20, changeBytesPerMinute: 20 << 20, highHits: null },
    { name: 'small', turn: 2, changeBytesPerMinute: null },
    { name: 'vital', turn: null, exemption: 'critical' },
  ]);
  expect(overview.signals).toMatchObject([{ changePerMinute: -(2 ** 31), severity: 'ok' }]);
  expect(JSON.parse(JSON.stringify(overview))).toEqual(overview);
});

it.each([
  ['one drop', [100, 100, 100, 100, 100, 0], -650, null],
  ['two drops', [200, 100, 100, 100, 100, 0], -650, null],
  ['a leak that began two seconds ago', [200, 200, 200, 200, 100, 0], -6000, 22_000],
])(
  'shows a rate of change and a time to the threshold that are consistent after %s',
  (_, aboveMib, rateMib, crossedInMs) => {
    const lastSeconds = aboveMib.map((mib, index) => ({
      atMs: (index - 5) * 1000,
      bytes: BigInt(2700 + mib) * MI,
    }));
    const history = {
      ...INITIAL_EVICTION_STATE.history,
      trend: new Map([['memory.available', lastSeconds] as const]),
    };
    const samples = [3350n, 2700n].map((mib, index) => ({
      atMs: (index - 1) * 60_000,
      values: new Map([['memory.available', mib * MI]]),
    }));
    const state = { ...INITIAL_EVICTION_STATE, history };
    const { signals } = nodeOverview({
      ...overviewInputs(PODS, '2700Mi'),
      policy: policyOf([HARD]),
      state,
      samples,
    });
    expect(signals).toMatchObject([{ changePerMinute: rateMib * 2 ** 20, thresholds: [{ crossedInMs }] }]);
  },
);

it('measures the growth of pods over the same seconds as a fast fall of memory', () => {
  const samples = [-60, -30, -3, -2, -1, 0].map((second) => {
    const leakedMib = 100 * Math.max(0, second + 3);
    const { observation } = overviewInputs([pod('hog', 100 + leakedMib)], `${3000 - leakedMib}Mi`);
    return overviewSample({ ...observation, atMs: second * 1000 }, undefined);
  });
  const lastSeconds = samples
    .slice(2)
    .map(({ atMs, values }) => ({ atMs, bytes: values.get('memory.available') ?? 0n }));
  const history = {
    ...INITIAL_EVICTION_STATE.history,
    trend: new Map([['memory.available', lastSeconds] as const]),
  };
  const { signals, pods, next } = nodeOverview({
    ...overviewInputs([pod('hog', 400)], '2700Mi'),
    policy: policyOf([HARD]),
    state: { ...INITIAL_EVICTION_STATE, history },
    samples,
  });
  expect([signals[0]?.changePerMinute, pods[0]?.changeBytesPerMinute]).toEqual([
    -6000 * 2 ** 20,
    6000 * 2 ** 20,
  ]);
  expect(next.isCalm).toBe(false);
});

it('names the next pod if the eviction under way is enough to end the shortage', () => {
  const pods = [pod('hog', 2000), pod('second', 200)];
  const short = overviewInputs(pods, '400Mi');
  const { decision } = decideEviction(INITIAL_EVICTION_STATE, short.observation, short.policy);
  const state = decision.evictions.reduce(
    (before, order) => evictionStarted(before, order, short.observation, short.policy),
    INITIAL_EVICTION_STATE,
  );
  expect(nodeOverview({ ...short, state }).verdict).toMatchObject({ pod: null, reason: 'being-freed' });
  expect(nodeOverview({ ...overviewInputs(pods, '8Gi'), state }).next.pod).toBe('default/second');
});

it('says when a condition clears, once its threshold is no longer met', () => {
  const state = {
    ...INITIAL_EVICTION_STATE,
    conditionSeenMs: new Map([['MemoryPressure', -60_000] as const]),
  };
  const policy = { ...policyOf([HARD]), pressureTransitionPeriodMs: 300_000 };
  const at = (available: string) => nodeOverview({ ...overviewInputs(PODS, available), policy, state });
  expect(at('8Gi')).toMatchObject({
    clearing: [{ condition: 'MemoryPressure', inMs: 240_000 }],
    next: { isCalm: true },
  });
  expect(at('1Mi').clearing).toBeUndefined();
});

it("says that a pod's usage excludes active page cache when corrected MemAvailable is used", () => {
  const accounting = {
    availability: 'honest',
    swap: 'ignore',
    stall: { share: 0.1, durationMs: 1000 },
  } as const;
  const { observation, ...inputs } = overviewInputs([pod('a', 500)], '8Gi');
  const usage = new Map(
    [...(observation.usage ?? [])].map(([uid, one]) => [uid, { ...one, activeFileBytes: 200n * MI }]),
  );
  const { next, pods } = nodeOverview({
    ...inputs,
    observation: { ...observation, usage },
    policy: policyOf([HARD], { accounting }),
  });
  expect(next.why).toContain(
    '200Mi more than its request of 100Mi (not counting 200Mi of active page cache)',
  );
  expect(pods[0]?.grounds).toContain('uses 300Mi (not counting 200Mi of active page cache)');
});

it('predicts when a threshold is crossed from four samples a second apart', () => {
  const samples = [30, 20, 10, 0].reduce<readonly OverviewSample[]>(
    (earlier, mib, second) =>
      withOverviewSample(earlier, {
        atMs: second * 1000,
        values: new Map([['memory.available', BigInt(2024 + mib) * MI]]),
      }),
    [],
  );
  const { signals } = nodeOverview({ ...overviewInputs(PODS, '2024Mi'), samples });
  expect(signals[0]?.thresholds[0]).toMatchObject({ severity: 'near', crossedInMs: 100_000 });
});

it.each([100, 1000, 100_000])(
  'computes the change over the last minute from fewer than 15 stored samples, when sampled every %i ms',
  (stepMs) => {
    let samples: readonly OverviewSample[] = [];
    for (let atMs = 0; atMs <= 200_000; atMs += stepMs) {
      samples = withOverviewSample(samples, {
        atMs,
        values: new Map([['x', BigInt(Math.max(atMs, 100_000))]]),
      });
    }
    expect(changePerMinute(samples, 'x')).toBe(60_000);
    expect(samples.length).toBeLessThan(15);
  },
);

it('caps the time to a threshold at the shown distance divided by the shown rate', () => {
  const forecasts = [{ threshold: HARD, timeLeftMs: 240_000, fallPerSecond: 5 << 20 }];
  const { signals } = nodeOverview({ ...overviewInputs(PODS, '700Mi'), forecasts });
  expect(signals[0]?.thresholds[1]?.crossedInMs).toBe(40_000);
});

it.each([
  ['uneven steps', [500, 400, 400, 150, 0], 'near', 120_000],
  ['one step', [500, 499, 499, 1, 0], 'ok', null],
  ['a sawtooth', [500, 200, 500, 200, 0], 'ok', null],
  ['small steps', [50, 40, 40, 15, 0], 'ok', null],
])(
  'without a forecast, predicts a crossing only for a large and sustained fall: %s',
  (_, aboveMib, severity, crossedInMs) => {
    const samples = aboveMib.map((mib, index) => ({
      atMs: index * 15_000,
      values: new Map([['memory.available', BigInt(2024 + mib) * MI]]),
    }));
    const { signals } = nodeOverview({ ...overviewInputs(PODS, '2024Mi'), samples });
    expect(signals[0]?.thresholds[0]).toMatchObject({ severity, crossedInMs });
  },
);

/** The time to the threshold of 500Mi, on a node that had 6000Mi left before `hog` grew. The samples are 5 s apart. */
function crossingAfter(usedMib: readonly number[], limit?: string): number | null | undefined {
  const spec = { containers: [container('c', {}, limit === undefined ? {} : { memory: limit })] };
  const inputsAt = (mib: number) => overviewInputs([memoryPod('hog', mib, { spec })], `${6000 - mib}Mi`);
  const samples = usedMib.map((mib, index) =>
    overviewSample({ ...inputsAt(mib).observation, atMs: index * 5000 }, undefined),
  );
  const { signals } = nodeOverview({ ...inputsAt(usedMib.at(-1) ?? 0), policy: policyOf([HARD]), samples });
  return signals[0]?.thresholds[0]?.crossedInMs;
}

it('predicts no crossing once a leak has stopped, unless it has resumed after an equally long pause before', () => {
  expect(crossingAfter([0, 500, 1000, 1500, 2000])).toBe(35_000);
  expect(crossingAfter([0, 500, 1000, 1500, 2000, 2000, 2000])).toBeNull();
  expect(crossingAfter([0, 1000, 1000, 1000, 2000, 2000, 2000])).toBe(52_500);
});

it('predicts no crossing if the growing pod reaches its own limit first', () => {
  expect(crossingAfter([0, 500, 1000, 1500, 2000], '3Gi')).toBeNull();
  expect(crossingAfter([0, 500, 1000, 1500, 2000], '8Gi')).toBe(35_000);
});

it('gives the amounts that the pods are ranked by, if that is not memory', () => {
  const forker = used('forker', { usage: { memoryWorkingSetBytes: 9n * MI, processCount: 740n } });
  const inputs = overviewInputs([forker], '8Gi', { 'pid.available': '20' });
  expect(nodeOverview(inputs).pods[0]?.ranked).toBeUndefined();
  const { pods } = nodeOverview({ ...inputs, policy: policyOf([HARD, hard('pid.available', '100')]) });
  expect(pods).toMatchObject([{ workingSetBytes: 9 << 20, ranked: { usage: 740, request: 0 } }]);
});

it('says for each pod why it ranks before the next', () => {
  const pods = [
    pod('a', 150),
    pod('b', 120),
    pod('c', 900, 1),
    pod('d', 90),
    pod('e', 10),
    pod('f', 10),
    pod('g', 10, 2e9),
  ];
  expect(nodeOverview(overviewInputs(pods, '8Gi')).pods.map(({ decidedBy }) => decidedBy)).toEqual([
    'further over than #2',
    'lower priority than #3',
    'over its request, unlike #4',
    'nearer its request than #5',
    'ties with #6, first by name',
    'last in line',
    'critical',
  ]);
});

it.each([
  ['no reading of memory.available', { readings: new Map() }],
  ['no list of pods', { podsAgeMs: Infinity }],
])('an overview with %s does not report calm, and names the missing input', (_, lack) => {
  const inputs = overviewInputs(PODS, '8Gi');
  expect(nodeOverview(inputs).next).toMatchObject({ isCalm: true, blindness: undefined });
  const { next } = nodeOverview({ ...inputs, observation: { ...inputs.observation, ...lack } });
  expect(next).toMatchObject({ isCalm: false, blindness: expect.stringMatching(/^there is no current/) });
});
