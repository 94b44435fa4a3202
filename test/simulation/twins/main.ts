// npm run twins -- [--family NAME] [--without-threshold] [--override-budgets] [--one-node] [--without-taint]
//   [--stories N] [--from SEED] [--accounts N]
// --seed SEED tells one story.
import { parseArgs } from 'node:util';
import { accountOf, compareTwins } from './compare.ts';
import { FAMILIES, type Family, overridingBudgets, withoutThreshold } from './families.ts';
import { NO_RECORDINGS } from './recordings.ts';
import { COUNTS } from './totals.ts';

/** For these counts, the seeds in which the agent did worse are listed. */
const LISTED = new Set([COUNTS['Pods lost'], COUNTS['Healthy pods of high priority']]);

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      family: { type: 'string', default: 'minutes' },
      'without-threshold': { type: 'boolean', default: false },
      'override-budgets': { type: 'boolean', default: false },
      'one-node': { type: 'boolean', default: false },
      'without-taint': { type: 'boolean', default: false },
      stories: { type: 'string', default: '2000' },
      from: { type: 'string', default: '1' },
      accounts: { type: 'string', default: '3' },
      seed: { type: 'string', multiple: true },
    },
  });
  const family = FAMILIES.get(values.family);
  if (family === undefined) {
    const why = FAMILIES.has(values.family) ? NO_RECORDINGS : `use one of ${[...FAMILIES.keys()].join(', ')}`;
    process.stderr.write(`--family ${values.family}: ${why}\n`);
    return 64;
  }
  const storyOf: Family = (seed) => {
    const story = { ...family(seed), isOnlyNode: values['one-node'], mayNotTaint: values['without-taint'] };
    const life = values['without-threshold'] ? withoutThreshold(story) : story;
    return values['override-budgets'] ? overridingBudgets(life) : life;
  };
  if (values.seed !== undefined) {
    for (const seed of values.seed) say(accountOf(await compareTwins(storyOf(Number(seed)))));
    return 0;
  }
  const seeds = Array.from({ length: Number(values.stories) }, (_, at) => Number(values.from) + at);
  return await survey(storyOf, seeds, Number(values.accounts));
}

async function survey(storyOf: Family, seeds: readonly number[], accounts: number): Promise<number> {
  const totals = Object.entries(COUNTS).map(([title, count]) => ({
    title,
    count,
    alone: 0,
    protect: 0,
    worseSeeds: [] as number[],
  }));
  let [failed, leaks] = [0, 0];
  for (const seed of seeds) {
    const comparison = await compareTwins(storyOf(seed));
    for (const total of totals) {
      const [alone, protect] = [total.count(comparison.alone), total.count(comparison.protect)];
      total.alone += alone;
      total.protect += protect;
      if (protect > alone) total.worseSeeds.push(seed);
    }
    if (comparison.life.steps.some(({ kind }) => kind === 'leak')) leaks += 1;
    if (comparison.violations.length === 0) continue;
    failed += 1;
    say(failed <= accounts ? accountOf(comparison) : `Seed ${seed}: ${comparison.violations.join('; ')}`);
  }
  say(`${seeds.length} stories, ${leaks} with a leak, ${failed} failed`);
  for (const { title, alone, protect } of [
    { title: '', alone: 'Kubelet alone', protect: 'protect' },
    ...totals,
  ])
    say(`${title.padEnd(32)}${String(alone).padStart(14)}${String(protect).padStart(10)}`);
  for (const { title, worseSeeds } of totals.filter(({ count }) => LISTED.has(count)))
    say(`${title}, seeds with more under protect: ${worseSeeds.join(' ') || 'none'}`);
  return failed === 0 ? 0 : 1;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
