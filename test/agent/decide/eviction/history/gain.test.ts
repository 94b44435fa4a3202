import { expect, it } from 'vitest';
import { fromItsStart, GAIN_WINDOWS, gainIn } from '#agent/decide/eviction/history/gain.ts';

it('a gain is timed from where it began, and not from the start of its window', () => {
  // Flat for ten minutes, and then 30Mi a second for 20 s.
  const history = Array.from({ length: 621 }, (_, second) => ({
    atMs: second * 1000,
    bytes: BigInt((500 + Math.max(0, second - 600) * 30) * 2 ** 20),
  }));
  const gain = gainIn(history, GAIN_WINDOWS[3]);
  expect(gain).toEqual({ gainedBytes: 600n << 20n, overMs: 300_000 });
  expect(fromItsStart(history, gain)).toEqual({ ...gain, overMs: 20_000 });
});

it.each([
  ['between two samples, at the pace since', { 0: 500, 16: 680, 19: 770, 22: 860 }, 12_000],
  ['at the last flat sample, if it has stopped', { 0: 500, 8: 500, 16: 860, 22: 860 }, 14_000],
  ['at the previous sample, if it was one jump', { 0: 500, 21: 500, 22: 860 }, 1000],
])('in a thinned history, it began %s', (_, mibBySecond, overMs) => {
  const history = Object.entries(mibBySecond).map(([second, mib]) => ({
    atMs: Number(second) * 1000,
    bytes: BigInt(mib) << 20n,
  }));
  expect(fromItsStart(history, { gainedBytes: 360n << 20n, overMs: 22_000 }).overMs).toBe(overMs);
});
