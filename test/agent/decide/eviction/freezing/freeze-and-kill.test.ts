import { describe, expect, it } from 'vitest';
import { isKilledInTime, planFreezesAndKills } from '#agent/decide/eviction/freezing/freeze-and-kill.ts';
import { victimsIn } from '#agent/decide/eviction/state/record.ts';
import { EMPTY_LEDGER } from '#agent/model/freezing.ts';
import {
  contextAfter,
  makeRoomRecordOf,
  mi,
  NOW_MS,
  orderFor,
  pendingOf,
  podNamed,
  recordsOf,
  victimOf,
} from '#test/fakes/eviction/last-second.ts';

const VOLUME = { spec: { volumes: [{ name: 'shm', emptyDir: { medium: 'Memory' } }] } };
const PODS = { db: [500, 600], batch: [1000, 1000] };
const STILL = { db: [600, 600], batch: [1000, 1000] };
const FLAT = [130, 130];

const forDb = (more = {}, order = {}) => victimOf(orderFor('batch', 'db', order), more);
const own = (more = {}, order = {}) => victimOf(orderFor('db', undefined, order), more);
const accepted = (agoMs = 0, more = {}) => ({
  progress: 'terminating',
  deletedAtMs: NOW_MS - agoMs,
  ...more,
});
const holding = (...names) => ({
  freeze: { pods: names.map((name) => podNamed(name)), sinceMs: NOW_MS - 2000, bytesPerMs: 0 },
});
const spent = (key, frozenMs, isOwn = false) => ({ key, isOwn, frozenMs });
const frozen = (key, agoMs = 0, isOwn = false) => ({
  ...spent(key, 0, isOwn),
  frozenSinceMs: NOW_MS - agoMs,
});
const paced = (mibPerSecond) => ({
  rooms: [makeRoomRecordOf('db', 0, { bytesPerMs: Number(mi(mibPerSecond)) / 1000 })],
});

/** Unless a scene says otherwise, `db` takes 100 MiB/s, and 130Mi are left. */
function freezeReport(
  victims,
  { accounts = [], notFrozen = {}, isAllowed = true, pending, state, ...scene } = {},
) {
  const freezes = { ...EMPTY_LEDGER, accounts, evictingAtMs: NOW_MS };
  const context = contextAfter({
    left: [230, 130],
    pods: PODS,
    ...scene,
    state: { evictions: recordsOf(victims, pending), freezes, ...state },
  });
  const after = planFreezesAndKills(context, { isAllowed, whyNotFrozen: ({ name }) => notFrozen[name] });
  return { victims: victimsIn(after) };
}

const frozenFor = (...args) =>
  freezeReport(...args)
    .victims[0]?.freeze?.pods.map(({ name }) => name)
    .join() ?? '';

describe('freezing pods during an eviction', () => {
  const web = (before, parts) => ({ pods: { ...PODS, web: [before, 500, parts] } });
  const unmounting = (backMi) => ({
    left: FLAT,
    accounts: [frozen('db')],
    pending: [pendingOf('batch', backMi)],
  });
  const withVolume = (progress) =>
    forDb({ progress, deletedAtMs: NOW_MS }, { pod: podNamed('batch', VOLUME) });

  it.each([
    ['freezes the growing pod while another pod makes room for it', forDb(), {}, 'db'],
    ['freezes a growing pod that is itself the victim', own(), {}, 'db'],
    ['freezes no pod if freezing is not allowed', forDb(), { isAllowed: false }, ''],
    ['freezes no pod if memory will last 5 s', forDb(), { left: [156, 130] }, ''],
    ['freezes the growing pod if memory will not last 5 s', forDb(), { left: [157, 130] }, 'db'],
    [
      'freezes no pod if memory will last until 5 s after the eviction was accepted',
      forDb(accepted(3000)),
      { left: [195, 130] },
      '',
    ],
    [
      'does not freeze a slow leak if memory will last 1.5 s',
      own({}, { isSlow: true }),
      { left: [216, 130] },
      '',
    ],
    [
      'freezes no pod if memory will last 5 s at the recorded growth rate',
      forDb(),
      { left: FLAT, state: paced(25) },
      '',
    ],
    [
      'freezes the growing pod if memory will not last 5 s at the recorded growth rate',
      forDb(),
      { left: FLAT, state: paced(27) },
      'db',
    ],
    ['does not freeze a pod that has stopped growing', forDb(), { pods: STILL }, ''],
    [
      'freezes a victim that has stopped growing if no per-pod history is kept',
      own(),
      { pods: STILL, policy: { evictsGrowingPod: undefined } },
      'db',
    ],
    [
      'keeps the growing pod frozen although the freeze has stopped its growth',
      forDb(),
      { pods: STILL, left: FLAT, accounts: [frozen('db')] },
      'db',
    ],
    [
      'freezes both growing pods if one is already frozen',
      forDb(),
      { ...web(400), left: FLAT, accounts: [frozen('web')] },
      'db,web',
    ],
    ['freezes no pod for a retried request', forDb({}, { retry: { attempt: 2 } }), {}, ''],
    ['freezes no pod once no eviction is due', forDb(), { left: [900, 400] }, ''],
    [
      'freezes no pod once the growing pod is terminating',
      forDb(accepted()),
      { pods: { ...PODS, db: [500, 600, { terminating: true }] } },
      '',
    ],
    [
      'freezes no pod once the growing pod has used up its freeze time',
      forDb(),
      { ...web(400), accounts: [spent('db', 4800)] },
      '',
    ],
    [
      'freezes the growing pod 1 ms before its freeze time is used up',
      forDb(),
      { accounts: [spent('db', 4799)] },
      'db',
    ],
    [
      'freezes the growing pod for its own eviction, although its freeze time for making room is used up',
      own(),
      { accounts: [spent('db', 5000)] },
      'db',
    ],
    [
      'freezes no pod if freezing the growing pod has failed',
      forDb(),
      { ...web(400), notFrozen: { db: 'failed' } },
      '',
    ],
    [
      'freezes a growing pod whose freeze record is still being written',
      forDb(),
      { notFrozen: { db: 'unwritten' } },
      'db',
    ],
    ['also freezes a second pod that would use up the memory in 8 s', forDb(), web(483), 'db,web'],
    ['does not freeze a second pod that would need more than 8 s', forDb(), web(484), 'db'],
    [
      'does not freeze a second pod whose growth is only noise, however little memory is left',
      forDb(),
      { ...web(493), left: [130, 30] },
      'db',
    ],
    ['does not freeze a second pod that is within its request', forDb(), web(400, { memory: '500Mi' }), 'db'],
    ['does not freeze a second pod that is critical', forDb(), web(400, { priority: 2_000_000_000 }), 'db'],
    [
      'does not freeze a second pod whose eviction was refused',
      forDb(),
      {
        ...web(400),
        state: {
          rooms: [
            makeRoomRecordOf('other', 0, {
              refusals: [{ key: 'web', pod: 'default/web', why: '', listedAtMs: NOW_MS }],
            }),
          ],
        },
      },
      'db',
    ],
    [
      'does not freeze a second pod that has used up its freeze time',
      forDb(),
      { ...web(400), accounts: [spent('web', 4800)] },
      'db',
    ],
    [
      'keeps a second pod frozen although the freeze has stopped its growth',
      forDb(),
      { ...web(500), accounts: [frozen('web')] },
      'db,web',
    ],
    [
      'keeps a second pod frozen although it is no longer over its request',
      forDb(),
      { ...web(500, { memory: '500Mi' }), accounts: [frozen('web')] },
      'db,web',
    ],
    [
      'freezes only the other pods once the growing pod is itself a terminating victim',
      own(accepted()),
      web(400),
      'web',
    ],
    ['freezes no pod once the victim has exited', forDb({ progress: 'exited' }), unmounting(0), ''],
    [
      'keeps the growing pod frozen until the victim’s volume is unmounted',
      withVolume('exited'),
      unmounting(899),
      'db',
    ],
    [
      'keeps the growing pod frozen for the unmount even if the victim is gone',
      withVolume('over'),
      unmounting(899),
      'db',
    ],
    ['freezes no pod once 90% of the victim’s memory is released', withVolume('exited'), unmounting(900), ''],
    ['freezes no pod once the victim’s memory is no longer awaited', withVolume('exited'), {}, ''],
  ])('%s', (_, one, scene, expected) => {
    expect(frozenFor([one], scene)).toBe(expected);
  });

  it('freezes a pod that has been sampled only once, assuming that it still grows', () => {
    const { history } = contextAfter({ pods: STILL }).state;
    const samples = history.samples.slice(0, 1);
    expect(
      frozenFor([forDb()], { pods: STILL, state: { ...paced(100), history: { ...history, samples } } }),
    ).toBe('db');
  });

  it('plans no freeze if no pod needs one, and keeps an existing freeze when the memory trend is missing', () => {
    const { history } = contextAfter({ pods: PODS }).state;
    const state = { ...paced(100), history: { ...history, trend: new Map() } };
    expect(freezeReport([forDb()], { pods: STILL }).victims[0].freeze).toBeUndefined();
    expect(frozenFor([forDb(accepted())], { state })).toBe('');
    expect(freezeReport([forDb(accepted())], { state, accounts: [frozen('db')] }).victims).toMatchObject([
      { freeze: {}, kill: undefined },
    ]);
  });

  it('freezes a second victim only for its own eviction, not for the first victim’s', () => {
    const { victims } = freezeReport([forDb(), victimOf(orderFor('web'))], web(400));
    expect(victims.map(({ freeze }) => freeze.pods.map(({ name }) => name))).toEqual([['db'], ['web', 'db']]);
  });

  it('a freeze ends when the first of its pods runs out of freeze time, and keeps its start time and growth rate', () => {
    const accounts = [frozen('db', 1000), spent('web', 3000)];
    const [before] = freezeReport([forDb()], { ...web(400), accounts }).victims;
    expect(before.freeze).toMatchObject({
      sinceMs: NOW_MS,
      untilMs: NOW_MS + 2000,
      bytesPerMs: Number(mi(200)) / 1000,
    });
    expect(freezeReport([forDb(holding('db'))]).victims[0].freeze).toMatchObject({
      sinceMs: NOW_MS - 2000,
      bytesPerMs: 0,
    });
  });

  it('drops evictions that have ended from the plan', () => {
    const ended = [own({ progress: 'over' }), forDb({ progress: 'over' })];
    expect(freezeReport(ended, {}).victims).toEqual([]);
  });
});

describe('killing a victim', () => {
  const held = (agoMs, pods = {}) => ({
    left: FLAT,
    pods: { ...STILL, ...pods },
    accounts: [frozen('db', agoMs)],
  });
  const waiting = (order = {}) => forDb(accepted(500, holding('db')), order);
  const withVolume = (isSmall) =>
    waiting({ pod: podNamed('batch', VOLUME), room: { victims: [{ isSmall }] } });
  const calm = { left: FLAT, pods: STILL };

  it.each([
    ['does not kill before the victim is terminating', own(holding('db')), { left: [130, 10] }, undefined],
    [
      'does not kill if killing is not allowed',
      own(accepted(0, { kill: {} })),
      { isAllowed: false },
      undefined,
    ],
    ['kills a frozen victim at once', own(accepted(100, holding('db'))), calm, 'running-out after 0'],
    [
      'does not kill a victim whose freeze has failed while memory lasts',
      own(accepted(100, holding('db'))),
      { ...calm, notFrozen: { db: 'failed' } },
      undefined,
    ],
    [
      'kills at once a victim that is frozen together with the growing pod',
      forDb(accepted(100, holding('db', 'batch'))),
      held(100),
      'running-out after 0',
    ],
    ['kills if memory is about to run out', own(accepted(100)), {}, 'running-out after 100'],
    [
      'kills if allocatableMemory.available triggered the eviction and memory is about to run out',
      own(accepted(100, { signal: 'allocatableMemory.available' })),
      {},
      'running-out after 100',
    ],
    [
      'kills if memory is about to run out while only other pods are frozen',
      own(accepted(100)),
      { pods: { ...PODS, web: [0, 100] } },
      'running-out after 100',
    ],
    ['kills if less than 25Mi is left', own(accepted(100)), { left: [24, 24] }, 'running-out after 100'],
    ['does not kill if exactly 25Mi is left', own(accepted(100)), { left: [25, 25] }, undefined],
    [
      'does not kill for a drop in memory from before the growing pod was frozen',
      forDb(accepted(100)),
      {},
      undefined,
    ],
    [
      'kills for that earlier drop if the growing pod’s freeze has not taken effect',
      forDb(accepted(100)),
      { notFrozen: { db: 'unwritten' } },
      'running-out after 100',
    ],
    [
      'kills for that earlier drop if a second pod’s freeze has not taken effect',
      forDb(accepted(100)),
      { pods: { ...PODS, web: [0, 100] }, notFrozen: { web: 'unwritten' } },
      'running-out after 100',
    ],
    [
      'kills if memory would not last 1.5 s despite the freeze',
      waiting(),
      { ...held(2000), left: [217, 130] },
      'running-out after 500',
    ],
    [
      'does not kill if memory would last 1.5 s during the freeze',
      waiting(),
      { ...held(2000), left: [216, 130] },
      undefined,
    ],
    [
      'does not kill for a drop in memory while the freeze was taking effect',
      forDb(accepted(500, { freeze: { pods: [], sinceMs: NOW_MS - 1050 } })),
      { ...held(1050), left: [230, 130] },
      undefined,
    ],
    ['kills 1 s before the freeze ends', waiting(), held(4000), 'running-out after 500'],
    ['does not kill more than 1 s before the freeze ends', waiting(), held(3999), undefined],
    [
      'kills a victim with a memory-backed volume 3 s before the freeze ends',
      withVolume(false),
      held(2000),
      'running-out after 500',
    ],
    [
      'does not kill a victim with a memory-backed volume more than 3 s before the freeze ends',
      withVolume(false),
      held(1999),
      undefined,
    ],
    [
      'kills 3 s before the freeze ends if the next pod in line has a memory-backed volume',
      waiting(),
      held(2000, { next: [50, 50, VOLUME] }),
      'running-out after 500',
    ],
    [
      'does not kill even a small victim earlier than that for the next pod’s volume',
      waiting({ room: { victims: [{ isSmall: true }] } }),
      held(1999, { next: [50, 50, VOLUME] }),
      undefined,
    ],
    [
      'kills a small victim with a memory-backed volume at once',
      withVolume(true),
      held(0),
      'running-out after 500',
    ],
    [
      'does not kill the victim of an inherited eviction more than 3 s before the freeze ends',
      waiting({ pod: podNamed('batch', VOLUME) }),
      held(1999),
      undefined,
    ],
    [
      'kills a growing pod with a memory-backed volume 3 s before the freeze ends',
      own(accepted(500), { pod: podNamed('db', VOLUME), room: { victims: [] } }),
      { ...calm, pods: { ...STILL, web: [50, 50] }, accounts: [frozen('web', 2000)] },
      'running-out after 500',
    ],
    ['kills a victim that is still running after 8 s', own(accepted(8000)), calm, 'overdue after 8000'],
    ['does not kill before 8 s while memory lasts', own(accepted(7999)), calm, undefined],
    [
      'kills after 1 s a victim that was already terminating',
      own(accepted(1000, { cutsGrace: true })),
      calm,
      'grace-cut after 1000',
    ],
    [
      'does not kill a victim that was already terminating before 1 s',
      own(accepted(999, { cutsGrace: true })),
      calm,
      undefined,
    ],
    [
      'repeats an earlier kill with its original reason',
      own(accepted(9, { progress: 'exited', kill: { because: 'overdue', graceMs: 7 } })),
      calm,
      'overdue after 7',
    ],
    [
      'does not kill once the victim is gone',
      { ...withVolume(true), progress: 'over' },
      { ...held(0), pending: [pendingOf('batch')] },
      undefined,
    ],
  ])('%s', (_, one, scene, expected) => {
    const [{ kill }] = freezeReport([one], scene).victims;
    expect(kill && `${kill.because} after ${kill.graceMs}`).toBe(expected);
  });
});

it.each([
  ['is terminating: yes', own(accepted()), {}, true],
  ['was killed less than 1 s ago: yes', own(accepted(0, { kill: { atMs: NOW_MS - 999 } })), {}, true],
  ['has survived its kill for 1 s: no', own(accepted(0, { kill: { atMs: NOW_MS - 1000 } })), {}, false],
  ['has an unanswered eviction request: no', own(), {}, false],
  ['may no longer be killed: no', own(accepted()), { neverKills: true }, false],
  ['is not a victim: no', forDb(accepted()), {}, false],
])(
  'isKilledInTime tells whether a kill will free the memory in time, for a pod that %s',
  (_, one, policy, expected) => {
    expect(
      isKilledInTime('db', contextAfter({ pods: PODS, policy, state: { evictions: recordsOf([one]) } })),
    ).toBe(expected);
  },
);
