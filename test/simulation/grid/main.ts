// npm run sim:grid -- [--sample] [--only grid|varied] [--share 1/2] [--scene N]
// Plays the full size, or the sample of `test:slow`, and prints each breach. `--share 1/2` and `2/2` split the work.
import { parseArgs } from 'node:util';
import { Player } from './referee.ts';
import { scenesOf } from './scenes.ts';

/** A share consists of whole blocks, since it is neighbours that repeat each other. */
const SCENES_PER_BLOCK = 200;

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      sample: { type: 'boolean', default: false },
      only: { type: 'string' },
      scene: { type: 'string' },
      share: { type: 'string', default: '1/1' },
    },
  });
  const [first = 0, every = 0] = values.share.split('/').map(Number);
  const chosen = Object.entries(scenesOf(!values.sample))
    .filter(([kind]) => kind === (values.only ?? kind))
    .flatMap(([kind, scenes]) => scenes.map((scene, at) => ({ kind, number: at + 1, scene })))
    .filter(({ number }) => number === Number(values.scene ?? number))
    .filter(({ number }) => Math.floor((number - 1) / SCENES_PER_BLOCK) % every === first - 1);
  if (chosen.length === 0) {
    process.stderr.write(
      'no scene is chosen: --only takes grid or varied, --scene a number, and --share a fraction such as 1/2\n',
    );
    return 64;
  }
  const player = new Player();
  let breaches = 0;
  for (const { kind, number, scene } of chosen) {
    const breach = await player.breachIn(scene);
    if (breach === undefined) continue;
    breaches += 1;
    process.stdout.write(`${kind} scene ${number}: ${breach}\n\n`);
  }
  process.stdout.write(
    `${chosen.length} scenes, ${player.playedCount} of them distinct, ${breaches} with a breach\n`,
  );
  return breaches === 0 ? 0 : 1;
}
