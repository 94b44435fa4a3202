// The real loop on a disk that images, other files or a pod fill. Space is in Mi.
import { describe, expect, it } from 'vitest';
import { refereed } from './referee.ts';
import { type Growth, type Resource, type Scene, type ScenePod, step } from './scene.ts';

const GI = 1024;

interface Disk extends Partial<Pick<Scene, 'hasKubelet' | 'outside' | 'pods'>> {
  readonly resource?: Resource;
  /** What is available at the start. */
  readonly free: number;
  readonly below?: number;
  readonly minimumReclaim?: number;
}

/** Plays a disk with three idle pods that hold next to nothing. */
async function played({
  resource = 'disk',
  free,
  below = 12 * GI,
  minimumReclaim,
  pods = [],
  ...rest
}: Disk) {
  const { node, breaches } = await refereed({
    hasKubelet: true,
    seconds: 60,
    thresholds: [{ resource, below, minimumReclaim }],
    available: { [resource]: free },
    pods: [...[3, 2, 1].map((amount) => ({ name: `idle-${amount}`, uses: { [resource]: amount } })), ...pods],
    ...rest,
  });
  expect(breaches, node.account.join('\n')).toEqual([]);
  return { evicted: node.evicted, left: node.available(resource) };
}

const steadily = (perSecond: number): Growth => ({ resource: 'disk', perSecond, fromSeconds: 2 });
const database = (disk: number): ScenePod => ({ name: 'db', priority: 500, uses: { disk } });

function filler(perSecond: number, more: Partial<ScenePod> = {}, resource: Resource = 'disk'): ScenePod {
  return { name: 'filler', priority: -5, uses: {}, growth: { ...steadily(perSecond), resource }, ...more };
}

const IDLE = ['idle-3', 'idle-2', 'idle-1'];

describe('no pod is evicted', () => {
  it.each<[string, Disk]>([
    ['when a pulled image crosses the threshold', { free: 13 * GI, outside: step('disk', 2 * GI, 3) }],
    ['when images creep past it', { free: 12 * GI + 1, outside: steadily(0.1) }],
    ['when they do so without a kubelet', { free: 12 * GI + 1, outside: steadily(0.1), hasKubelet: false }],
    ['when other files fill the whole disk', { free: 13 * GI, outside: steadily(GI) }],
    [
      'when a database holds a little less than half of the threshold',
      { free: 12 * GI + 50, outside: steadily(20), pods: [database(6 * GI - 7)] },
    ],
    ['for a filler that is exempt', { free: 30 * GI, pods: [filler(GI, { isProtected: true })] }],
    ['for a filler that a budget holds', { free: 30 * GI, pods: [filler(GI, { hasBudget: true })] }],
    ['for a filler if images leave less than half of the threshold', { free: 5 * GI, pods: [filler(300)] }],
  ])('%s', async (_, disk) => {
    const { evicted, left } = await played(disk);
    expect(evicted).toEqual([]);
    expect(left).toBeLessThan(12 * GI);
  });
});

describe('a pod that fills the disk is the only victim, and is evicted before the disk is full:', () => {
  it.each<[string, Disk]>([
    ['if it is fast', { free: 30 * GI, pods: [filler(GI)] }],
    ['if it is slow', { free: 19 * GI, pods: [filler(150)] }],
    ['if images leave little more than the threshold', { free: 13 * GI, pods: [filler(400)] }],
    ['if images have already crossed the threshold', { free: 11 * GI, pods: [filler(400)] }],
    ['if they have crossed a low threshold', { free: 4 * GI, below: 5 * GI, pods: [filler(400)] }],
    ['without a kubelet', { free: 30 * GI, pods: [filler(GI)], hasKubelet: false }],
    ['without a kubelet, past the threshold', { free: 11 * GI, pods: [filler(400)], hasKubelet: false }],
    [
      'if the minimum reclaim is out of reach',
      { free: 16 * GI, minimumReclaim: 8 * GI, pods: [filler(400)] },
    ],
    [
      'beside a database, if the minimum reclaim is out of reach',
      { free: 18 * GI, minimumReclaim: 8 * GI, pods: [filler(GI), database(4 * GI)] },
    ],
    ['on a large disk', { free: 200 * GI, below: 60 * GI, pods: [filler(5 * GI)] }],
    ['on a small disk', { free: 1500, below: 800, pods: [filler(40)] }],
    ['for inodes', { resource: 'inodes', free: 90_000, below: 40_000, pods: [filler(2500, {}, 'inodes')] }],
    [
      'for inodes that images have nearly used up',
      { resource: 'inodes', free: 16_000, below: 15_000, pods: [filler(800, {}, 'inodes')] },
    ],
  ])('%s', async (_, disk) => {
    const { evicted, left } = await played(disk);
    expect(evicted).toEqual(['filler']);
    expect(left).toBeGreaterThan(0);
  });
});

describe("if pods use half of the threshold, they are evicted in the kubelet's order", () => {
  it('before a pod of higher priority that fills the disk', async () => {
    const { evicted } = await played({ free: 30 * GI, pods: [filler(GI, { priority: 500 })] });
    expect(evicted).toEqual([...IDLE, 'filler']);
  });

  it('although images have caused the shortage', async () => {
    const outside = step('disk', 6 * GI, 3);
    const { evicted } = await played({ free: 13 * GI, outside, pods: [database(6 * GI)] });
    expect(evicted).toEqual([...IDLE, 'db']);
  });
});
