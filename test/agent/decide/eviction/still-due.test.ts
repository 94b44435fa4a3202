import { expect, it } from 'vitest';
import { isStillDue } from '#agent/decide/eviction/recheck.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import {
  contextAfter,
  mi,
  NOW_MS,
  orderFor,
  pendingOf,
  podNamed,
  recordsOf,
  SIGNAL,
  victimOf,
} from '#test/fakes/eviction/last-second.ts';

const STATED = hard(SIGNAL, '200Mi');
const [ROOM, OWN] = [orderFor('batch', 'db'), orderFor('db')];
const STILL = { db: [600, 600], batch: [1000, 1000] };
const GROWING = { ...STILL, db: [100, 600] };
const FROZEN = { freezes: { accounts: [{ key: 'db', frozenSinceMs: NOW_MS }] } };
const TERMINATING = [1000, 1000, { terminating: true }];
const CRITICAL = [1000, 1000, { priority: 2_000_000_000 }];

const at = (left, more = {}) => ({ left: [left, left], pods: STILL, ...more });
const stated = (cause, more = {}, threshold = STATED) =>
  orderFor(cause ? 'batch' : 'db', cause, more, threshold);
const early = (order) => ({ ...order, trigger: { ...order.trigger, expectedGrowthBytes: mi(500) } });
const shrunk = (withinRequests) =>
  at(100, { pods: { ...STILL, batch: [910, 890, { memory: '900Mi' }] }, policy: { withinRequests } });
const going = (name) => ({
  pods: { ...GROWING, [name]: TERMINATING },
  state: { evictions: recordsOf([victimOf(orderFor(name), { progress: 'terminating' })], [pendingOf(name)]) },
});
const decided = (name) => ({ state: { evictions: recordsOf([], [pendingOf(name)]) } });
const freezing = (more = {}) => {
  const freeze = {
    pods: [podNamed('db')],
    sinceMs: NOW_MS,
    untilMs: NOW_MS + 5000,
    bytesPerMs: Number(mi(500)) / 1000,
  };
  return { state: { evictions: recordsOf([victimOf(ROOM, { freeze, ...more })]) } };
};

it.each([
  ["within 32Mi of the kubelet's threshold, and noise", ROOM, at(139), true],
  ['above that', ROOM, at(140), false],
  ['while the OOM killer is near at the present pace', ROOM, at(157, { pods: GROWING }), true],
  ['at the pace before a freeze', ROOM, at(157, freezing()), true],
  [
    'not once that freeze waits for an exit',
    ROOM,
    at(157, freezing({ progress: 'terminating', deletedAtMs: 1 })),
    false,
  ],
  ['below the threshold without a kubelet', OWN, at(307, { policy: { isLastResort: true } }), true],
  ['above it', OWN, at(308, { policy: { isLastResort: true } }), false],
  ['below a stated threshold', stated(), at(207), true],
  ['above that one', stated(), at(208), false],
  ['short of its minimum reclaim', stated(undefined, {}, hard(SIGNAL, '200Mi', '100Mi')), at(290), true],
  ['without a reading', stated(undefined, {}, hard('pid.available', '100')), at(10), false],
  ['for a storage limit', { trigger: { kind: 'storage-limit' } }, at(900), true],
  ['for a cause that is terminating', ROOM, at(100, { pods: { ...STILL, db: TERMINATING } }), false],
  ['for one that is being evicted', ROOM, at(100, decided('db')), false],
  ['for one that has become exempt', ROOM, at(100, { pods: { ...STILL, db: CRITICAL } }), false],
  ['for a pod that has', ROOM, at(100, { pods: { ...STILL, batch: CRITICAL } }), false],
  ['for a pod that is back within its request', ROOM, shrunk('never'), false],
  ['unless that does not protect it', ROOM, shrunk('last-resort'), true],
  ['for a cause that is gone', ROOM, at(100, { pods: { batch: STILL.batch } }), false],
  ['once another pod makes the room', ROOM, at(100, going('report')), false],
  ['while that is only asked', ROOM, at(100, decided('report')), true],
  ['while only the pod itself is terminating', ROOM, at(100, going('batch')), true],
  ['for a second leak, once the first makes the room', OWN, at(100, going('report')), false],
  ['early, while the cause grows', early(ROOM), at(700, going('report')), true],
  ['early, while it is frozen', early(OWN), at(700, { state: FROZEN }), true],
  ['early, once it has stopped', early(ROOM), at(700), false],
  ['early, once memory is back', early(OWN), at(900, { pods: GROWING }), false],
])('a request is still due, or not, %s', (_, order, scene, expected) => {
  const { policy, ...context } = contextAfter(scene);
  const thresholds = [order.trigger.threshold];
  expect(isStillDue(order, { ...context, policy: { ...policy, thresholds } })).toBe(expected);
});

it.each([
  ['lowered', [hard(SIGNAL, '50Mi')]],
  ['removed', []],
])('a request is no longer due once a reload has %s its threshold', (_, thresholds) => {
  expect(isStillDue(stated(), contextAfter(at(100, { policy: { thresholds } })))).toBe(false);
});

it('a request is still due while the node stalls below the threshold, and a count of PIDs has no noise', () => {
  const { state, observation, policy } = contextAfter(at(250));
  const stalled = { ...state, history: { ...state.history, stalled: [SIGNAL] } };
  const readings = new Map([['pid.available', { available: 100n, capacity: 1000n }]]);
  expect(isStillDue(OWN, { state: stalled, observation, policy })).toBe(true);
  expect(
    isStillDue(stated(undefined, {}, hard('pid.available', '100')), {
      state,
      observation: { ...observation, readings },
      policy: { ...policy, thresholds: [hard('pid.available', '100')] },
    }),
  ).toBe(false);
});
