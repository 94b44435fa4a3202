import { expect, it } from 'vitest';
import { sized } from '#test/tools/sizes.ts';
import { play } from './play.ts';
import { storyOf } from './story.ts';

const SEEDS = Array.from({ length: sized(30, 400) }, (_, at) => at + 1);
/** The agent restarts while a fast cause is frozen. */
const RESTARTS = [103, 123];

it.each([...new Set([...SEEDS, ...RESTARTS])])('making room keeps its guarantees: seed %i', async (seed) => {
  expect(await play(storyOf(seed))).toBeUndefined();
});
