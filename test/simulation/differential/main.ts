// npm run sim:differential -- [--scenes N] [--from SEED] [--seed SEED]
// Plays seeded scenes and prints each breach. --seed tells what happened in one scene.
import { parseArgs } from 'node:util';
import { playKubelet } from './kubelet.ts';
import { sceneOf } from './random-scenes.ts';
import { refereed } from './referee.ts';

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: {
      scenes: { type: 'string', default: '2000' },
      from: { type: 'string', default: '1' },
      seed: { type: 'string' },
    },
  });
  if (values.seed !== undefined) return await tell(Number(values.seed));
  const seeds = Array.from({ length: Number(values.scenes) }, (_, index) => Number(values.from) + index);
  const totals = { breached: 0, byAgent: 0, byKubelet: 0 };
  for (const seed of seeds) {
    const scene = sceneOf(seed);
    const { node, breaches } = await refereed(scene);
    totals.byAgent += node.evicted.length;
    totals.byKubelet += playKubelet(scene).evicted.length;
    if (breaches.length === 0) continue;
    totals.breached += 1;
    say(`Seed ${seed}: ${breaches.join('; ')}`);
  }
  say(`${seeds.length} scenes, ${totals.breached} with a breach`);
  say(`Pods evicted: ${totals.byAgent} by nodeqos, ${totals.byKubelet} by the kubelet alone`);
  return totals.breached === 0 ? 0 : 1;
}

async function tell(seed: number): Promise<number> {
  const scene = sceneOf(seed);
  const { pods, ...rest } = scene;
  const { node, breaches } = await refereed(scene);
  for (const part of [rest, ...pods]) say(JSON.stringify(part));
  say(['With the kubelet alone', ...playKubelet(scene).account].join('\n  '));
  say(['With nodeqos', ...node.account].join('\n  '));
  return breaches.length === 0 ? 0 : 1;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
