import { describe, expect, it } from 'vitest';
import { growthOf } from '../../../../../agent/decide/eviction/growth/rise.ts';

const SIGNAL = 'memory.available';
const mi = (count: number) => BigInt(count * 2 ** 20);

/** What one pod held, in Mi, at each of these seconds. */
function grownMi(held: readonly (readonly [number, number])[]) {
  const samples = held.map(([second, count]) => ({
    atMs: second * 1000,
    leftBytes: new Map([[SIGNAL, mi(2000 - count)]] as const),
    heldBytes: new Map([['pod', mi(count)]]),
    cacheInUseBytes: 0n,
  }));
  return Number(growthOf(samples, SIGNAL).pods.get('pod')?.grownBytes ?? 0n) / 2 ** 20;
}

describe('growth over few samples', () => {
  it.each<[string, number, readonly (readonly [number, number])[]]>([
    [
      'a start long ago, and a batch of pages just now',
      0,
      [
        [0, 0],
        [5, 524],
        [91.9, 524],
        [92, 524.25],
      ],
    ],
    [
      'one allocation just now',
      300,
      [
        [0, 100],
        [60, 100],
        [92, 400],
      ],
    ],
    [
      'a creeping leak',
      45,
      [
        [0, 100],
        [450, 122.5],
        [840, 142],
        [899, 145],
        [900, 145],
      ],
    ],
  ])('of %s is %dMi', (_, expected, held) => {
    expect(grownMi(held)).toBeCloseTo(expected, 0);
  });
});
