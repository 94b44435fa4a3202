import { describe, expect, it } from 'vitest';
import { hard, Story, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { memoryPod } from '../fakes/eviction/ranking.ts';

const BOTH = ['nodeqos', 'kubelet'] as const;

describe.each(BOTH)('node conditions and grace periods under the rules of %s', (compat) => {
  it('a soft threshold evicts once its grace period has passed since it was first met', () => {
    const thresholds = [hard('memory.available', '100Mi'), soft('memory.available', '200Mi', 60)];
    const story = new Story(policyOf(thresholds, { compat }));
    const pods = [memoryPod('a', 500)];
    expect(story.look(0, { 'memory.available': '150Mi' }, { pods })).toEqual({
      conditions: ['MemoryPressure'],
      met: [],
      evict: [],
    });
    expect(story.look(59.999, { 'memory.available': '150Mi' }, { pods }).met).toEqual([]);
    expect(story.look(60, { 'memory.available': '150Mi' }, { pods })).toEqual({
      conditions: ['MemoryPressure'],
      met: ['memory.available soft 200Mi'],
      evict: ['a memory.available soft 0'],
    });
  });
  it('one tick above the threshold restarts the grace period', () => {
    const story = new Story(policyOf([soft('memory.available', '200Mi', 60)], { compat }));
    story.look(0, { 'memory.available': '150Mi' });
    story.look(30, { 'memory.available': '200Mi' });
    story.look(31, { 'memory.available': '150Mi' });
    expect(story.look(90, { 'memory.available': '150Mi' }).met).toEqual([]);
    expect(story.look(91, { 'memory.available': '150Mi' }).met).toEqual(['memory.available soft 200Mi']);
  });
  it('a condition clears once its threshold has not been met for the transition period', () => {
    const long = new Story(
      policyOf([hard('pid.available', '100')], { compat, pressureTransitionPeriodMs: 120_000 }),
    );
    long.look(0, { 'pid.available': '99' });
    expect(long.look(60, { 'pid.available': '100' }).conditions).toEqual(['PIDPressure']);
    expect(long.look(119.999, { 'pid.available': '100' }).conditions).toEqual(['PIDPressure']);
    expect(long.look(120, { 'pid.available': '100' }).conditions).toEqual([]);
    const short = new Story(
      policyOf([hard('pid.available', '100')], { compat, pressureTransitionPeriodMs: 30_000 }),
    );
    short.look(0, { 'pid.available': '99' });
    expect(short.look(60, { 'pid.available': '100' }).conditions).toEqual([]);
  });
  it('conditions are sorted and listed once each', () => {
    const thresholds = [
      hard('pid.available', '100'),
      hard('nodefs.available', '1Gi'),
      hard('nodefs.inodesFree', '100'),
      hard('memory.available', '100Mi'),
    ];
    const story = new Story(policyOf(thresholds, { compat }));
    const low = { 'nodefs.available': '1', 'nodefs.inodesFree': '1', 'memory.available': '1' } as const;
    expect(story.look(0, { ...low, 'pid.available': '1' }).conditions).toEqual([
      'DiskPressure',
      'MemoryPressure',
      'PIDPressure',
    ]);
  });
  it('thresholdsMet sorts by signal, hard before soft, then value, whatever the order of the policy', () => {
    const thresholds = [
      soft('memory.available', '300Mi', 0.001),
      hard('pid.available', '100'),
      hard('memory.available', '200Mi'),
      hard('memory.available', '100Mi'),
      hard('allocatableMemory.available', '10%'),
    ];
    const story = new Story(policyOf(thresholds, { compat }));
    const low = { 'memory.available': '1', 'allocatableMemory.available': '1', 'pid.available': '1' };
    story.look(0, low);
    expect(story.look(1, low).met).toEqual([
      'allocatableMemory.available hard 10%',
      'memory.available hard 100Mi',
      'memory.available hard 200Mi',
      'memory.available soft 300Mi',
      'pid.available hard 100',
    ]);
  });
});

describe('a transition period of 0', () => {
  const thresholds = [hard('memory.available', '100Mi')];
  const pods = [memoryPod('a', 500), memoryPod('b', 400)];

  it('nodeqos: the condition is reported as long as the threshold is met', () => {
    const story = new Story(policyOf(thresholds, { pressureTransitionPeriodMs: 0 }));
    expect(story.look(0, { 'memory.available': '50Mi' }, { pods })).toEqual({
      conditions: ['MemoryPressure'],
      met: ['memory.available hard 100Mi'],
      evict: ['a memory.available hard 1'],
    });
    expect(story.look(1, { 'memory.available': '100Mi' }, { pods }).conditions).toEqual([]);
  });
  it('kubelet: no condition is ever reported, but pods are still evicted', () => {
    const story = new Story(policyOf(thresholds, { pressureTransitionPeriodMs: 0, compat: 'kubelet' }));
    expect(story.look(0, { 'memory.available': '50Mi' }, { pods })).toEqual({
      conditions: [],
      met: ['memory.available hard 100Mi'],
      evict: ['a memory.available hard 1'],
    });
  });
});

describe('a signal that is absent', () => {
  it('nodeqos: does not restart the grace period of its threshold', () => {
    const story = new Story(policyOf([soft('memory.available', '200Mi', 60)]));
    story.look(0, { 'memory.available': '150Mi' });
    expect(story.look(70, {}).met).toEqual([]);
    expect(story.look(71, { 'memory.available': '150Mi' }).met).toEqual(['memory.available soft 200Mi']);
  });
  it('kubelet: its grace period starts over', () => {
    const story = new Story(policyOf([soft('memory.available', '200Mi', 60)], { compat: 'kubelet' }));
    story.look(0, { 'memory.available': '150Mi' });
    story.look(70, {});
    expect(story.look(71, { 'memory.available': '150Mi' }).met).toEqual([]);
    expect(story.look(130.999, { 'memory.available': '150Mi' }).met).toEqual([]);
    expect(story.look(131, { 'memory.available': '150Mi' }).met).toEqual(['memory.available soft 200Mi']);
  });
  it.each(BOTH)(
    '%s: its threshold is not met, and its condition lasts only for the transition period',
    (compat) => {
      const policy = policyOf([hard('memory.available', '200Mi')], {
        compat,
        pressureTransitionPeriodMs: 10_000,
      });
      const story = new Story(policy);
      story.look(0, { 'memory.available': '150Mi' });
      expect(story.look(9, {})).toEqual({ conditions: ['MemoryPressure'], met: [], evict: [] });
      expect(story.look(10, {})).toEqual({ conditions: [], met: [], evict: [] });
      expect(story.look(11, { 'memory.available': '150Mi' }).conditions).toEqual(['MemoryPressure']);
    },
  );
  it('nodeqos: its minimum reclaim still applies when the signal returns; the kubelet forgets it', () => {
    const thresholds = [hard('memory.available', '1Gi', '500Mi')];
    for (const [compat, met] of [
      ['nodeqos', ['memory.available hard 1Gi']],
      ['kubelet', []],
    ] as const) {
      const story = new Story(policyOf(thresholds, { compat }));
      story.look(0, { 'memory.available': '900Mi' });
      story.look(1, {});
      expect(story.look(2, { 'memory.available': '1100Mi' }).met).toEqual(met);
    }
  });
  it('nodeqos: an old sample evicts no pod when the signal returns; the kubelet treats it as new', () => {
    const thresholds = [hard('memory.available', '1Gi')];
    const pods = [memoryPod('a', 500)];
    for (const [compat, evict] of [
      ['nodeqos', []],
      ['kubelet', ['a memory.available hard 1']],
    ] as const) {
      const story = new Story(policyOf(thresholds, { compat, unmeasured: 'evict' }));
      const old = { 'memory.available': { available: 1n, atMs: 5 } };
      story.look(0, old, { pods: [] });
      story.look(1, {}, { pods });
      expect(story.look(2, old, { pods }).evict).toEqual(evict);
    }
  });
});
