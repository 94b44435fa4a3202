// npm run twins -- [--family minutes|days] [--stories N] [--from SEED] [--accounts N]; --seed SEED tells one story.
import { parseArgs } from 'node:util';
import { accountOf, compareTwins } from './compare.ts';
import { daysOf } from './long-stories.ts';
import { type Life, lifeOf } from './short-stories.ts';
import { COUNTS } from './totals.ts';

const FAMILIES = new Map<string, (seed: number) => Life>([
  ['minutes', lifeOf],
  ['days', daysOf],
]);

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      family: { type: 'string', default: 'minutes' },
      stories: { type: 'string', default: '2000' },
      from: { type: 'string', default: '1' },
      accounts: { type: 'string', default: '3' },
      seed: { type: 'string', multiple: true },
    },
  });
  const storyOf = FAMILIES.get(values.family);
  if (storyOf === undefined) {
    process.stderr.write(`--family must be ${[...FAMILIES.keys()].join(' or ')}\n`);
    return 64;
  }
  if (values.seed !== undefined) {
    for (const seed of values.seed) say(accountOf(await compareTwins(storyOf(Number(seed)))));
    return 0;
  }
  const stories = Array.from({ length: Number(values.stories) }, (_, at) =>
    storyOf(Number(values.from) + at),
  );
  return await survey(stories, Number(values.accounts));
}

async function survey(stories: readonly Life[], accounts: number): Promise<number> {
  const totals = Object.entries(COUNTS).map(([title, count]) => ({ title, count, alone: 0, protect: 0 }));
  let failed = 0;
  for (const story of stories) {
    const comparison = await compareTwins(story);
    for (const total of totals) {
      total.alone += total.count(comparison.alone);
      total.protect += total.count(comparison.protect);
    }
    if (comparison.violations.length === 0) continue;
    failed += 1;
    say(
      failed <= accounts ? accountOf(comparison) : `Seed ${story.seed}: ${comparison.violations.join('; ')}`,
    );
  }
  const leaks = stories.filter(({ steps }) => steps.some(({ kind }) => kind === 'leak')).length;
  say(`${stories.length} stories, ${leaks} with a leak, ${failed} failed`);
  for (const { title, alone, protect } of [
    { title: '', alone: 'Kubelet alone', protect: 'protect' },
    ...totals,
  ])
    say(`${title.padEnd(32)}${String(alone).padStart(14)}${String(protect).padStart(10)}`);
  return failed === 0 ? 0 : 1;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
