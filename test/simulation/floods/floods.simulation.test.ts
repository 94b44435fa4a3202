import { expect, it } from 'vitest';
import { IS_FULL } from '#test/tools/sizes.ts';
import { simulateFloods } from './simulate.ts';

const SEEDS = Array.from({ length: IS_FULL ? 300 : 20 }, (_, index) => index + 1);

/** What the runs must have met between them: the ways in which the agent ends, and the reasons for which episodes end. */
const MET = ['a limit', 'a stop', 'a kill and a new agent', 'stopped', 'writing', 'swap', 'other-containers'];

it('no pod has a flood limit against the rules, and none is left when the agent has ended', {
  timeout: 3_600_000,
}, async () => {
  const met = new Set();
  for (const seed of SEEDS) {
    const run = await simulateFloods(seed);
    expect(run.breaches, `seed ${seed}`).toEqual([]);
    for (const what of run.met) met.add(what);
  }
  expect(MET.filter((what) => !met.has(what))).toEqual([]);
});
