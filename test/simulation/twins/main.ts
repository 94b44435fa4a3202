// npm run sim:twins -- [--profile protect|kubelet] [--family NAME] [--without-threshold] [--override-budgets]
//   [--one-node] [--without-taint] [--stories N] [--from SEED] [--accounts N]
// --seed SEED tells one story.
import { parseArgs } from 'node:util';
import { accountOf, compareTwins } from './compare.ts';
import { FAMILIES, type Family, overridingBudgets, withoutThreshold } from './families.ts';
import { NO_RECORDINGS } from './recordings.ts';
import type { Life } from './short-stories.ts';
import { COUNTS } from './totals.ts';

/** For these counts, the seeds in which the agent did worse are listed. */
const LISTED = new Set([COUNTS['Pods lost'], COUNTS['Healthy pods of high priority']]);

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      profile: { type: 'string', default: 'protect' },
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
  const { profile } = values;
  if (profile !== 'protect' && (profile !== 'kubelet' || values['without-threshold'])) {
    process.stderr.write(`--profile ${profile}: use protect, or kubelet without --without-threshold\n`);
    return 64;
  }
  const storyOf: Family = (seed) => {
    const story: Life = {
      ...family(seed),
      profile,
      isOnlyNode: values['one-node'],
      mayNotTaint: values['without-taint'],
    };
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
    withAgent: 0,
    worseSeeds: [] as number[],
  }));
  let [failed, leaks] = [0, 0];
  for (const seed of seeds) {
    const comparison = await compareTwins(storyOf(seed));
    for (const total of totals) {
      const [alone, withAgent] = [total.count(comparison.alone), total.count(comparison.withAgent)];
      total.alone += alone;
      total.withAgent += withAgent;
      if (withAgent > alone) total.worseSeeds.push(seed);
    }
    if (comparison.life.steps.some(({ kind }) => kind === 'leak')) leaks += 1;
    if (comparison.violations.length === 0) continue;
    failed += 1;
    say(failed <= accounts ? accountOf(comparison) : `Seed ${seed}: ${comparison.violations.join('; ')}`);
  }
  say(`${seeds.length} stories, ${leaks} with a leak, ${failed} failed`);
  for (const { title, alone, withAgent } of [
    { title: '', alone: 'Kubelet alone', withAgent: 'nodeqos' },
    ...totals,
  ])
    say(`${title.padEnd(32)}${String(alone).padStart(14)}${String(withAgent).padStart(10)}`);
  for (const { title, worseSeeds } of totals.filter(({ count }) => LISTED.has(count)))
    say(`${title}, seeds with more under nodeqos: ${worseSeeds.join(' ') || 'none'}`);
  return failed === 0 ? 0 : 1;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
