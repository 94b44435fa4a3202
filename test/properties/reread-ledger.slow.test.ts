import fc from 'fast-check';
import { expect, it } from 'vitest';
import { cacheTurnoverBetween } from '#agent/decide/rereads/cause.ts';
import { balanceBytes, nextRereads, onlyTotals } from '#agent/decide/rereads/ledger.ts';
import { REREAD_CAUSES, type RereadLedger } from '#agent/model/rereads.ts';
import { MIB, sumOf } from '#config/numbers/bytes.ts';
import { HOUR_MS } from '#config/numbers/duration.ts';
import { watchedContainer } from '../fakes/node/watched-container.ts';

const amount = fc.oneof(fc.constant(0n), fc.bigInt(1n, 64n * 4096n), fc.bigInt(MIB, 4000n * MIB));
const rarely = fc.integer({ min: 0, max: 9 }).map((roll) => roll === 0);
const step = fc.record({
  afterMs: fc.oneof(
    { weight: 30, arbitrary: fc.nat(90_000) },
    { weight: 1, arbitrary: fc.nat(30 * HOUR_MS) },
  ),
  currentBytes: amount,
  anonBytes: amount,
  requestBytes: amount,
  reclaimedBytes: amount,
  rereadBytes: fc.oneof(fc.constant(0n), amount),
  meetsMax: rarely,
  meetsHigh: rarely,
  becomesProtected: fc.integer({ min: 0, max: 99 }).map((roll) => roll === 50),
});

it('no cause is attributed more rereads than it has reclaimed, and the ledger stays small', () => {
  let [matchedBytes, mostBalances] = [0n, 0];
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      let before = watchedContainer('db', [{ highEvents: 0n, maxEvents: 0n }]);
      let ledger: RereadLedger | undefined;
      const booked = { limit: 0n, throttled: 0n, 'within-request': 0n, 'beyond-request': 0n };
      for (const one of steps) {
        const { latest: last } = before;
        const latest = {
          ...last,
          atMs: last.atMs + one.afterMs,
          currentBytes: one.currentBytes + one.anonBytes,
          anonBytes: one.anonBytes,
          reclaimedBytes: last.reclaimedBytes + one.reclaimedBytes,
          refaultedBytes: last.refaultedBytes + one.rereadBytes,
          highEvents: (last.highEvents ?? 0n) + BigInt(one.meetsHigh),
          maxEvents: (last.maxEvents ?? 0n) + BigInt(one.meetsMax),
        };
        const after = { ...before, latest, terms: { requestBytes: one.requestBytes, isProtected: true } };
        const turnover = cacheTurnoverBetween(before, after);
        for (const { cause, bytes } of turnover.reclaimed) booked[cause] += bytes;
        const next = one.becomesProtected ? onlyTotals(ledger) : nextRereads(ledger, turnover);
        const given = (cause: keyof typeof booked): bigint => next?.bytes[cause] ?? 0n;
        const pinsTooMuch = (cause: keyof typeof booked): boolean =>
          given(cause) + balanceBytes(next, cause, latest.atMs) > booked[cause];
        expect(REREAD_CAUSES.filter(pinsTooMuch)).toEqual([]);
        expect(sumOf(REREAD_CAUSES, (cause) => booked[cause])).toBe(latest.reclaimedBytes);
        expect(sumOf(REREAD_CAUSES, given)).toBeLessThanOrEqual(latest.refaultedBytes);
        matchedBytes += sumOf(REREAD_CAUSES, given);
        mostBalances = Math.max(mostBalances, next?.balances?.length ?? 0);
        [before, ledger] = [after, next];
      }
    }),
  );
  expect(matchedBytes).toBeGreaterThan(0n);
  expect(mostBalances).toBe(32);
});

it('merging old balances loses none of their bytes', () => {
  let ledger: RereadLedger | undefined;
  for (let round = 0; round < 500; round += 1) {
    const cause = round % 2 === 0 ? 'limit' : 'within-request';
    ledger = nextRereads(ledger, { reclaimed: [{ cause, bytes: MIB }], rereadBytes: 0n, atMs: round * 5000 });
  }
  expect(nextRereads(ledger, { reclaimed: [], rereadBytes: 900n * MIB, atMs: HOUR_MS })?.bytes).toEqual({
    limit: 250n * MIB,
    'within-request': 250n * MIB,
  });
});
