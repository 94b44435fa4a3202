import { describe, expect, it } from 'vitest';
import { recheckEviction } from '#agent/decide/eviction/recheck.ts';
import { pendingEvictions } from '#agent/decide/eviction/state/record.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { neededUsage } from '#agent/decide/pacing/pod-usage.ts';
import { freshReadings } from '#agent/decide/signals/plausibility.ts';
import type { Readings } from '#agent/model/node.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { type Available, hard, readingsOf, Story, soft } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { GI, memoryPod, used } from '#test/fakes/eviction/ranking.ts';

const A = memoryPod('a', 500);
const B = memoryPod('b', 400);
const STANDS = undefined;
const NOT_MET = { kind: 'recovered', signal: 'memory.available' };

function recheck(
  [order]: Story['orders'],
  fresh: { readings: Readings; atMs: number },
  state: Story['state'],
  policy: Story['policy'],
) {
  if (order === undefined) throw new Error('nothing was decided');
  const observation = { ...fresh, pods: [], usage: undefined, layout: state.layout };
  return recheckEviction(order, { state, observation, policy });
}

/** Looks again at what the last look decided, at a time in seconds. */
function again(
  story: Story,
  available: Available | undefined,
  atSeconds = 100,
  state = story.state,
): unknown {
  const readings = readingsOf(available === undefined ? {} : { 'memory.available': available });
  return recheck(story.orders, { readings, atMs: atSeconds * 1000 }, state, story.policy);
}

describe('the recheck just before an eviction', () => {
  const decided = (minReclaim?: string): Story => {
    const story = new Story(policyOf([hard('memory.available', '1000Mi', minReclaim)]));
    story.look(0, { 'memory.available': '999Mi' }, { pods: [A, B] });
    story.state = { ...story.state, evictions: new Map() };
    return story;
  };

  it('confirms the eviction only while the threshold is met', () => {
    expect(again(decided(), '999Mi')).toEqual(STANDS);
    expect(again(decided(), '1000Mi')).toEqual(NOT_MET);
  });
  it('cancels the eviction if the signal cannot be read again', () => {
    expect(again(decided(), undefined)).toEqual({
      kind: 'unreadable',
      signal: 'memory.available',
    });
  });
  it('ignores the minimum reclaim for an eviction that the threshold itself triggered', () => {
    expect(again(decided('500Mi'), '999Mi')).toEqual(STANDS);
    expect(again(decided('500Mi'), '1000Mi')).toEqual(NOT_MET);
  });
  it('confirms an eviction for the minimum reclaim until that amount is reached', () => {
    const story = decided('500Mi');
    expect(story.look(1, { 'memory.available': '1200Mi' }, { pods: [B] }).evict).toEqual([
      'b memory.available hard 1',
    ]);
    story.state = { ...story.state, evictions: new Map() };
    expect(again(story, '1499Mi')).toEqual(STANDS);
    expect(again(story, '1500Mi')).toEqual(NOT_MET);
  });
  it('counts the memory that pending evictions will free until they time out, except in kubelet mode', () => {
    const story = new Story(policyOf([hard('memory.available', '1000Mi')]));
    story.look(0, { 'memory.available': '600Mi' }, { pods: [A, B] });
    const before = story.state;
    expect(story.look(1, { 'memory.available': '499Mi' }, { pods: [A, B] }).evict).toEqual([
      'b memory.available hard 1',
    ]);
    expect(again(story, '499Mi', 1, before)).toEqual(STANDS);
    expect(again(story, '500Mi', 30.999, before)).toEqual({
      kind: 'being-freed',
      pods: ['default/a'],
      areEvicted: true,
      areGone: false,
    });
    expect(again(story, '500Mi', 31, before)).toEqual(STANDS);
    const readings = readingsOf({ 'memory.available': '500Mi' });
    const kubelet = policyOf([], { compat: 'kubelet' });
    expect(recheck(story.orders, { readings, atMs: 0 }, before, kubelet)).toEqual(STANDS);
  });
  it('uses the filesystem layout of the last tick', () => {
    const story = new Story(policyOf([hard('imagefs.available', '2Gi')]));
    const pods = [
      used('a', { usage: { rootfsBytes: GI, logsBytes: GI } }),
      used('b', { priority: 1, usage: { rootfsBytes: GI } }),
    ];
    const layout = 'dedicated-imagefs';
    story.look(0, { 'imagefs.available': '1Gi' }, { pods, layout });
    const before = story.state;
    story.look(1, { 'imagefs.available': '1023Mi' }, { pods, layout });
    const fresh = { readings: readingsOf({ 'imagefs.available': '1023Mi' }), atMs: 1000 };
    expect(recheck(story.orders, fresh, before, story.policy)).toEqual(STANDS);
    expect(recheck(story.orders, fresh, { ...before, layout: 'single' }, story.policy)?.kind).toBe(
      'being-freed',
    );
  });
  it('always confirms an eviction for a local storage limit', () => {
    const spec = { containers: [container('c', {}, { 'ephemeral-storage': '1' })] };
    const story = new Story(policyOf([]));
    story.look(0, {}, { pods: [used('a', { spec, usage: { ephemeralStorageBytes: 2n } })] });
    expect(again(story, undefined)).toEqual(STANDS);
  });
});

describe('pod statistics', () => {
  const policy = policyOf([soft('memory.available', '200Mi', 60), hard('memory.available', '100Mi', '50Mi')]);
  const needs = (story: Story, available: string, atSeconds: number): boolean => {
    const readings = readingsOf({ 'memory.available': available });
    const detail = neededUsage(story.state, readings, story.policy, atSeconds * 1000);
    expect(detail).not.toBe('full');
    return detail !== undefined;
  };

  it('are needed only once a threshold is met and its grace period has passed', () => {
    const story = new Story(policy);
    expect(needs(story, '200Mi', 0)).toBe(false);
    expect(needs(story, '150Mi', 0)).toBe(false);
    expect(needs(story, '99Mi', 0)).toBe(true);
    story.look(0, { 'memory.available': '150Mi' });
    expect(needs(story, '150Mi', 59.999)).toBe(false);
    expect(needs(story, '150Mi', 60)).toBe(true);
  });
  it('are needed until the minimum reclaim is reached', () => {
    const story = new Story(policyOf([hard('memory.available', '100Mi', '50Mi')]));
    story.look(0, { 'memory.available': '99Mi' });
    expect(needs(story, '149Mi', 1)).toBe(true);
    expect(needs(story, '150Mi', 1)).toBe(false);
  });
  it('are needed until an evicted pod is gone', () => {
    const story = new Story(policy);
    story.look(0, { 'memory.available': '99Mi' }, { pods: [A] });
    expect(needs(story, '16Gi', 1)).toBe(true);
    story.end(1, { kind: 'gone' });
    expect([pendingEvictions(story.state).length, needs(story, '16Gi', 2)]).toEqual([1, false]);
  });
  it('are not needed before any signal was read', () => {
    expect(neededUsage(INITIAL_EVICTION_STATE, new Map(), policy, 0)).toBeUndefined();
  });
  it('are needed in full when PIDs run out, because that ranking counts processes, not threads', () => {
    const readings = readingsOf({ 'pid.available': '9' });
    expect(neededUsage(INITIAL_EVICTION_STATE, readings, policyOf([hard('pid.available', '10')]), 0)).toBe(
      'full',
    );
  });
});

describe('stale readings', () => {
  const readings = readingsOf({
    'memory.available': { available: 1n, atMs: 1000 },
    'pid.available': { available: 2n },
    'nodefs.available': { available: 3n, atMs: 2000 },
  });

  it('are dropped above the maximum age, and kept at exactly that age or without a timestamp', () => {
    expect([...freshReadings(readings, 4001, 3000).keys()]).toEqual(['pid.available', 'nodefs.available']);
    expect(freshReadings(readings, 4000, 3000)).toBe(readings);
    expect([...freshReadings(readings, 9000, 3000)]).toEqual([
      ['pid.available', readings.get('pid.available')],
    ]);
  });
});
