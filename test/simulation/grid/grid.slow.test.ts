import { describe, expect, it } from 'vitest';
import { Player } from './referee.ts';
import { hasToLast, type Scene, scenesOf } from './scenes.ts';

const SCENES_PER_TEST = 50;

function inBatches(scenes: readonly Scene[]) {
  return Array.from({ length: Math.ceil(scenes.length / SCENES_PER_TEST) }, (_, at) => ({
    from: at * SCENES_PER_TEST + 1,
    batch: scenes.slice(at * SCENES_PER_TEST, (at + 1) * SCENES_PER_TEST),
  }));
}

it.each([
  ['sample', 'grid', 4, 100],
  ['sample', 'varied', 4, 100],
  ['full size', 'grid', 2072, 23_296],
  ['full size', 'varied', 228, 4000],
] as const)(
  'the %s of %s scenes has %i of %i in which memory must not run out, whichever pods are evicted',
  (size, kind, lasting, all) => {
    const scenes = scenesOf(size === 'full size')[kind];
    expect(scenes).toHaveLength(all);
    expect(scenes.filter((scene) => hasToLast(scene))).toHaveLength(lasting);
  },
);

// The sample. `npm run sim:grid` plays the full size.
describe.each(Object.entries(scenesOf(false)))('%s scenes', (_, scenes) => {
  const player = new Player();

  it.each(inBatches(scenes))('keep the guarantees, from scene $from', async ({ batch }) => {
    for (const scene of batch) expect(await player.breachIn(scene)).toBeUndefined();
  });
});

const FAST_LEAK: Scene = {
  causes: [{ pace: 'fast', stops: false }],
  lower: 'none',
  safe: 'exempt',
  hasVolume: false,
  exit: 'at once',
  answers: ['at once', 'at once'],
  taint: 'succeeds',
  hasKubeletThreshold: true,
  mishap: 'nothing',
  mishapAfterMs: 0,
  setup: 'protect',
  budgetRefused: 'pass-over',
};

it.each(['critical', 'exempt', 'within-request'] as const)(
  'no eviction of the %s pod is requested at a configured threshold, although every other eviction is refused',
  async (safe) => {
    const scene: Scene = { ...FAST_LEAK, safe, setup: 'stated', answers: ['budget', 'budget'] };
    expect(await new Player().breachIn(scene)).toBeUndefined();
  },
);

it('memory does not run out if the victim has a volume and the pod that caused its eviction has ended', async () => {
  const scene: Scene = {
    ...FAST_LEAK,
    causes: [{ pace: 'fast', stops: true }, ...FAST_LEAK.causes],
    lower: 'large',
    hasVolume: true,
    exit: 'never',
    mishap: 'cause ends',
    mishapAfterMs: 1600,
  };
  expect(hasToLast(scene)).toBe(true);
  expect(await new Player().breachIn(scene)).toBeUndefined();
});
