import { expect, it } from 'vitest';
import { sized } from '#test/tools/sizes.ts';
import { sceneOf } from './random-scenes.ts';
import { refereed } from './referee.ts';

const SCENES = sized(60, 2000);

it(`the default profile keeps its guarantees in ${SCENES} seeded scenes`, {
  timeout: 3_600_000,
}, async () => {
  const breaches: string[] = [];
  let withSeveralVictims = 0;
  const disks = { withVictim: 0, without: 0 };
  for (let seed = 1; seed <= SCENES; seed += 1) {
    const outcome = await refereed(sceneOf(seed));
    breaches.push(...outcome.breaches.map((breach) => `seed ${seed}: ${breach}`));
    if (outcome.node.evicted.length > 1) withSeveralVictims += 1;
    const { scene, evicted } = outcome.node;
    if (scene.thresholds.every(({ resource }) => resource === 'disk' || resource === 'inodes'))
      disks[evicted.length > 0 ? 'withVictim' : 'without'] += 1;
  }
  expect(breaches).toEqual([]);
  expect(withSeveralVictims).toBeGreaterThan(SCENES / 10);
  expect(disks.withVictim).toBeGreaterThan(SCENES / 10);
  expect(disks.without).toBeGreaterThan(0);
});
