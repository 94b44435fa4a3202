import { expect, it } from 'vitest';
import { EVICTION_LIMITS } from '#agent/model/eviction.ts';
import { API_TROUBLES } from '../fakes/simulation/sim-api.ts';
import { IS_FULL } from '../tools/sizes.ts';
import { checkSeed } from './check-seed.ts';

/** simulation.slow.test.ts has the first four. A full run adds one that nobody has tried yet. */
const SEEDS = [
  ...Array.from({ length: 50 }, (_, index) => index + 5),
  ...(IS_FULL ? [1000 + Math.floor(Math.random() * 1_000_000)] : []),
];

const SPARED = [
  'being-freed',
  'not-carried-out',
  'page-cache',
  'retrying',
  'stand-in',
  'too-small',
  'unlisted-pods',
];

/** What a run has to have met to be worth anything. */
const MET = [
  ...API_TROUBLES.map((trouble) => `api ${trouble}`),
  ...EVICTION_LIMITS.map((limit) => `limit ${limit}`),
  "a victim's memory goes to a new pod",
  "a victim's memory goes to a service",
  'api budget',
  'eviction unreachable',
  'fallback',
  'huge pages',
  'resize',
  'successor',
  ...SPARED.map((reason) => `spared: ${reason}`),
  'death with a frozen pod',
  'evicting a terminating pod',
  'evicting for a taint',
  'freezer cgroup.kill 1',
  'node ran out',
  'node resized',
  'restart in place',
  'tmpfs without processes',
  'condition',
  'deaths',
  'drift',
  'drift left alone',
  'ends',
  'eviction dry-run',
  'eviction gone',
  'eviction refused',
  'eviction still-there',
  'lifting after a kill',
  'lifting after a reload to dry-run',
  'lifting after an orderly stop',
  'lifts',
  'pauses',
  'reclaims',
  'reload',
  'touches',
  'write failed',
  'write vanished',
  'write wanted',
  'write written',
] as const;

it('the simulated agent keeps every guarantee over seeds that cover every kind of fault', {
  timeout: 3_600_000,
}, async () => {
  const met = new Set<string>();
  for (const seed of SEEDS) {
    if (!IS_FULL && MET.every((what) => met.has(what))) break;
    const { counts } = await checkSeed({ seed, ticks: 2000 });
    for (const [what, count] of Object.entries(counts)) if (count > 0) met.add(what);
  }
  expect(MET.filter((what) => !met.has(what))).toEqual([]);
});
