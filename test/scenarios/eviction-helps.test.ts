// The tenth guarantee, story by story: an eviction must help, and one that would help is not withheld.
import { describe, expect, it } from 'vitest';
import { evictionEnded, evictionStarted } from '#agent/decide/eviction/pending/lifecycle.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import { container } from '../fakes/cluster/pods.ts';
import { hard, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, type RankedParts, type UsedPod, used } from '../fakes/eviction/ranking.ts';

const SIGNAL = 'memory.available';
const HARD = hard(SIGNAL, '500Mi');
const BUDGET = { kind: 'refused', why: 'a budget refuses it', budget: {} } as const;

function pod(name: string, mib: number, parts: RankedParts = {}): UsedPod {
  return used(name, { usage: { memoryWorkingSetBytes: BigInt(mib) * MI, taskCount: 1n }, ...parts });
}

const DB = pod('db', 900, { memory: '1Gi' });

function storyOf(more: Partial<EvictionPolicy> = {}, thresholds = [HARD]): Story {
  return new Story(policyOf(thresholds, more));
}

/** One tick; returns who is evicted, and with what grace. */
function tick(story: Story, atSeconds: number, leftMib: number, pods: readonly UsedPod[]): readonly string[] {
  story.look(atSeconds, { [SIGNAL]: `${leftMib}Mi` }, { pods });
  return story.orders.map(({ pod: { name }, gracePeriodSeconds }) => `${name} ${gracePeriodSeconds}`);
}

describe('a pod in a long grace period', () => {
  const evictedSoftly = (graceSeconds: number, more: Partial<EvictionPolicy> = {}): Story => {
    const story = storyOf({ maxPodGracePeriodSeconds: graceSeconds, ...more }, [
      soft(SIGNAL, '1Gi', 0.5),
      HARD,
    ]);
    tick(story, 0, 900, [pod('slow', 2000)]);
    expect(tick(story, 1, 900, [pod('slow', 2000)])).toEqual([`slow ${graceSeconds}`]);
    return story;
  };

  it('delays further evictions at the soft threshold, but not once another pod leaks past the hard one', () => {
    const story = evictedSoftly(600);
    expect(tick(story, 2, 600, [pod('slow', 2000), pod('leak', 4000)])).toEqual([]);
    expect(tick(story, 3, 499, [pod('slow', 2000), pod('leak', 4101)])).toEqual(['leak 1']);
  });
  it('has its grace period cut once if it ranks first at a hard threshold', () => {
    const story = evictedSoftly(600);
    expect(tick(story, 2, 499, [pod('slow', 2401), DB])).toEqual(['slow 1']);
    expect(tick(story, 2.5, 450, [pod('slow', 2450), DB])).toEqual([]);
  });
  it('has its grace period cut before a pod that ranks earlier is evicted', () => {
    const story = evictedSoftly(30);
    const pods = [pod('slow', 2000), pod('other', 3000)];
    tick(story, 10, 505, pods);
    expect(tick(story, 23, 499, pods)).toEqual(['slow 1']);
    expect(tick(story, 24, 499, pods)).toEqual([]);
  });
  it('that only the kubelet can stop is awaited if its grace period ends soon, unless memory keeps falling', () => {
    const story = evictedSoftly(30, { neverKills: true });
    const at = (s: number, takenMib: number) =>
      tick(story, s, 505 - takenMib, [pod('slow', 2000), pod('other', 3000 + takenMib)]);
    expect([...at(2, 0), ...at(22, 0), ...at(23, 6), ...at(24, 100)]).toEqual([]);
    expect(at(25, 200)).toEqual(['other 1']);
  });
  it('that only the kubelet can stop causes no eviction of a pod within its request', () => {
    const story = evictedSoftly(600, { neverKills: true });
    expect(tick(story, 2, 499, [pod('slow', 2401), DB])).toEqual([]);
  });
});

describe('a pod that somebody else is deleting', () => {
  const pods = [pod('drained', 13_000, { memory: '256Mi', terminating: true }), DB];

  it('has its grace period cut at a hard memory threshold', () => {
    expect(tick(storyOf(), 0, 400, pods)).toEqual(['drained 1']);
  });
  it('blocks the eviction of pods within their requests if only the kubelet can stop it', () => {
    const story = storyOf({ neverKills: true });
    expect([...tick(story, 0, 400, pods), ...tick(story, 1, 400, pods)]).toEqual([]);
    expect(story.withheld[SIGNAL]).toMatch(/^default\/drained is terminating and still uses more/);
  });
  it('is awaited at a soft threshold for 30 s, and then the next pod is evicted', () => {
    const story = storyOf({}, [soft(SIGNAL, '1Gi', 0.5)]);
    const at = (s: number) => tick(story, s, 400, [...pods, pod('batch', 700)]);
    expect([0, 1, 30.9].flatMap(at)).toEqual([]);
    expect(story.withheld[SIGNAL]).toBe('default/drained: terminating, and enough will be freed');
    expect(at(31)).toEqual(['batch 0']);
  });
  it('is still awaited after it is gone, while the signal lags', () => {
    const story = storyOf({}, [soft(SIGNAL, '1Gi', 0.5)]);
    const batch = pod('batch', 700);
    expect([0, 1].flatMap((s) => tick(story, s, 400, [...pods, batch]))).toEqual([]);
    expect([2, 11.9].flatMap((s) => tick(story, s, 400, [DB, batch]))).toEqual([]);
    expect(tick(story, 12, 400, [DB, batch])).toEqual(['batch 0']);
  });
  it('is not waited for if another pod ranks before it', () => {
    const story = storyOf({}, [soft(SIGNAL, '1Gi', 0.5)]);
    const at = (s: number) => tick(story, s, 400, [...pods, pod('batch', 700, { priority: -1 })]);
    expect([0, 1].flatMap(at)).toEqual(['batch 0']);
  });
});

it('a pod within its request keeps its grace period while one over its request waits for the kubelet', () => {
  const evictedBeside = (other: UsedPod): readonly string[] => {
    const story = storyOf();
    story.look(0, { [SIGNAL]: '400Mi' }, { pods: [DB], evictsThroughApi: true });
    story.end(32, { kind: 'still-there', why: 'the kubelet has not stopped it' });
    const pods = [other, pod('db', 900, { memory: '1Gi', terminating: true })];
    story.look(100, { [SIGNAL]: '400Mi' }, { pods, evictsThroughApi: true });
    return story.orders.map((order) => order.pod.name);
  };
  expect(evictedBeside(pod('batch', 500))).toEqual([]);
  expect(evictedBeside(pod('batch', 500, { memory: '501Mi' }))).toEqual(['db']);
});

describe('a killed pod that keeps its memory', () => {
  it.each([
    ['is waited for while memory lasts', 0, []],
    ['is not waited for while another pod takes the rest', 100, ['idle 1']],
  ])('%s', (_, mibPerSecond, expected) => {
    const story = storyOf();
    const at = (s: number) =>
      tick(story, s, 499 - s * mibPerSecond, [
        pod('stuck', 5000),
        pod('idle', 60),
        pod('leak', 1000 + s * mibPerSecond, { priority: 10 }),
      ]);
    expect(at(0)).toEqual(['stuck 1']);
    expect([1, 2, 3, 4].flatMap(at)).toEqual(expected);
  });
});

describe('if a disruption budget refuses the eviction of a leaking pod', () => {
  /** Leaks through the threshold, is refused, and leaks on for a second. */
  function refused(mibPerSecond: number, others: (s: number) => UsedPod[], parts: RankedParts = {}) {
    const story = storyOf();
    const at = (s: number) =>
      tick(story, s, 499 - (s - 1) * mibPerSecond, [
        pod('leak', 9000 + s * mibPerSecond, parts),
        ...others(s),
      ]);
    if (mibPerSecond > 0) at(0);
    expect(at(1)).toEqual(['leak 1']);
    story.end(1.1, BUDGET);
    return { story, evicted: at(2) };
  }

  it('no pod is evicted whose memory the leak would use up within a minute, nor any pod within its request', () => {
    const { story, evicted } = refused(100, () => [
      pod('bystander', 60),
      pod('big', 8000, { memory: '8Gi' }),
    ]);
    expect(evicted).toEqual([]);
    expect(story.withheld[SIGNAL]).toBe(
      'default/leak cannot be evicted now, and the pods after it are too small to help: a budget refuses it',
    );
  });
  it.each([
    ['was not listed', []],
    ['could not be read', [used('bystander', { usage: {} })]],
  ])('a steady pod that %s at first is not taken for a second leak', (_, atFirst) => {
    expect(refused(100, (s) => (s === 0 ? atFirst : [pod('bystander', 200)])).evicted).toEqual([]);
  });
  it.each<[string, number, (s: number) => UsedPod[], RankedParts]>([
    ['frees enough memory for a minute of the leak', 10, () => [pod('next', 610)], {}],
    ['ends a shortage that does not grow', 0, () => [pod('next', 60)], {}],
    ['leaks too', 100, (s) => [pod('bystander', 400), pod('next', 100 + s * 50)], {}],
    [
      'covers what the leak can still take below its limit',
      100,
      () => [pod('next', 400)],
      { spec: { containers: [container('main', { memory: '1Mi' }, { memory: '9500Mi' })] } },
    ],
  ])('another pod is evicted if it %s', (_, rate, others, parts) => {
    expect(refused(rate, others, parts).evicted).toEqual(['next 1']);
  });
  it('a leaking pod that was evicted is reported as awaited, not as a failure', () => {
    const hold = { kind: 'too-small', pod: 'default/leak', behind: { kind: 'evicted' } } as const;
    expect(withheldFor(hold)).toMatchObject({
      why: 'waiting for default/leak to terminate; the pods after it are too small to help',
      waitsFor: 'release',
    });
  });
  it('no pod is evicted if all evictable pods together would hardly ease the shortage', () => {
    const story = storyOf();
    const pods = [
      pod('leak', 9000),
      pod('a', 60),
      pod('b', 50),
      pod('static', 900, { priority: 2_000_000_000 }),
    ];
    tick(story, 0, 50, pods);
    story.end(0.1, BUDGET);
    expect(tick(story, 1, 50, pods)).toEqual([]);
    expect(tick(story, 2, 50, [...pods, pod('c', 55), pod('d', 65)])).toEqual(['d 1']);
  });
});

describe('behind a protected pod', () => {
  const protect = { protected: { namespaces: ['vital'], labels: new Map() } };

  it.each([
    ['that leaks, a small steady pod is not evicted', 100, 0, []],
    ['that is large but steady, a small pod that leaks is evicted', 0, 100, ['small 1']],
  ])('%s', (_, vitalRate, smallRate, expected) => {
    const story = storyOf(protect);
    const at = (s: number) =>
      tick(story, s, 599 - s * 100, [
        pod('big', 9000 + s * vitalRate, { namespace: 'vital' }),
        pod('small', 60 + s * smallRate),
      ]);
    expect([0, 1].flatMap(at)).toEqual(expected);
  });
  it('that leaks, a steady pod is not evicted although its usage was unreadable for a while', () => {
    const story = storyOf(protect);
    const at = (s: number) =>
      tick(story, s, 1299 - s * 100, [
        pod('big', 9000 + s * 100, { namespace: 'vital' }),
        s >= 2 && s <= 6 ? used('small', { usage: {} }) : pod('small', s === 0 ? 10 : 200),
      ]);
    expect([0, 1, 2, 3, 4, 5, 6, 7, 8].flatMap(at)).toEqual([]);
  });
});

describe('page cache', () => {
  const evicted = (more: Partial<EvictionPolicy>, honestMib: number) =>
    storyOf(more).look(
      0,
      { [SIGNAL]: { available: 400n * MI, activeCacheBytes: BigInt(honestMib - 400) * MI } },
      { pods: [DB] },
    ).evict.length;

  it("causes no eviction at nodeqos' own threshold, but does at the kubelet's", () => {
    const own = { hasOwnThresholds: true } as const;
    expect([evicted(own, 2100), evicted(own, 500), evicted(own, 499), evicted({}, 2100)]).toEqual([
      0, 0, 1, 1,
    ]);
  });
});

describe('tmpfs that outlives the processes of an evicted pod', () => {
  it.each([
    ['no bystander between the kill and the unmount by the kubelet', true, true, []],
    ['no bystander before the list shows the deletion', true, false, []],
    ['the next pod if nothing will unmount it', false, false, ['bystander 1']],
    ['the next pod if a deletion will not unmount it', false, true, ['bystander 1']],
  ])('leads to the eviction of %s', (_, awaitsUnmount, terminating, expected) => {
    const story = storyOf();
    const bystander = pod('bystander', 48);
    expect(tick(story, 0, 490, [pod('leak', 1000), bystander])).toEqual(['leak 1']);
    const end = { outcome: { kind: 'gone' }, atMs: 200 } as const;
    for (const order of story.orders) {
      const started = evictionStarted(
        story.state,
        { ...order, awaitsUnmount: awaitsUnmount || undefined },
        { atMs: 0, pods: [] },
        story.policy,
      );
      story.state = evictionEnded(started, order, end, story.policy);
    }
    const killed = used('leak', { terminating, usage: { memoryWorkingSetBytes: 1000n * MI, taskCount: 0n } });
    expect(tick(story, 0.3, 485, [killed, bystander])).toEqual(expected);
  });

  it('does not get the pod evicted again and again', () => {
    const story = storyOf();
    const pods = [pod('loader', 0, { usage: { memoryWorkingSetBytes: 9000n * MI, taskCount: 0n } }), DB];
    expect(tick(story, 0, 400, pods)).toEqual(['loader 1']);
    story.state = { ...story.state, recent: [{ key: 'uid-loader', atMs: 0, isSuccessor: false }] };
    story.end(1, { kind: 'gone' });
    expect([20, 100].flatMap((s) => tick(story, s, 400, pods))).toEqual([]);
  });
});

describe('a leaker that is restarted in place', () => {
  it.each([
    ['is evicted again, and no bystander is', 1n, ['leak 1']],
    ['is in backoff while only an old list has it', 0n, ['bystander 1']],
  ])('%s', (_, taskCount, expected) => {
    const story = storyOf();
    tick(story, 0, 499, [pod('leak', 1400), pod('bystander', 60)]);
    story.end(1, { kind: 'gone' });
    const again = pod('leak', 0, { usage: { memoryWorkingSetBytes: 1400n * MI, taskCount } });
    tick(story, 31, 500, [again]);
    expect(tick(story, 32, 499, [again, pod('bystander', 60)])).toEqual(expected);
  });

  it('is evicted again even if it has regrown before the signal showed its memory as free', () => {
    const story = storyOf();
    const pods = [pod('leak', 1400), pod('bystander', 60)];
    tick(story, 0, 499, pods);
    story.end(1, { kind: 'gone' });
    expect(tick(story, 4, 499, pods)).toEqual(['leak 1']);
  });
});
