import { beforeEach, describe, expect, it } from 'vitest';
import {
  currentMakeRoomRecords,
  evictedFor,
  hasVictim,
  isRefused,
  makeRoomVictim,
  withMakeRoomRecord,
  withoutRefusal,
  withRefusal,
} from '#agent/decide/eviction/protect/make-room.ts';
import { wasSparedEarlier, withoutDryRuns, withSpared } from '#agent/decide/eviction/protect/spared.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { failed, orderFor, pendingOf, podNamed, recordsOf } from '#test/fakes/eviction/last-second.ts';

const ask = (state, name, growingPod, atMs, bytesPerMs = 1) =>
  withMakeRoomRecord(
    state,
    orderFor(name, growingPod, {
      room: { since: { atMs }, bytesPerMs, victims: growingPod ? [{ key: name }] : [] },
    }),
    atMs,
  );

describe('the record of making room for a growing pod', () => {
  const asked = () =>
    [
      ['a', 'db', 10, 5],
      ['web', undefined, 20],
      ['b', 'db', 30, 3],
      ['a', 'db', 40, 4],
    ].reduce((before, args) => ask(before, ...args), INITIAL_EVICTION_STATE);
  let state, web, db;
  beforeEach(() => {
    state = asked();
    [web, db] = state.rooms;
  });

  it('keeps the earliest start of growth, the fastest growth rate, and each victim once', () => {
    expect(state.rooms).toEqual([
      {
        growingPod: 'web',
        since: { atMs: 20 },
        refusals: [],
        lastEvictionAtMs: 20,
        bytesPerMs: 1,
        victims: [],
      },
      {
        growingPod: 'db',
        since: { atMs: 10 },
        refusals: [],
        lastEvictionAtMs: 40,
        bytesPerMs: 5,
        victims: [{ key: 'b' }, { key: 'a' }],
      },
    ]);
    expect(['a', 'web'].map((key) => makeRoomVictim(key, state)?.key)).toEqual(['a', undefined]);
  });

  it('lasts for two minutes after its last eviction, or while a victim is pending', () => {
    expect([19, 20, 40].map((ms) => currentMakeRoomRecords(state, 2 * MINUTE_MS + ms, []))).toEqual([
      [web, db],
      [db],
      [],
    ]);
    expect(
      currentMakeRoomRecords({ ...state, evictions: recordsOf([], [pendingOf('a')]) }, HOUR_MS, []),
    ).toEqual([db]);
  });

  it('counts only victims whose eviction was accepted or can still succeed in time', () => {
    const counted = (recent, evictions = new Map(), running = ['a', 'b']) =>
      evictedFor(
        podNamed('db'),
        { ...state, recent: recent.map((key) => ({ key })), evictions },
        running.map((name) => podNamed(name)),
      ).map(({ key }) => key);
    expect(counted(['a', 'other'])).toEqual(['a']);
    expect(counted([], new Map(), ['a'])).toEqual(['b']);
    expect(counted(['a', 'b'], failed('a', 'unreachable'))).toEqual(['b']);
    expect(counted(['a'], failed('a', 'still-there', { outlived: { sinceMs: 0 } }))).toEqual(['a']);
  });
});

describe('a refused eviction', () => {
  const refuse = (state, name, why, more) => ({
    ...state,
    rooms: withRefusal(state, orderFor(name, 'db', more), why, 0),
  });
  const asked = ask(INITIAL_EVICTION_STATE, 'a', 'db', 0);
  const refused = refuse(asked, 'a', 'a budget');
  const after = (state, atMs, pods) => ({ ...state, rooms: currentMakeRoomRecords(state, atMs, pods) });

  it('is recorded once per pod, with the first reason', () => {
    const [{ refusals }] = refuse(refuse(refused, 'b', 'a webhook'), 'a', 'an outage').rooms;
    expect(refusals.map(({ pod, why }) => `${pod}: ${why}`)).toEqual([
      'default/a: a budget',
      'default/b: a webhook',
    ]);
  });

  it('is not recorded under the spared-before rule', () => {
    const roomFor = { pod: podNamed('db'), reason: 'spared-before' };
    expect(isRefused('a', refuse(asked, 'a', 'a budget', { roomFor }))).toBe(false);
  });

  it('is remembered until its pod has been gone for 10 s', () => {
    const lastSeen = after(refused, 60_000, [podNamed('a')]);
    expect([69_999, 70_000].map((atMs) => isRefused('a', after(lastSeen, atMs, [])))).toEqual([true, false]);
  });

  it('is forgotten once its pod is terminating, but not while the request is only being retried', () => {
    const askedAgain = { ...refused, evictions: recordsOf([], [pendingOf('a')]) };
    const lasts = (terminating) => isRefused('a', after(askedAgain, 1, [podNamed('a', { terminating })]));
    expect([lasts(false), lasts(true)]).toEqual([true, false]);
    expect(isRefused('a', { rooms: withoutRefusal(refused, podNamed('a')) })).toBe(false);
  });
});

describe('a spared pod', () => {
  const sparing = (state, victim, atMs, isDryRun) =>
    withSpared(state, orderFor(victim, undefined, { spared: [podNamed('old')] }), atMs, isDryRun);
  const taking = (state, victim, atMs) =>
    withSpared(state, orderFor(victim, undefined, { roomFor: { reason: 'spared-before' } }), atMs);
  const spared = sparing(INITIAL_EVICTION_STATE, 'job', 0);
  const isSpared = (state, atMs, name = 'old') => wasSparedEarlier(state, podNamed(name), atMs);

  it('counts as spared from the next shortage on, for 24 hours', () => {
    const times = [2 * MINUTE_MS, 2 * MINUTE_MS + 1, 24 * HOUR_MS - 1, 24 * HOUR_MS];
    expect(times.map((atMs) => isSpared(spared, atMs))).toEqual([false, true, true, false]);
    expect(isSpared(spared, HOUR_MS, 'other')).toBe(false);
  });

  it('does not count as spared in a shortage that has already evicted another spared pod', () => {
    const atOnce = [
      taking(spared, 'other', HOUR_MS),
      taking(spared, 'old', HOUR_MS),
      sparing(spared, 'job-2', HOUR_MS),
    ];
    expect(atOnce.map((state) => isSpared(state, HOUR_MS))).toEqual([false, true, true]);
    expect(isSpared(atOnce[0], 2 * HOUR_MS)).toBe(true);
  });

  it('is recorded once per victim, and the record expires after 24 hours', () => {
    const count = (state) => state.sparings.length;
    const later = [
      sparing(spared, 'job', 1),
      sparing(spared, 'job-2', 24 * HOUR_MS - 1),
      sparing(spared, 'job-2', 24 * HOUR_MS),
    ];
    expect(later.map(count)).toEqual([1, 2, 1]);
    expect(count(withSpared(spared, orderFor('batch', 'db'), 1))).toBe(1);
  });

  it('is remembered even if the agent has been running for more than 24 hours', () => {
    const late = sparing(sparing(INITIAL_EVICTION_STATE, 'job', 48 * HOUR_MS), 'job-2', 49 * HOUR_MS);
    expect([withoutDryRuns(late).sparings.length, isSpared(late, 49 * HOUR_MS)]).toEqual([2, true]);
  });

  it('is forgotten if it was spared only in dry-run', () => {
    expect(withoutDryRuns(sparing(spared, 'job-2', 1, true)).sparings).toEqual(spared.sparings);
  });
});

it('a large victim joins a group of small victims only at the same priority, and an eviction without a growing pod adds no record', () => {
  const asking = (state, key, priority, isSmall) =>
    withMakeRoomRecord(
      state,
      orderFor(key, 'db', { room: { since: { atMs: 0 }, victims: [{ key, priority, isSmall }] } }),
      0,
    );
  const state = asking(asking(asking({ rooms: [] }, 'a', 0, true), 'b', 0, false), 'c', 1, false);
  expect(state.rooms[0].victims.map(({ isSmall }) => isSmall)).toEqual([true, true, false]);
  expect(['a', 'd'].map((key) => hasVictim(state.rooms[0], key))).toEqual([true, false]);
  expect(withMakeRoomRecord(state, orderFor('d'), 0)).toBe(state);
});
