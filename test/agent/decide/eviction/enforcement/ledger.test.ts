import { expect, it } from 'vitest';
import {
  carriedOver,
  freezeLeftMs,
  inheritedLedger,
  isFrozen,
  withFreezes,
} from '#agent/decide/eviction/enforcement/ledger.ts';
import { orderFor, podNamed } from '#test/fakes/eviction/last-second.ts';

const DB = { key: 'db', isOwn: false, frozenMs: 1000 };
const LEDGER = { accounts: [DB], refused: ['held'], evictingAtMs: 100_000, shortAtMs: 200_000 };

it.each([
  [219_999, [DB], ['held']],
  [220_000, [], ['held']],
  [229_999, [], ['held']],
  [230_000, [], []],
])(
  'time is forgotten 2 minutes after the last victim, and refusals 30 s after the shortage: at %i ms',
  (atMs, accounts, refused) => {
    expect(carriedOver({ freezes: LEDGER, victims: [] }, false, atMs)).toEqual({
      ...LEDGER,
      accounts,
      refused,
    });
  },
);

it.each([
  [[], true, { shortAtMs: 210_000 }],
  [[{}], false, { shortAtMs: 210_000, evictingAtMs: 210_000 }],
])('the shortage continues with the victims %j, or while memory is short: %s', (victims, isShort, times) => {
  expect(carriedOver({ freezes: LEDGER, victims }, isShort, 210_000)).toEqual({ ...LEDGER, ...times });
});

it("a freeze is charged to the pod's own account only for its own eviction", () => {
  const frozenFor = (name) => ({ order: orderFor(name), freeze: { pods: [podNamed('db')] } });
  const first = withFreezes(
    LEDGER,
    [frozenFor('batch'), frozenFor('report'), { order: orderFor('calm') }],
    500,
  );
  const second = withFreezes(withFreezes(first, [frozenFor('batch')], 700), [frozenFor('db')], 1200);
  expect(first.accounts).toEqual([{ ...DB, frozenSinceMs: 500 }]);
  expect([false, true].map((isOwn) => freezeLeftMs(second, { key: 'db', isOwn }, 1500))).toEqual([
    3300, 4700,
  ]);
  expect(['db', 'batch'].map((name) => isFrozen(podNamed(name), { freezes: second }))).toEqual([true, false]);
  expect(isFrozen(podNamed('db'), { freezes: withFreezes(second, [], 1600) })).toBe(false);
});

it('a freeze that a killed agent could not end counts as half of what was left', () => {
  const saved = { ...LEDGER, accounts: [DB, { key: 'web', isOwn: true, frozenMs: 3000, frozenSinceMs: 9 }] };
  const times = (keys) => inheritedLedger(saved, keys, 300_000).accounts.map(({ frozenMs }) => frozenMs);
  expect([times([]), times(['db', 'unsaved'])]).toEqual([
    [1000, 4000],
    [3000, 4000, 2500, 2500, 2500],
  ]);
  expect([[], ['db']].map((keys) => inheritedLedger(saved, keys, 300_000).evictingAtMs)).toEqual([
    100_000, 300_000,
  ]);
});
