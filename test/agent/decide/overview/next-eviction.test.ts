import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { type EvictionState, INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { hard, Story } from '#test/fakes/eviction/eviction.ts';
import { ENFORCING, HARD, overviewInputs, SOFT } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, memoryPod, type UsedPod } from '#test/fakes/eviction/ranking.ts';

const pod = (name: string, usageMi: number, priority = 0): UsedPod =>
  memoryPod(name, usageMi, { memory: '100Mi', priority });
const CRITICAL = pod('vital', 900, 2e9);
const PODS = [CRITICAL, pod('small', 50), pod('hog', 400)];
const BELOW_THRESHOLD =
  'once memory.available, already below its threshold of 500Mi, falls below 250Mi or is about to run out, or the node stalls';

describe('the next eviction', () => {
  it.each([
    [[pod('a', 150), CRITICAL], 'uses 50Mi more than its request of 100Mi; no other pod can be evicted'],
    [[pod('a', 150, 9), pod('b', 90)], 'no other evictable pod is over its request'],
    [
      [pod('a', 150, -1), pod('b', 900)],
      'has the lowest priority (-1) of the 2 evictable pods over their requests',
    ],
    [
      [pod('a', 150), pod('b', 120), pod('c', 900, 1)],
      'the largest excess of the 2 pods with the lowest priority (0) among those over their requests',
    ],
    [
      [pod('a', 90), pod('b', 80)],
      'is the closest to its request of the 2 pods with the lowest priority (0); no evictable pod is over',
    ],
    [[memoryPod('a', 5), pod('b', 80)], 'uses 5Mi without a request'],
  ])('explains why its pod ranks first: case %#', (pods, why) => {
    const { next } = nodeOverview(overviewInputs(pods, '8Gi'));
    expect(next.pod).toBe('default/a');
    expect(next.why).toContain(why);
  });

  it('names the pod that the agent then evicts', () => {
    const specs = fc.array(fc.tuple(fc.nat(200), fc.constantFrom(0, 5, 2e9)), { maxLength: 6 });
    fc.assert(
      fc.property(specs, fc.nat(1), (all, unlistedPods) => {
        const pods = all.map(([usageMi, priority], index) => pod(`p${index}`, usageMi, priority));
        const [calm, short] = [overviewInputs(pods, '8Gi'), overviewInputs(pods, '1Mi')];
        const { decision } = decideEviction(
          INITIAL_EVICTION_STATE,
          { ...short.observation, unlistedPods },
          short.policy,
        );
        const { next } = nodeOverview({ ...calm, observation: { ...calm.observation, unlistedPods } });
        expect(next.pod).toBe(decision.evictions.map((order) => podName(order.pod))[0] ?? null);
      }),
    );
  });

  it('names no other pod while the pod over its request is terminating', () => {
    const inputs = overviewInputs(PODS, '1Mi');
    const story = new Story(inputs.policy);
    story.look(0, { 'memory.available': '1Mi' }, { pods: PODS });
    const { next } = nodeOverview({ ...inputs, state: story.state });
    expect(next.pod).toBeNull();
    expect(next.why).toMatch(/^default\/hog is being evicted/);
  });

  it.each([
    ['8Gi', 'ok', 'if memory.available falls another 7Gi, below 1Gi for 90 s'],
    ['1100Mi', 'near', 'if memory.available falls another 76Mi, below 1Gi for 90 s'],
    ['900Mi', 'met', 'within 90 s, unless memory.available rises above 1Gi'],
    ['400Mi', 'met', 'now: memory.available is below its hard threshold of 500Mi'],
  ])('with %s available has the severity %s', (available, severity, when) => {
    expect(nodeOverview(overviewInputs(PODS, available)).next).toMatchObject({ severity, when });
  });

  it("counts down the agent's grace period", () => {
    const state = { ...INITIAL_EVICTION_STATE, firstSeenMs: new Map([[SOFT.id, -60_000]]) };
    expect(nodeOverview({ ...overviewInputs(PODS, '900Mi'), state }).next.when).toMatch(/^in 30 s, unless/);
  });

  it.each([
    [80_000, 'in about 80 s, when memory.available falls below 500Mi'],
    [400_000, 'in about 110 s, once memory.available stays below 1Gi for 90 s'],
  ])(
    'is predicted for the threshold that would evict first, with %i ms until the hard one',
    (timeLeftMs, when) => {
      const forecasts = [
        { threshold: SOFT, timeLeftMs: 20_000, fallPerSecond: 10 },
        { threshold: HARD, timeLeftMs, fallPerSecond: 10 },
      ];
      const { next, signals } = nodeOverview({ ...overviewInputs(PODS, '8Gi'), forecasts });
      expect(next).toMatchObject({ severity: 'near', when });
      expect(signals[0]?.changePerMinute).toBe(-600);
    },
  );

  it.each([
    [
      2000n,
      [],
      "if growth takes another 1.8Gi, so that memory.available is close to the kubelet's hard threshold",
    ],
    [250n, [], 'if growth takes another 200Mi, so that memory.available is close to running out'],
    [600n, [30_000], 'in about 55 s, when memory.available is close to running out'],
    [80n, [], 'if growth takes another 30Mi, so that memory.available is close to running out'],
    [40n, [], 'now: memory.available is close to running out'],
  ])(
    'under protect, is predicted from the conditions at its derived threshold, with %sMi left',
    (mib, timesLeftMs, when) => {
      const node = { hasKubelet: true, capacityBytes: 8192n * MI };
      const thresholds = derivedThresholds([hard('memory.available', '100Mi')], node, 'honest');
      const stall = { share: 0.1, durationMs: 1000 };
      const accounting = { availability: 'honest', swap: 'ignore', stall } as const;
      const policy = policyOf(thresholds, { accounting, evictsGrowingPod: true });
      const forecasts = timesLeftMs.map((timeLeftMs) => ({
        threshold: thresholds[0],
        timeLeftMs,
        fallPerSecond: 10 << 20,
      }));
      const inputs = overviewInputs(PODS, { available: 2000n * MI, honestBytes: mib * MI, stallUs: 0n });
      expect(nodeOverview({ ...inputs, policy, forecasts }).next.when).toBe(when);
    },
  );

  it.each<[object, Partial<EvictionState>, string]>([
    [
      { available: 80n * MI, honestBytes: 80n * MI, stallUs: undefined },
      {},
      "now: memory.available is below the kubelet's hard threshold",
    ],
    [
      { available: 120n * MI },
      {},
      'once a pod over its request has grown substantially: memory.available is already low',
    ],
    [{}, { overruns: ['memory.available'] }, 'now: memory.available is close to running out'],
    [
      { stallUs: 900_000n },
      {
        history: {
          ...INITIAL_EVICTION_STATE.history,
          stalls: new Map([
            ['memory.available', { atMs: -1000, totalUs: 0n, reclaimCount: 0n, lastedMs: 0 }],
          ]),
        },
      },
      'now: the node is stalling, and memory.available is below its threshold of 300Mi',
    ],
    [
      { honestBytes: 80n * MI, lowProtectedBytes: 500n * MI },
      {},
      'if growth takes another 530Mi, so that memory.available (with its reserve of 500Mi) is close to running out',
    ],
  ])('gives the same reason as the agent at a derived threshold: case %#', (details, state, when) => {
    const node = { hasKubelet: true, capacityBytes: 8192n * MI };
    const thresholds = derivedThresholds([hard('memory.available', '100Mi')], node, 'honest');
    const stall = { share: 0.1, durationMs: 1000 };
    const accounting = { availability: 'honest', swap: 'ignore', stall } as const;
    const { next } = nodeOverview({
      ...overviewInputs(PODS, { available: 2000n * MI, honestBytes: 150n * MI, stallUs: 0n, ...details }),
      policy: policyOf(thresholds, { accounting, evictsGrowingPod: true }),
      state: { ...INITIAL_EVICTION_STATE, ...state },
    });
    expect(next.when).toBe(when);
  });

  it('is predicted for the leaking signal that has crossed its derived threshold, although another signal also falls', () => {
    const node = { hasKubelet: true, capacityBytes: 8192n * MI, podsLimitBytes: 8000n * MI };
    const thresholds = derivedThresholds([hard('memory.available', '100Mi')], node, 'honest');
    const accounting = {
      availability: 'honest',
      swap: 'ignore',
      stall: { share: 0.1, durationMs: 1000 },
    } as const;
    const forecasts = thresholds
      .filter(({ signal }) => signal === 'allocatableMemory.available')
      .map((threshold) => ({ threshold, timeLeftMs: 360_000, fallPerSecond: 10 << 20 }));
    const samples = [
      { atMs: -1000, bytes: 260n * MI },
      { atMs: 0, bytes: 250n * MI },
    ];
    const history = {
      ...INITIAL_EVICTION_STATE.history,
      trend: new Map([['memory.available', samples] as const]),
    };
    const reading = { available: 2000n * MI, honestBytes: 250n * MI, stallUs: 0n };
    const { next } = nodeOverview({
      ...overviewInputs(PODS, reading, { 'allocatableMemory.available': '4Gi' }),
      policy: policyOf(thresholds, { accounting, evictsGrowingPod: true }),
      state: { ...INITIAL_EVICTION_STATE, history },
      forecasts,
    });
    expect(next.when).toBe('in about 20 s, when memory.available is close to running out');
  });

  it('is predicted for memory if a full disk has no pod to evict', () => {
    const policy = policyOf([HARD, hard('nodefs.available', '10%')]);
    const { next, signals } = nodeOverview({
      ...overviewInputs(PODS, '8Gi', { 'nodefs.available': '1Mi' }),
      policy,
    });
    expect(next).toMatchObject({ signal: 'memory.available', pod: 'default/hog', severity: 'ok' });
    expect(signals[1]).toMatchObject({ signal: 'nodefs.available', severity: 'met' });
  });

  it("waits for a stall when corrected MemAvailable is used, and shows it beside the kubelet's number", () => {
    const accounting = {
      availability: 'honest',
      swap: 'ignore',
      stall: { share: 0.1, durationMs: 1000 },
    } as const;
    const inputs = overviewInputs(PODS, { available: 900n * MI, honestBytes: 400n * MI, stallUs: 0n });
    expect(nodeOverview({ ...inputs, policy: policyOf([HARD], { accounting }) })).toMatchObject({
      kubeletAvailableBytes: 900 << 20,
      honestAvailableBytes: 400 << 20,
      next: {
        severity: 'near',
        when: BELOW_THRESHOLD,
      },
    });
  });

  it.each([
    [2200n, 'near', 'in about 8 s, when memory.available falls below 500Mi'],
    [2020n, 'ok', 'if memory.available falls another 1.5Gi, below 500Mi'],
  ])(
    "is predicted from the agent's short-term trend only if it is imminent: a fall from %s to 2000 MiB",
    (beforeMib, severity, when) => {
      const samples = [
        { atMs: -1000, bytes: beforeMib * MI },
        { atMs: 0, bytes: 2000n * MI },
      ];
      const history = {
        ...INITIAL_EVICTION_STATE.history,
        trend: new Map([['memory.available', samples] as const]),
      };
      const state = { ...INITIAL_EVICTION_STATE, history };
      const { next } = nodeOverview({ ...overviewInputs(PODS, '2000Mi'), policy: policyOf([HARD]), state });
      expect(next).toMatchObject({ severity, when });
    },
  );

  it.each([
    [600n, 'if memory.available falls another 100Mi, below 500Mi; up to 5 s sooner if it leaks fast'],
    [400n, BELOW_THRESHOLD],
  ])('mentions the lookahead only while the threshold is not yet crossed: %s MiB', (mib, when) => {
    const stall = { share: 0.1, durationMs: 1000 };
    const accounting = { availability: 'honest', swap: 'ignore', stall } as const;
    const inputs = overviewInputs(PODS, { available: 900n * MI, honestBytes: mib * MI, stallUs: 0n });
    const policy = policyOf([HARD], { accounting, lookaheadMs: 5000 });
    expect(nodeOverview({ ...inputs, policy }).next.when).toBe(when);
  });

  it('names the stop file before any threshold is met', () => {
    const inputs = { ...overviewInputs(PODS, '8Gi'), agent: ENFORCING };
    expect(nodeOverview(inputs).next.caveat).toBeNull();
    const { next, verdict, pods } = nodeOverview({
      ...inputs,
      observation: { ...inputs.observation, stopFile: '/stop' },
    });
    expect(next).toMatchObject({
      pod: null,
      why: '/stop exists; remove it to allow evictions again',
      caveat: null,
    });
    expect(verdict).toMatchObject({ state: 'ahead', pod: null, reason: 'stop-file' });
    expect(pods[0]?.why).toBe(`${pods[0]?.grounds}; first in line`);
  });
});
