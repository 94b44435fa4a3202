import { describe, expect, it } from 'vitest';
import { shortageOutcome } from '#agent/assembly/page/what-if.ts';
import type { DecisionInputs } from '#agent/decide/overview/queue.ts';
import type { Observation } from '#agent/model/observation.ts';
import { amount, hard, readingsOf, Story, soft } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, memoryPod, type UsedPod, used } from '#test/fakes/eviction/ranking.ts';

const PODS = [
  memoryPod('within', 900, { memory: '1Gi' }),
  memoryPod('large', 300),
  memoryPod('lowly', 100, { priority: -1 }),
  memoryPod('critical', 2000, { priority: 2_000_000_000 }),
];
const HARD = hard('memory.available', '200Mi');
const POLICY = policyOf([HARD, soft('memory.available', '500Mi', 90)]);

function observed(pods: readonly UsedPod[], more: Partial<Observation> = {}): Observation {
  return {
    atMs: 30_000.1,
    readings: readingsOf({ 'memory.available': '4Gi' }),
    pods: pods.map(({ pod }) => pod),
    usage: new Map(pods.map(({ pod, usage }) => [pod.cgroupUid ?? '', usage ?? {}])),
    layout: 'single',
    ...more,
  };
}

async function outcome(available: string, inputs: Partial<DecisionInputs> = {}): Promise<readonly string[]> {
  const all = { observation: observed(PODS), policy: POLICY, ...inputs };
  const { evictions, conclusion } = await shortageOutcome(all, amount(available));
  return [
    ...evictions.map(({ pod, cause, afterMs }) => `${pod} ${cause} ${Math.round(afterMs / 1000)}s`),
    conclusion,
  ];
}

describe('a simulated shortage', () => {
  it('evicts no pod exactly at the threshold', async () => {
    expect(await outcome('500Mi')).toEqual(['No memory threshold is met, so no pod is evicted.']);
  });

  it('evicts for the hard threshold at once, and for the soft one after its grace period', async () => {
    expect(await outcome('150Mi')).toEqual([
      'default/lowly hard threshold 0s',
      'default/large soft threshold 90s',
      'Then 550Mi is available, and no memory threshold is met.',
    ]);
  });

  it('keeps evicting until the minimum reclaim is reached, and spares critical pods', async () => {
    const lines = await outcome('150Mi', { policy: policyOf([hard('memory.available', '200Mi', '2Gi')]) });
    expect(lines.slice(2)).toEqual([
      'default/within hard threshold 0s',
      'Memory stays short at 1.4Gi: no pod may be evicted (1 critical).',
    ]);
  });

  it("evicts no pod at nodeqos' own threshold if page cache can be reclaimed, as the agent does", async () => {
    const memory = {
      available: 1024n * MI,
      activeCacheBytes: 2048n * MI,
      capacity: 8192n * MI,
      source: 'a test',
    };
    const observation = observed(PODS, { readings: new Map([['memory.available', memory]]) });
    const at150Mi = (policy: DecisionInputs['policy']) => shortageOutcome({ observation, policy }, 150n * MI);
    expect(await at150Mi(policyOf([HARD], { hasOwnThresholds: true }))).toMatchObject({
      evictions: [],
      reason: 'page-cache',
    });
    expect(await at150Mi(policyOf([HARD]))).toMatchObject({
      evictions: [{ pod: 'default/lowly' }],
      reason: null,
    });
  });

  it("continues from the agent's state, and leaves it unchanged", async () => {
    const story = new Story(POLICY);
    story.look(0, { 'memory.available': '150Mi' }, { pods: PODS });
    const before = structuredClone(story.state);
    expect((await outcome('350Mi', { state: story.state }))[0]).toBe('default/large soft threshold 60s');
    expect(story.state).toEqual(before);
  });

  it('adds the memory that an eviction under way will free', async () => {
    const story = new Story(policyOf([HARD]));
    story.look(29, { 'memory.available': '150Mi' }, { pods: PODS });
    const inputs = { state: story.state, policy: story.policy };
    expect(await outcome('120Mi', inputs)).toEqual([
      'No other pod is evicted. After the eviction of default/lowly, 220Mi is available, and no memory threshold is met.',
    ]);
    expect(await outcome('50Mi', inputs)).toEqual([
      'default/large hard threshold 0s',
      'Then 450Mi is available, and no memory threshold is met.',
    ]);
  });

  describe('on a node whose pods are short of allocatable memory', () => {
    const policy = policyOf([HARD, hard('allocatableMemory.available', '200Mi')]);
    const readings = readingsOf({ 'memory.available': '4Gi', 'allocatableMemory.available': '30Mi' });

    it('evicts until that threshold is no longer met', async () => {
      expect(await outcome('1Gi', { policy, observation: observed(PODS, { readings }) })).toEqual([
        'default/lowly hard threshold of allocatableMemory.available 0s',
        'default/large hard threshold of allocatableMemory.available 0s',
        'Then 1.4Gi is available, and no memory threshold is met.',
      ]);
    });

    it('says so if no pod may be evicted', async () => {
      expect(await outcome('1Gi', { policy, observation: observed(PODS.slice(3), { readings }) })).toEqual([
        'Memory stays short at 30Mi of allocatableMemory.available: no pod may be evicted (1 critical).',
      ]);
    });
  });

  it('obeys the rate limit and the stop file', async () => {
    const policy = policyOf([HARD], { limits: { ...POLICY.limits, perMinute: 1 } });
    expect(await outcome('0', { policy })).toEqual([
      'default/lowly hard threshold 0s',
      expect.stringContaining('limit of 1 per minute'),
    ]);
    expect(await outcome('0', { observation: observed(PODS, { stopFile: '/stop' }) })).toEqual([
      expect.stringContaining('/stop exists'),
    ]);
  });

  it("does not count a pod's swap as freed memory", async () => {
    const accounting = {
      availability: 'kubelet',
      swap: 'count',
      stall: { share: 0.1, durationMs: 1000 },
    } as const;
    const swapped = used('swapped', { usage: { memoryWorkingSetBytes: 10n * MI, swapBytes: 900n * MI } });
    const observation = observed([swapped, memoryPod('large', 300)]);
    expect(await outcome('150Mi', { observation, policy: policyOf([HARD], { accounting }) })).toEqual([
      'default/swapped hard threshold 0s',
      'default/large hard threshold 0s',
      'Then 460Mi is available, and no memory threshold is met.',
    ]);
  });

  it('stops after 20 evictions, and says that more would follow', async () => {
    const pods = Array.from({ length: 21 }, (_, index) => memoryPod(`p${index}`, 1));
    expect((await outcome('0', { observation: observed(pods) })).slice(20)).toEqual([
      'More pods would follow these 20.',
    ]);
  });

  it('says that the signal is not observed if there is no reading', async () => {
    expect(await outcome('0', { observation: observed(PODS, { readings: new Map() }) })).toEqual([
      expect.stringContaining('not observed'),
    ]);
  });
});
