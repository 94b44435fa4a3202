import type { StoryNodeOptions } from '../race/kubelet/story-node.ts';
import type { Workload } from '../race/kubelet/workloads.ts';

export const TWINS = ['kubelet', 'protect'] as const;
export const LRUS = ['classic', 'mglru'] as const satisfies readonly StoryNodeOptions['lru'][];

export interface Story {
  /** On the node before it begins, beside `NEIGHBOURS`. Those that do more than hold memory set to work then. */
  readonly pods: readonly Workload[];
  /** What is left when it begins. */
  readonly leftMib: number;
  /** A steady pod that takes the rest of kubepods. Without one, memory outside the pods takes the rest of the node. */
  readonly filler?: Workload;
  /** Created when it begins. */
  readonly arrivals?: readonly Workload[];
  /** The Deployment that is rolled when it begins. */
  readonly rolled?: string;
  /** The one workload whose end is no loss. */
  readonly leaker?: string;
}

/** On the node in every story. None of them ever grows. */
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

export const STORIES = {
  unpack: { pods: [], leftMib: 600, arrivals: [UNPACKER] },
  'unpack-pods': {
    pods: [],
    leftMib: 550,
    filler: { name: 'large', ...STEADY, requestMib: 256 },
    arrivals: [UNPACKER],
  },
  rolling: {
    pods: [{ name: 'api', ...STEADY, requestMib: 100, heldMib: 120, owner: 'Deployment', replicas: 2 }],
    leftMib: 380,
    rolled: 'api',
  },
  'within-request': {
    pods: [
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
  },
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof STORIES;

/** One run. Its twin differs in `twin` alone. */
export interface Entry {
  readonly twin: (typeof TWINS)[number];
  readonly lru: (typeof LRUS)[number];
  readonly story: StoryName;
  readonly seed: number;
}
