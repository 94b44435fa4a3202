import type { StoryNodeOptions } from '../race/story-node.ts';
import type { Workload } from '../race/workloads.ts';
import { lifeStory } from './seeded-story.ts';
import type { Story } from './story.ts';

export const TWINS = ['kubelet', 'protect'] as const;
export const LRUS = ['classic', 'mglru'] as const satisfies readonly StoryNodeOptions['lru'][];

/** On the node in every named story. None of them ever grows. */
export const NEIGHBOURS: readonly Workload[] = [
  { name: 'database', class: 'Guaranteed', requestMib: 128, limitMib: 128, kind: 'hold', heldMib: 64 },
  { name: 'web', class: 'Burstable', requestMib: 64, kind: 'hold', heldMib: 32 },
  { name: 'batch', class: 'BestEffort', kind: 'hold', heldMib: 40, priority: 'low' },
];

const STEADY = { class: 'Burstable', kind: 'hold' } as const;

/** It writes more than the node has left, and less than its limit. */
const UNPACKER: Workload = {
  name: 'unpacker',
  class: 'Guaranteed',
  requestMib: 900,
  limitMib: 900,
  kind: 'hold',
  heldMib: 8,
  unpackMib: 700,
};

const NAMED = {
  unpack: { pods: NEIGHBOURS, leftMib: 600, steps: [{ atSeconds: 0, kind: 'start', workload: UNPACKER }] },
  'unpack-pods': {
    pods: NEIGHBOURS,
    leftMib: 550,
    filler: { name: 'large', ...STEADY, requestMib: 256 },
    steps: [{ atSeconds: 0, kind: 'start', workload: UNPACKER }],
  },
  rolling: {
    pods: [
      ...NEIGHBOURS,
      { name: 'api', ...STEADY, requestMib: 100, heldMib: 120, owner: 'Deployment', replicas: 2 },
    ],
    leftMib: 380,
    steps: [{ atSeconds: 0, kind: 'roll', name: 'api' }],
  },
  'within-request': {
    pods: [
      ...NEIGHBOURS,
      {
        name: 'cache',
        class: 'Guaranteed',
        requestMib: 256,
        limitMib: 256,
        kind: 'leak',
        heldMib: 8,
        mibPerSecond: 30,
        goalMib: 60,
      },
    ],
    leftMib: 240,
  },
  priority: {
    pods: [
      ...NEIGHBOURS,
      ...[1, 2, 3, 4].map((n) => ({ name: `small-${n}`, ...STEADY, requestMib: 16, heldMib: 24 })),
      {
        name: 'leaker',
        class: 'Burstable',
        requestMib: 128,
        kind: 'deaf',
        heldMib: 8,
        mibPerSecond: 60,
        priority: 'high',
      },
    ],
    leftMib: 600,
    leaker: 'leaker',
    causes: ['leaker'],
  },
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof NAMED | 'life';

export const STORY_NAMES = [...Object.keys(NAMED), 'life'] as readonly StoryName[];

/** Each seed of `life` is another story. */
export function storyOf({ story, seed }: Pick<Entry, 'story' | 'seed'>): Story {
  return story === 'life' ? lifeStory(seed) : NAMED[story];
}

/** One run. Its twin differs in `twin` alone. */
export interface Entry {
  readonly twin: (typeof TWINS)[number];
  readonly lru: (typeof LRUS)[number];
  readonly story: StoryName;
  readonly seed: number;
}
