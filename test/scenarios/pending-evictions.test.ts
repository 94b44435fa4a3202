import { describe, expect, it } from 'vitest';
import { hard, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, memoryPod, used } from '../fakes/eviction/ranking.ts';

const THRESHOLDS = [hard('memory.available', '1000Mi')];
const A = memoryPod('a', 500);
const B = memoryPod('b', 400);
const C = memoryPod('c', 300);
const EVICTS = (name: string): readonly string[] => [`${name} memory.available hard 1`];

describe('the wait for an evicted pod to release its resources', () => {
  it('blocks a second eviction if the first will free enough, and is reported', () => {
    const story = new Story(policyOf(THRESHOLDS));
    const pods = [A, B, C];
    expect(story.look(0, { 'memory.available': '600Mi' }, { pods }).evict).toEqual(EVICTS('a'));
    expect(story.look(1, { 'memory.available': '500Mi' }, { pods })).toEqual({
      conditions: ['MemoryPressure'],
      met: ['memory.available hard 1000Mi'],
      evict: [],
    });
    expect(story.withheld).toEqual({
      'memory.available': 'default/a: being evicted, and enough will be freed',
    });
  });
  it('allows a second eviction if the first will not free enough, and then counts both pods', () => {
    const story = new Story(policyOf(THRESHOLDS));
    const pods = [A, B, C];
    story.look(0, { 'memory.available': '600Mi' }, { pods });
    expect(story.look(1, { 'memory.available': '499Mi' }, { pods }).evict).toEqual(EVICTS('b'));
    expect(story.look(2, { 'memory.available': '100Mi' }, { pods }).evict).toEqual([]);
    expect(story.withheld).toEqual({
      'memory.available': 'default/a, default/b: being evicted, and enough will be freed',
    });
    expect(story.look(3, { 'memory.available': '99Mi' }, { pods }).evict).toEqual(EVICTS('c'));
    expect(story.look(4, { 'memory.available': '-900Mi' }, { pods }).evict).toEqual([]);
    expect(story.withheld).toEqual({
      'memory.available': 'no pod may be evicted (3 being evicted)',
    });
  });
  it("counts the pod's current usage if it is measured", () => {
    const story = new Story(policyOf(THRESHOLDS));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A, B] });
    const shrinking = { pods: [memoryPod('a', 200), B] };
    expect(story.look(1, { 'memory.available': '800Mi' }, shrinking).evict).toEqual([]);
    expect(story.look(2, { 'memory.available': '799Mi' }, shrinking).evict).toEqual(EVICTS('b'));
  });
  it('counts the last known usage of a pod whose statistics are gone', () => {
    const story = new Story(policyOf(THRESHOLDS));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A, B] });
    const unseen = { pods: [used('a'), B] };
    expect(story.look(1, { 'memory.available': '500Mi' }, unseen).evict).toEqual([]);
    expect(story.look(2, { 'memory.available': '499Mi' }, unseen).evict).toEqual(EVICTS('b'));
  });
  it('counts 0 for a pod that was never measured', () => {
    const story = new Story(policyOf(THRESHOLDS, { unmeasured: 'evict' }));
    const pods = [used('never'), B];
    expect(story.look(0, { 'memory.available': '999Mi' }, { pods }).evict).toEqual(EVICTS('never'));
    expect(story.look(1, { 'memory.available': '999Mi' }, { pods }).evict).toEqual(EVICTS('b'));
  });
  it('compares the expected release with the threshold alone, so the minimum reclaim evicts no second pod meanwhile', () => {
    const story = new Story(policyOf([hard('memory.available', '1000Mi', '500Mi')]));
    const pods = [memoryPod('a', 1, { priority: -1 }), B];
    story.look(0, { 'memory.available': '999Mi' }, { pods });
    expect(story.look(1, { 'memory.available': '1000Mi' }, { pods })).toEqual({
      conditions: ['MemoryPressure'],
      met: ['memory.available hard 1000Mi'],
      evict: [],
    });
    expect(story.look(2, { 'memory.available': '998Mi' }, { pods }).evict).toEqual(EVICTS('b'));
  });
  it('ends once all of its usage is released, and the next pod is then evicted for the minimum reclaim', () => {
    const story = new Story(policyOf([hard('memory.available', '1000Mi', '500Mi')]));
    story.look(0, { 'memory.available': '999Mi' }, { pods: [A, B] });
    expect(story.look(1, { 'memory.available': '1498Mi' }, { pods: [B] }).evict).toEqual([]);
    expect(story.look(2, { 'memory.available': '1499Mi' }, { pods: [B] }).evict).toEqual(EVICTS('b'));
  });
  it('times out 10 s after the tick that lists the pod as finished', () => {
    const story = new Story(policyOf(THRESHOLDS));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A, B] });
    const finished = memoryPod('a', 500, { status: { phase: 'Failed' } });
    const pods = [finished, B];
    expect(story.look(1, { 'memory.available': '600Mi' }, { pods }).evict).toEqual([]);
    expect(story.look(10.999, { 'memory.available': '600Mi' }, { pods }).evict).toEqual([]);
    expect(story.look(11, { 'memory.available': '600Mi' }, { pods }).evict).toEqual(EVICTS('b'));
  });
  it('a pod with the same name but another UID is a different pod, and may be evicted while the release is pending', () => {
    const story = new Story(policyOf(THRESHOLDS));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A] });
    const pods = [memoryPod('a', 500, { uid: 'another' })];
    expect(story.look(1, { 'memory.available': '500Mi' }, { pods }).evict).toEqual([]);
    expect(story.look(2, { 'memory.available': '499Mi' }, { pods }).evict).toEqual(EVICTS('a'));
  });
  it('an evicted UID that is listed again after it was gone is treated as a new pod', () => {
    const story = new Story(policyOf(THRESHOLDS));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A] });
    story.look(1, { 'memory.available': '1100Mi' }, { pods: [] });
    expect(story.look(2, { 'memory.available': '600Mi' }, { pods: [A] }).evict).toEqual(EVICTS('a'));
  });
  it('can cover a hard threshold while a higher soft threshold still evicts a pod', () => {
    const thresholds = [...THRESHOLDS, soft('memory.available', '1500Mi', 1)];
    const story = new Story(policyOf(thresholds));
    story.look(0, { 'memory.available': '1100Mi' }, { pods: [] });
    expect(story.look(1, { 'memory.available': '900Mi' }, { pods: [A, B] }).evict).toEqual(EVICTS('a'));
    expect(story.look(2, { 'memory.available': '900Mi' }, { pods: [A, B] }).evict).toEqual([
      'b memory.available soft 0',
    ]);
    expect(story.withheld).toEqual({});
  });
  it('counts only for its own resource, so pending memory does not cover a disk shortage', () => {
    const thresholds = [hard('memory.available', '1000Mi'), hard('nodefs.available', '10Gi')];
    const story = new Story(policyOf(thresholds));
    const disk = { memoryWorkingSetBytes: 500n * MI, ephemeralStorageBytes: 3n * MI };
    const pods = [used('a', { usage: disk }), used('b', { usage: { ephemeralStorageBytes: 6000n * MI } })];
    const low = { 'memory.available': '600Mi', 'nodefs.available': '10237Mi' } as const;
    expect(story.look(0, low, { pods }).evict).toEqual(EVICTS('a'));
    expect(story.look(1, low, { pods }).evict).toEqual([]);
    expect(story.look(2, { ...low, 'nodefs.available': '10236Mi' }, { pods }).evict).toEqual([
      'b nodefs.available hard 1',
    ]);
    expect(Object.keys(story.withheld)).toEqual(['memory.available']);
  });
  it('absence from a stale pod list does not mean that a pod is gone', () => {
    const story = new Story(policyOf(THRESHOLDS));
    const low = { 'memory.available': '600Mi' } as const;
    story.look(0, low, { pods: [A, B] });
    story.look(1, low, { pods: [], podsAgeMs: 60_001 });
    expect(story.look(2, low, { pods: [A, B], podsAgeMs: 60_000 }).evict).toEqual([]);
    expect(story.look(4, low, { pods: [], podsAgeMs: 60_001 }).evict).toEqual([]);
    expect(story.look(5, low, { pods: [A] }).evict).toEqual([]);
    story.look(6, low, { pods: [], podsAgeMs: 60_000 });
    expect(story.look(15.999, low, { pods: [A] }).evict).toEqual([]);
    expect(story.look(16, low, { pods: [A] }).evict).toEqual(EVICTS('a'));
  });
  it('kubelet: no release is pending, so the same pod is evicted again', () => {
    const story = new Story(policyOf(THRESHOLDS, { compat: 'kubelet' }));
    for (const atSeconds of [0, 1, 2]) {
      const told = story.look(atSeconds, { 'memory.available': '600Mi' }, { pods: [A, B] });
      expect(told.evict).toEqual(EVICTS('a'));
    }
  });
});

describe('an eviction that fails', () => {
  it('by timing out 30 s after its grace period lets the next pod be evicted, and the first be skipped', () => {
    const story = new Story(policyOf(THRESHOLDS));
    const pods = [A, B, C];
    const low = { 'memory.available': '600Mi' } as const;
    story.look(0, low, { pods });
    expect(story.look(30.999, low, { pods }).evict).toEqual([]);
    expect(story.failed).toEqual([]);
    expect(story.look(31, low, { pods }).evict).toEqual(EVICTS('b'));
    expect(story.failed.map(({ name, evictedAtMs }) => [name, evictedAtMs])).toEqual([['a', 0]]);
    expect(story.look(32, low, { pods }).evict).toEqual([]);
    expect(story.failed).toEqual([]);
    expect(story.look(62, low, { pods }).evict).toEqual(EVICTS('c'));
    expect(story.look(90.999, low, { pods: [A] }).evict).toEqual([]);
    expect(story.withheld['memory.available']).toMatch(
      /^default\/a is first in line.*still there 30 s after/,
    );
    expect(story.look(91, low, { pods: [A] }).evict).toEqual(EVICTS('a'));
  });
  it('at a soft threshold times out only 30 s after its longer grace period', () => {
    const policy = policyOf([soft('memory.available', '1000Mi', 1)], { maxPodGracePeriodSeconds: 20 });
    const story = new Story(policy);
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A, B] });
    story.look(1, { 'memory.available': '600Mi' }, { pods: [A, B] });
    expect(story.look(50.999, { 'memory.available': '600Mi' }, { pods: [A, B] }).evict).toEqual([]);
    expect(story.look(51, { 'memory.available': '600Mi' }, { pods: [A, B] }).evict).toEqual([
      'b memory.available soft 20',
    ]);
  });
  it.each([
    ['refused', { kind: 'refused', why: 'another inode' }, 6, 'eviction refused'],
    ['still there', { kind: 'still-there', why: 'a process does not die' }, 11, 'eviction overdue'],
  ] as const)(
    '%s: the next pod is evicted at the next tick, and the first again after its backoff',
    (_, outcome, againAt, label) => {
      const story = new Story(policyOf(THRESHOLDS, { backOffMs: 10_000 }));
      const low = { 'memory.available': '600Mi' } as const;
      story.look(0, low, { pods: [A, B] });
      story.end(1, outcome);
      expect(story.look(2, low, { pods: [A, B] }).evict).toEqual(EVICTS('b'));
      expect(story.orders[0]?.candidates.map(({ name, why }) => [name, why])).toEqual([
        [
          'a',
          'skipped: it is in backoff after a failed eviction (eviction.backOff); uses 500Mi and has no request; priority 0',
        ],
        [
          'b',
          `uses 400Mi and has no request; priority 0; second in the ranking, after skipping default/a (${label})`,
        ],
      ]);
      // Less than what comes back of the other.
      const lower = { 'memory.available': '599Mi' } as const;
      expect(story.look(againAt - 0.001, lower, { pods: [A] }).evict).toEqual([]);
      expect(story.look(againAt, lower, { pods: [A] }).evict).toEqual(EVICTS('a'));
    },
  );
  it('has its backoff dropped when the pod leaves the list, so a pod that is listed again counts as new', () => {
    const story = new Story(policyOf(THRESHOLDS));
    const low = { 'memory.available': '600Mi' } as const;
    story.look(0, low, { pods: [A] });
    story.end(1, { kind: 'refused', why: 'x' });
    expect(story.look(2, low, { pods: [A] }).evict).toEqual([]);
    story.look(3, low, { pods: [] });
    expect(story.look(4, low, { pods: [A] }).evict).toEqual(EVICTS('a'));
  });
});

describe('a pod whose processes are gone', () => {
  const low = { 'memory.available': '600Mi' } as const;
  const gone = (): Story => {
    const story = new Story(policyOf(THRESHOLDS, { backOffMs: 1000 }));
    expect(story.look(0, low, { pods: [A, B] }).evict).toEqual(EVICTS('a'));
    story.end(1, { kind: 'gone' });
    return story;
  };

  it("counts as pending while the root's total lags, so no other pod is evicted", () => {
    const story = gone();
    expect(story.look(2, low, { pods: [A, B] }).evict).toEqual([]);
    expect(story.withheld).toEqual({
      'memory.available': 'default/a: gone, and enough will be freed',
    });
    expect(story.look(10.999, low, { pods: [A, B] }).evict).toEqual([]);
  });
  it('counts as pending for at most ten seconds, and then the next pod is evicted', () => {
    const story = gone();
    expect(story.look(11, low, { pods: [A, B] }).evict).toEqual(EVICTS('a'));
  });
  it('counts only with the memory still to be freed, so a larger shortage evicts the next pod', () => {
    const story = gone();
    expect(story.look(2, { 'memory.available': '500Mi' }, { pods: [A, B] }).evict).toEqual([]);
    expect(story.look(3, { 'memory.available': '499Mi' }, { pods: [A, B] }).evict).toEqual(EVICTS('b'));
  });
  it('stops counting once all its memory was seen to be freed, even if other pods then take it', () => {
    const story = gone();
    expect(story.look(2, { 'memory.available': '1100Mi' }, { pods: [A, B] }).evict).toEqual([]);
    expect(story.look(3, { 'memory.available': '999Mi' }, { pods: [A, B] }).evict).toEqual(EVICTS('a'));
  });
  it('counts the highest recovery as freed, so memory that other pods take afterwards is a new shortage', () => {
    const story = gone();
    story.look(2, { 'memory.available': '1000Mi' }, { pods: [A, B] });
    expect(story.look(3, { 'memory.available': '900Mi' }, { pods: [A, B] }).evict).toEqual([]);
    expect(story.look(4, { 'memory.available': '899Mi' }, { pods: [A, B] }).evict).toEqual(EVICTS('b'));
  });
  it('counts as pending even after it has left the pod list', () => {
    const story = gone();
    expect(story.look(2, low, { pods: [B] }).evict).toEqual([]);
  });
});

it("does not wait for an evicted pod's swap to return as memory", () => {
  const accounting = {
    availability: 'kubelet',
    swap: 'count',
    stall: { share: 0.1, durationMs: 5000 },
  } as const;
  const story = new Story(policyOf(THRESHOLDS, { accounting }));
  const swapped = used('a', { usage: { memoryWorkingSetBytes: 500n * MI, swapBytes: 1000n * MI } });
  expect(story.look(0, { 'memory.available': '900Mi' }, { pods: [swapped] }).evict).toEqual(EVICTS('a'));
  story.end(1, { kind: 'gone' });
  story.look(1, { 'memory.available': '1400Mi' });
  expect(story.look(3, { 'memory.available': '900Mi' }, { pods: [memoryPod('new', 500)] }).evict).toEqual(
    EVICTS('new'),
  );
});

it('a pod that has gone is skipped during its backoff, although a stale list still has it', () => {
  const story = new Story(policyOf(THRESHOLDS, { backOffMs: 60_000 }));
  const evictedAt = (seconds: number) =>
    story.look(seconds, { 'memory.available': '600Mi' }, { pods: [A] }).evict;
  expect(evictedAt(0)).toEqual(EVICTS('a'));
  story.end(1, { kind: 'gone' });
  expect([evictedAt(60), evictedAt(61)]).toEqual([[], EVICTS('a')]);
});
