import { expect, it } from 'vitest';
import { IS_FULL, sized } from '#test/tools/sizes.ts';
import { play } from './play.ts';
import { GRID, type Scene, sceneOf } from './scenes.ts';

const SCENES_PER_TEST = 50;

const sample = (count: number, isVaried: boolean) =>
  Array.from({ length: count }, (_, at) => sceneOf(at + 1, isVaried));

function inBatches(scenes: readonly Scene[]) {
  return Array.from({ length: Math.ceil(scenes.length / SCENES_PER_TEST) }, (_, at) => ({
    from: at * SCENES_PER_TEST,
    batch: scenes.slice(at * SCENES_PER_TEST, (at + 1) * SCENES_PER_TEST),
  }));
}

async function keepsTheContract({ batch }: { batch: readonly Scene[] }) {
  for (const scene of batch) expect(await play(scene)).toBeUndefined();
}

it.each(inBatches(IS_FULL ? GRID : sample(200, false)))(
  'the grid keeps the contract, from scene $from',
  keepsTheContract,
);

it.each(inBatches(sample(sized(150, 4000), true)))(
  'varied scenes keep the contract, from scene $from',
  keepsTheContract,
);

it.each([
  ["is not credited with that cause's memory", 1606],
  ['is killed in time for its unmount', 3812],
])('a victim with a volume, whose cause has ended, %s', async (_, seed) => {
  expect(await play(sceneOf(seed, true))).toBeUndefined();
});

const STOPPING: Scene['causes'] = [
  { pace: 'slow', stops: true },
  { pace: 'slow', stops: true },
];

it.each<[string, Partial<Scene>]>([
  [
    'a victim is not credited with the memory of an earlier one',
    { lower: 'small', hasVolume: false, exit: 'late', answers: ['late', 'late'], hasKubeletThreshold: true },
  ],
  [
    "the successor of a killed agent waits for a victim's volume",
    {
      lower: 'large',
      hasVolume: true,
      exit: 'at once',
      answers: ['at once', 'late'],
      hasKubeletThreshold: false,
    },
  ],
  ["a victim's volume is awaited although an emptied victim is still listed", GRID[4583]],
])('%s', async (_, parts) => {
  const scene = { ...GRID[0], causes: STOPPING, mishap: 'kill', mishapAfterMs: 300, ...parts } as Scene;
  expect(await play(scene)).toBeUndefined();
});
