import { describe, expect, it } from 'vitest';
import { hasten, isKilledInTime } from '#agent/decide/eviction/hastening/hasten.ts';
import { victimsIn } from '#agent/decide/eviction/state/record.ts';
import { EMPTY_LEDGER } from '#agent/model/hastening.ts';
import {
  contextAfter,
  mi,
  NOW_MS,
  orderFor,
  pendingOf,
  podNamed,
  recordsOf,
  roomOf,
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
  rooms: [roomOf('db', 0, { bytesPerMs: Number(mi(mibPerSecond)) / 1000 })],
});

/** Unless a scene says otherwise, `db` takes 100 MiB/s, and 130Mi are left. */
function hastened(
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
  const after = hasten(context, { isAllowed, whyNotFrozen: ({ name }) => notFrozen[name] });
  return { victims: victimsIn(after) };
}

const frozenFor = (...args) =>
  hastened(...args)
    .victims[0]?.freeze?.pods.map(({ name }) => name)
    .join() ?? '';

describe('who is frozen', () => {
  const web = (before, parts) => ({ pods: { ...PODS, web: [before, 500, parts] } });
  const unmounting = (backMi) => ({
    left: FLAT,
    accounts: [frozen('db')],
    pending: [pendingOf('batch', backMi)],
  });
  const withVolume = (progress) =>
    forDb({ progress, deletedAtMs: NOW_MS }, { pod: podNamed('batch', VOLUME) });

  it.each([
    ['the cause of an eviction for room', forDb(), {}, 'db'],
    ['a cause that is evicted itself', own(), {}, 'db'],
    ['nobody where that is not allowed', forDb(), { isAllowed: false }, ''],
    ['nobody if memory lasts 5 s', forDb(), { left: [156, 130] }, ''],
    ['the cause if it does not', forDb(), { left: [157, 130] }, 'db'],
    ['nobody if it lasts for the rest of those', forDb(accepted(3000)), { left: [195, 130] }, ''],
    ['nobody for a slow leak, if it lasts 1.5 s', own({}, { isSlow: true }), { left: [216, 130] }, ''],
    ["nobody if it lasts 5 s at the cause's known pace", forDb(), { left: FLAT, state: paced(25) }, ''],
    ['the cause if it does not at that pace', forDb(), { left: FLAT, state: paced(27) }, 'db'],
    ['not a cause that has stopped', forDb(), { pods: STILL }, ''],
    [
      'that too without a history of each pod',
      own(),
      { pods: STILL, policy: { evictsCause: undefined } },
      'db',
    ],
    [
      'a cause that only seems to have stopped',
      forDb(),
      { pods: STILL, left: FLAT, accounts: [frozen('db')] },
      'db',
    ],
    [
      'both, if one of two is frozen already',
      forDb(),
      { ...web(400), left: FLAT, accounts: [frozen('web')] },
      'db,web',
    ],
    ['nobody for a request that is repeated', forDb({}, { retry: { attempt: 2 } }), {}, ''],
    ['nobody once no eviction is due', forDb(), { left: [900, 400] }, ''],
    [
      'nobody once the cause is terminating',
      forDb(accepted()),
      { pods: { ...PODS, db: [500, 600, { terminating: true }] } },
      '',
    ],
    [
      'nobody once the cause has used up its time',
      forDb(),
      { ...web(400), accounts: [spent('db', 4800)] },
      '',
    ],
    ['the cause just before that', forDb(), { accounts: [spent('db', 4799)] }, 'db'],
    ['it again for its own eviction', own(), { accounts: [spent('db', 5000)] }, 'db'],
    ['nobody if the cause cannot be frozen', forDb(), { ...web(400), notFrozen: { db: 'failed' } }, ''],
    ['a cause whose record is being written', forDb(), { notFrozen: { db: 'unwritten' } }, 'db'],
    ['another pod that would use up the memory in 8 s', forDb(), web(483), 'db,web'],
    ['not a slower one', forDb(), web(484), 'db'],
    ['not one that moves by noise, however little is left', forDb(), { ...web(493), left: [130, 30] }, 'db'],
    ['not one within its request', forDb(), web(400, { memory: '500Mi' }), 'db'],
    ['not a critical one', forDb(), web(400, { priority: 2_000_000_000 }), 'db'],
    [
      'not a refused one',
      forDb(),
      {
        ...web(400),
        state: {
          rooms: [
            roomOf('other', 0, {
              refusals: [{ key: 'web', pod: 'default/web', why: '', listedAtMs: NOW_MS }],
            }),
          ],
        },
      },
      'db',
    ],
    ['not one that has used up its time', forDb(), { ...web(400), accounts: [spent('web', 4800)] }, 'db'],
    ['one that only seems to have stopped', forDb(), { ...web(500), accounts: [frozen('web')] }, 'db,web'],
    [
      'a frozen one that is no longer seen above its request',
      forDb(),
      { ...web(500, { memory: '500Mi' }), accounts: [frozen('web')] },
      'db,web',
    ],
    ['only the others once the cause is terminating', own(accepted()), web(400), 'web'],
    ['nobody once the victim has exited', forDb({ progress: 'exited' }), unmounting(0), ''],
    ['the cause until its volume is unmounted', withVolume('exited'), unmounting(899), 'db'],
    ['even if the pod is gone by then', withVolume('over'), unmounting(899), 'db'],
    ['nobody once nine tenths are back', withVolume('exited'), unmounting(900), ''],
    ['nobody once its memory is no longer awaited', withVolume('exited'), {}, ''],
  ])('%s', (_, one, scene, expected) => {
    expect(frozenFor([one], scene)).toBe(expected);
  });

  it('a cause counts as growing until it has been sampled twice', () => {
    const { history } = contextAfter({ pods: STILL }).state;
    const samples = history.samples.slice(0, 1);
    expect(
      frozenFor([forDb()], { pods: STILL, state: { ...paced(100), history: { ...history, samples } } }),
    ).toBe('db');
  });

  it('a freeze without a pod is none, and one outlasts a missing reading', () => {
    const { history } = contextAfter({ pods: PODS }).state;
    const state = { ...paced(100), history: { ...history, trend: new Map() } };
    expect(hastened([forDb()], { pods: STILL }).victims[0].freeze).toBeUndefined();
    expect(frozenFor([forDb(accepted())], { state })).toBe('');
    expect(hastened([forDb(accepted())], { state, accounts: [frozen('db')] }).victims).toMatchObject([
      { freeze: {}, kill: undefined },
    ]);
  });

  it('another victim is frozen only for its own eviction', () => {
    const { victims } = hastened([forDb(), victimOf(orderFor('web'))], web(400));
    expect(victims.map(({ freeze }) => freeze.pods.map(({ name }) => name))).toEqual([['db'], ['web', 'db']]);
  });

  it('a freeze ends with the least time of its pods, and keeps its start and its pace', () => {
    const accounts = [frozen('db', 1000), spent('web', 3000)];
    const [before] = hastened([forDb()], { ...web(400), accounts }).victims;
    expect(before.freeze).toMatchObject({
      sinceMs: NOW_MS,
      untilMs: NOW_MS + 2000,
      bytesPerMs: Number(mi(200)) / 1000,
    });
    expect(hastened([forDb(holding('db'))]).victims[0].freeze).toMatchObject({
      sinceMs: NOW_MS - 2000,
      bytesPerMs: 0,
    });
  });

  it('an eviction that has ended is dropped', () => {
    const ended = [own({ progress: 'over' }), forDb({ progress: 'over' })];
    expect(hastened(ended, {}).victims).toEqual([]);
  });
});

describe('when a victim is killed', () => {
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
    ['never before it is terminating', own(holding('db')), { left: [130, 10] }, undefined],
    ['never where that is not allowed', own(accepted(0, { kill: {} })), { isAllowed: false }, undefined],
    ['at once if it is frozen', own(accepted(100, holding('db'))), calm, 'running-out after 0'],
    [
      'not if its freeze has failed',
      own(accepted(100, holding('db'))),
      { ...calm, notFrozen: { db: 'failed' } },
      undefined,
    ],
    [
      'at once if it is frozen beside the cause',
      forDb(accepted(100, holding('db', 'batch'))),
      held(100),
      'running-out after 0',
    ],
    ['if memory would not last', own(accepted(100)), {}, 'running-out after 100'],
    [
      'also by the other signal',
      own(accepted(100, { signal: 'allocatableMemory.available' })),
      {},
      'running-out after 100',
    ],
    [
      'so too while only others are frozen',
      own(accepted(100)),
      { pods: { ...PODS, web: [0, 100] } },
      'running-out after 100',
    ],
    ['if less than 25Mi is left', own(accepted(100)), { left: [24, 24] }, 'running-out after 100'],
    ['not with that much', own(accepted(100)), { left: [25, 25] }, undefined],
    ['not for the fall before the cause was frozen', forDb(accepted(100)), {}, undefined],
    [
      'for that too if the freeze has not taken effect',
      forDb(accepted(100)),
      { notFrozen: { db: 'unwritten' } },
      'running-out after 100',
    ],
    [
      "or another pod's has not",
      forDb(accepted(100)),
      { pods: { ...PODS, web: [0, 100] }, notFrozen: { web: 'unwritten' } },
      'running-out after 100',
    ],
    [
      'if memory would not last 1.5 s despite the freeze',
      waiting(),
      { ...held(2000), left: [217, 130] },
      'running-out after 500',
    ],
    ['not if it would', waiting(), { ...held(2000), left: [216, 130] }, undefined],
    [
      'not for a fall while the freeze took effect',
      forDb(accepted(500, { freeze: { pods: [], sinceMs: NOW_MS - 1050 } })),
      { ...held(1050), left: [230, 130] },
      undefined,
    ],
    ['1 s before the freeze ends', waiting(), held(4000), 'running-out after 500'],
    ['no earlier', waiting(), held(3999), undefined],
    ['3 s before with a volume', withVolume(false), held(2000), 'running-out after 500'],
    ['no earlier with a volume', withVolume(false), held(1999), undefined],
    [
      '3 s before if the next pod has one',
      waiting(),
      held(2000, { next: [50, 50, VOLUME] }),
      'running-out after 500',
    ],
    [
      'no earlier then, even if it is small',
      waiting({ room: { victims: [{ isSmall: true }] } }),
      held(1999, { next: [50, 50, VOLUME] }),
      undefined,
    ],
    ['at once if it is small and has one', withVolume(true), held(0), 'running-out after 500'],
    [
      '3 s before, for an inherited eviction',
      waiting({ pod: podNamed('batch', VOLUME) }),
      held(1999),
      undefined,
    ],
    [
      '3 s before, for a cause with a volume',
      own(accepted(500), { pod: podNamed('db', VOLUME), room: { victims: [] } }),
      { ...calm, pods: { ...STILL, web: [50, 50] }, accounts: [frozen('web', 2000)] },
      'running-out after 500',
    ],
    ['after 8 s', own(accepted(8000)), calm, 'overdue after 8000'],
    ['not before those', own(accepted(7999)), calm, undefined],
    [
      'after 1 s if it was terminating already',
      own(accepted(1000, { cutsGrace: true })),
      calm,
      'grace-cut after 1000',
    ],
    ['not before that', own(accepted(999, { cutsGrace: true })), calm, undefined],
    [
      'again, once it was',
      own(accepted(9, { progress: 'exited', kill: { because: 'overdue', graceMs: 7 } })),
      calm,
      'overdue after 7',
    ],
    [
      'no more once it is gone',
      { ...withVolume(true), progress: 'over' },
      { ...held(0), pending: [pendingOf('batch')] },
      undefined,
    ],
  ])('%s', (_, one, scene, expected) => {
    const [{ kill }] = hastened([one], scene).victims;
    expect(kill && `${kill.because} after ${kill.graceMs}`).toBe(expected);
  });
});

it.each([
  ['is terminating', own(accepted()), {}, true],
  ['was killed within a second', own(accepted(0, { kill: { atMs: NOW_MS - 999 } })), {}, true],
  ['has outlasted that', own(accepted(0, { kill: { atMs: NOW_MS - 1000 } })), {}, false],
  ['is only asked', own(), {}, false],
  ['may not be killed any more', own(accepted()), { neverKills: true }, false],
  ['is no victim', forDb(accepted()), {}, false],
])('a kill brings back in time the memory of a pod that %s, or not', (_, one, policy, expected) => {
  expect(
    isKilledInTime('db', contextAfter({ pods: PODS, policy, state: { evictions: recordsOf([one]) } })),
  ).toBe(expected);
});
