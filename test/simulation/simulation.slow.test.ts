import { describe, expect, it } from 'vitest';
import { sized } from '../tools/sizes.ts';
import { checkSeed } from './check-seed.ts';
import { simulate } from './simulation.ts';

/** many-seeds.simulation.test.ts has the next ones. */
const SEEDS = Array.from({ length: sized(2, 4) }, (_, index) => index + 1);
const TICKS = numberFrom('NODEQOS_SIM_TICKS') ?? 2000;
const ONE_SEED = numberFrom('NODEQOS_SIM_SEED');

function numberFrom(name: string): number | undefined {
  const text = process.env[name];
  return text === undefined || text === '' ? undefined : Number(text);
}

describe.skipIf(ONE_SEED !== undefined)('the simulation of faults', () => {
  it('finds no broken guarantee in its first seeds', { timeout: 600_000 }, async () => {
    for (const seed of SEEDS) {
      expect((await checkSeed({ seed, ticks: TICKS })).ticks).toBeGreaterThanOrEqual(TICKS);
    }
  });

  it('produces the same record for the same seed, byte for byte, in whatever order the pods are listed', {
    timeout: 600_000,
  }, async () => {
    const ticks = sized(600, TICKS);
    for (const seed of SEEDS) {
      const [first, second, reversed] = [
        await simulate({ seed, ticks }),
        await simulate({ seed, ticks }),
        await simulate({ seed, ticks, isReversed: true }),
      ];
      expect(second).toEqual(first);
      expect(reversed).toEqual(first);
    }
  });

  it('produces a different record for a different seed', async () => {
    const [one, other] = [await simulate({ seed: 1, ticks: 200 }), await simulate({ seed: 2, ticks: 200 })];
    expect(one.digest).not.toBe(other.digest);
  });

  it('sees no eviction, write or reclaim if every configuration is dry-run', {
    timeout: 600_000,
  }, async () => {
    for (const seed of SEEDS) {
      const { counts } = await checkSeed({ seed, ticks: TICKS, isDry: true });
      expect(counts['evicting'] ?? 0).toBe(0);
      expect(counts['touches'] ?? 0).toBe(0);
      expect(counts['reclaims'] ?? 0).toBe(0);
      expect(counts['lifts'] ?? 0).toBe(0);
      expect(counts['write written'] ?? 0).toBe(0);
    }
  });
});

if (ONE_SEED !== undefined) {
  it(`the simulation of faults finds no broken guarantee in seed ${ONE_SEED}`, {
    timeout: 300_000,
  }, async () => {
    await checkSeed({ seed: ONE_SEED, ticks: TICKS, isDry: numberFrom('NODEQOS_SIM_DRY') === 1 });
  });
}
