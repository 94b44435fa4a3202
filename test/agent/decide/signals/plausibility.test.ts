import { describe, expect, it } from 'vitest';
import { plausibleReadings } from '#agent/decide/signals/plausibility.ts';
import type { Readings } from '#agent/model/node.ts';
import type { Signal } from '#config/signal.ts';

const GI = 1n << 30n;
const readings = (...signals: readonly [Signal, bigint, bigint][]): Readings =>
  new Map(
    signals.map(([signal, available, capacity]) => [signal, { available, capacity, source: 'a test' }]),
  );

describe('the plausibility check of readings', () => {
  it.each<[string, bigint]>([
    ['nothing is in use', 2n * GI],
    ['the whole capacity is in use', 0n],
    ['more than the capacity is in use', -GI],
    ['exactly twice the capacity is in use', -2n * GI],
  ])('keeps a reading in which %s', (_, available) => {
    const seen = readings(['memory.available', available, 2n * GI]);
    expect(plausibleReadings(seen)).toEqual({ readings: seen, unavailableReasons: [] });
  });

  it('drops a reading in which more than twice the capacity is in use, and says why', () => {
    const seen = readings(
      ['memory.available', -2n * GI - 1n, 2n * GI],
      ['nodefs.available', GI, 2n * GI],
      ['pid.available', -101n, 100n],
    );
    const { readings: left, unavailableReasons } = plausibleReadings(seen);
    expect([...left]).toEqual([...readings(['nodefs.available', GI, 2n * GI])]);
    expect(unavailableReasons).toEqual([
      'memory.available is not observed: more than twice its capacity of 2Gi would be in use, which cannot be right',
      'pid.available is not observed: more than twice its capacity of 100 would be in use, which cannot be right',
    ]);
  });
});
