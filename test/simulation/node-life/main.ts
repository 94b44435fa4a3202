// npm run sim:node-life -- [--lives N] [--from SEED] [--seed SEED]
// Plays seeded lives of a node, and prints where a running agent differs from a fresh one. --seed tells the story of one.
import { parseArgs } from 'node:util';
import { playLife } from './life.ts';

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      lives: { type: 'string', default: '1000' },
      from: { type: 'string', default: '1' },
      seed: { type: 'string' },
    },
  });
  const [from, count] = values.seed === undefined ? [values.from, values.lives] : [values.seed, 1];
  let differing = 0;
  for (let seed = Number(from); seed < Number(from) + Number(count); seed += 1) {
    const { story, differences, log } = await playLife(seed);
    if (values.seed !== undefined) say([...story, log].join('\n'));
    if (differences.length === 0) continue;
    differing += 1;
    say([`Seed ${seed}, running -> fresh:`, ...differences].join('\n  '));
  }
  say(`${count} lives, ${differing} with a difference`);
  return differing === 0 ? 0 : 1;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
