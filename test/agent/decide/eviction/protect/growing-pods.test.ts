import { describe, expect, it } from 'vitest';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { beforeGrowth, growthOf } from '#agent/decide/eviction/protect/growing-pods.ts';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { observationOf } from '#test/fakes/eviction/eviction.ts';
import {
  contextAfter,
  makeRoomRecordOf,
  mi,
  NOW_MS,
  podNamed,
  SIGNAL,
} from '#test/fakes/eviction/last-second.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

const growth = (scene) => growthOf(SIGNAL, contextAfter(scene));
const growingPods = (scene) => growth(scene).growingPods.map(({ pod }) => pod.name);
const limited = (memory) => ({
  spec: { containers: [{ name: 'main', resources: { requests: { memory: '1Mi' }, limits: { memory } } }] },
});

it.each([
  ['at least 100Mi of growth', { a: [0, 100], b: [0, 99] }, ['a']],
  ['at least a quarter of the largest growth', { a: [0, 800], b: [0, 200], c: [0, 199] }, ['a', 'b']],
  ['usage above its request', { a: [0, 501, { memory: '500Mi' }], b: [0, 500, { memory: '500Mi' }] }, ['a']],
])('to count as the growing pod, a pod needs %s', (_, pods, expected) => {
  expect(growingPods({ pods })).toEqual(expected);
});

it('a pod is reported as growing within its request once it has grown by 100Mi', () => {
  const named = (podGrowth) => growth({ pods: { a: [0, podGrowth, { memory: '1Gi' }] } }).withinRequest?.name;
  expect([named(99), named(100)]).toEqual([undefined, 'a']);
});

it('of several pods that grow within their requests, the same one is reported regardless of list order and growth', () => {
  const [less, more] = [150, 160].map((podGrowth) => [0, podGrowth, { memory: '1Gi' }]);
  expect(growth({ pods: { a: more, b: less } }).withinRequest?.name).toBe('a');
  expect(growth({ pods: { b: more, a: less } }).withinRequest?.name).toBe('a');
});

it('growth outside the pods counts from 100Mi', () => {
  expect([99, 100].map((fall) => growth({ left: [130 + fall, 130], pods: { a: [5, 5] } }).isOutside)).toEqual(
    [false, true],
  );
});

it.each([
  [
    'bounded if every pod with a quarter of the largest growth has a limit',
    [0, 100, limited('130Mi')],
    mi(130),
  ],
  ['unbounded if a pod with a quarter of the largest growth has no limit', [0, 100], undefined],
  ['bounded if the pod without a limit has less than a quarter of the largest growth', [0, 99], mi(100)],
])('growth is %s', (_, b, expected) => {
  expect(growth({ pods: { a: [0, 400, limited('500Mi')], b } }).untilLimitsBytes).toBe(expected);
});

describe('a growing pod for which room was made', () => {
  it('keeps its recorded growth and the duration of that growth', () => {
    const context = contextAfter({ pods: { a: [700, 700] }, state: { rooms: [makeRoomRecordOf('a', 400)] } });
    const [podGrowth] = growthOf(SIGNAL, context).growingPods;
    expect(podGrowth).toMatchObject({ grownBytes: mi(300), overMs: 60_000 });
    expect(beforeGrowth(podGrowth.pod, podGrowth, context.state.history.samples)).toEqual(
      makeRoomRecordOf('a', 400).since,
    );
  });

  it('does not hide a pod that has grown more recently', () => {
    expect(
      growingPods({ pods: { a: [700, 700], b: [0, 100] }, state: { rooms: [makeRoomRecordOf('a', 400)] } }),
    ).toEqual(['b']);
  });

  it('has no growth while its usage is unmeasured', () => {
    const context = contextAfter({ pods: { b: [5, 5] }, state: { rooms: [makeRoomRecordOf('a', 400)] } });
    expect(
      growthOf(SIGNAL, { ...context, observation: { ...context.observation, pods: [podNamed('a')] } })
        .growingPods,
    ).toEqual([]);
  });
});

describe('a pod that grew by 100Mi a minute ago', () => {
  function context(state = {}) {
    const now = contextAfter({ pods: {} });
    const observations = [
      [600, 500],
      [300, 500],
      [61, 500],
      [60, 600],
      [30, 600],
      [5, 600],
      [0, 600],
    ].map(([ago, mib]) =>
      observationOf(
        NOW_MS / 1000 - ago,
        { [SIGNAL]: `${800 - mib}Mi` },
        { pods: [memoryPod('a', mib, { uid: 'a', memory: '550Mi' })] },
      ),
    );
    const after = observations.reduce(
      (before, one) => decideEviction(before, one, now.policy).state,
      INITIAL_EVICTION_STATE,
    );
    return { ...now, observation: observations.at(-1), state: { ...after, ...state } };
  }

  it('is taken to have grown by the full 100Mi, even if less was recorded when room was made for it', () => {
    const now = context({ rooms: [makeRoomRecordOf('a', 590)] });
    const [podGrowth] = growthOf(SIGNAL, now).growingPods;
    expect(beforeGrowth(podGrowth.pod, podGrowth, now.state.history.samples).bytes).toBe(mi(500));
  });

  it('has a growth rate of 100Mi over the duration of that growth', () => {
    const [podGrowth] = growthOf(SIGNAL, context({})).growingPods;
    expect(podGrowth.bytesPerMs).toBe(Number(mi(100)) / podGrowth.overMs);
  });

  it('is taken to have grown by 120Mi if that much was recorded when room was made for it', () => {
    expect(growthOf(SIGNAL, context({ rooms: [makeRoomRecordOf('a', 480)] })).growingPods).toMatchObject([
      { grownBytes: mi(120) },
    ]);
  });
});
