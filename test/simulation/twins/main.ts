// npm run twins -- [--stories N] [--from SEED] [--accounts N]; --seed SEED tells one story.
import { parseArgs } from 'node:util';
import { accountOf, bystandersOfLeak, compareTwins, firstDeaths, isWrong, type Loss } from './compare.ts';
import { RIGHT, type Verdict, WRONG } from './judge.ts';
import { lifeOf } from './life.ts';

type SeededLoss = Loss & { readonly seed: number };

const SEEDS_SHOWN = 12;

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      stories: { type: 'string', default: '2000' },
      from: { type: 'string', default: '1' },
      accounts: { type: 'string', default: '3' },
      seed: { type: 'string', multiple: true },
    },
  });
  if (values.seed === undefined)
    return await survey(Number(values.from), Number(values.stories), Number(values.accounts));
  for (const seed of values.seed) say(accountOf(await compareTwins(lifeOf(Number(seed)))));
  return 0;
}

async function survey(from: number, stories: number, accounts: number): Promise<number> {
  const losses: SeededLoss[] = [];
  const dead = { alone: 0, protect: 0 };
  const bystanders = { alone: 0, protect: 0 };
  let [leaks, failed] = [0, 0];
  for (let seed = from; seed < from + stories; seed += 1) {
    const comparison = await compareTwins(lifeOf(seed));
    losses.push(...comparison.losses.map((loss) => ({ ...loss, seed })));
    for (const twin of ['alone', 'protect'] as const) {
      dead[twin] += firstDeaths(comparison[twin]).length;
      bystanders[twin] += bystandersOfLeak(comparison[twin]);
    }
    if (comparison.life.steps.some(({ kind }) => kind === 'leak')) leaks += 1;
    if (!comparison.losses.some(isWrong)) continue;
    failed += 1;
    if (failed <= accounts) say(`${accountOf(comparison)}\n`);
  }
  say(`${stories} stories, ${leaks} with a leak, ${failed} failed`);
  say(`Pods lost: ${dead.alone} with the kubelet alone, ${dead.protect} under protect`);
  say(`Bystanders of leaks: ${bystanders.alone} with the kubelet alone, ${bystanders.protect} under protect`);
  say('Lost only under protect, as the rule allows:');
  for (const verdict of RIGHT) say(countLine(verdict, losses));
  say('Wrong:');
  for (const verdict of WRONG) say(countLine(verdict, losses));
  return failed === 0 ? 0 : 1;
}

function countLine(verdict: Verdict, all: readonly SeededLoss[]): string {
  const losses = all.filter((loss) => loss.verdict === verdict);
  const fitted = losses.filter(({ wouldHaveFitted }) => wouldHaveFitted === true);
  const line = `${String(losses.length).padStart(6)}  ${verdict}${seedsOf(losses)}`;
  return fitted.length === 0
    ? line
    : `${line}\n        in ${fitted.length} the growth would have fitted${seedsOf(fitted)}`;
}

function seedsOf(losses: readonly SeededLoss[]): string {
  const seeds = [...new Set(losses.map(({ seed }) => seed))].slice(0, SEEDS_SHOWN);
  return seeds.length === 0 ? '' : ` (seeds ${seeds.join(' ')})`;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
