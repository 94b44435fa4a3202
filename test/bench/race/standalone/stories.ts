import type { PodPlan } from '../plans.ts';

/** The same for every contestant that has a threshold. */
export const THRESHOLD_MIB = 100;
export const THROTTLING_FACTOR = 0.8;

export interface Story {
  /** What is to become of the story's pods. All other pods have to survive. */
  readonly aim: 'end' | 'survive' | 'finish';
  /** How far above the threshold available memory is at the start. */
  readonly leadMib: number;
  readonly timeoutMs: number;
  readonly pods: readonly PodPlan[];
}

/** On the node in every story. `batch` is over its request, so it is the one that a needless eviction hits. */
export const BYSTANDERS: readonly PodPlan[] = [
  { name: 'database', class: 'Guaranteed', requestMib: 128, limitMib: 128, kind: 'hold', heldMib: 96 },
  { name: 'reader', class: 'Burstable', requestMib: 64, kind: 'read', mibPerSecond: 32, fileMib: 16 },
  { name: 'batch', class: 'BestEffort', kind: 'hold', heldMib: 16 },
];

function leak(kind: PodPlan['kind'], mibPerSecond: number, leadMib: number, count = 1): Story {
  const pods = Array.from({ length: count }, (_, index): PodPlan => {
    const heldMib = kind === 'fork' ? 0 : 64;
    return { name: `leaker-${index + 1}`, class: 'Burstable', requestMib: 16, kind, heldMib, mibPerSecond };
  });
  return { aim: 'end', leadMib, timeoutMs: 40_000, pods };
}

export const STORIES = {
  fast: leak('leak', 500, 250),
  steady: leak('leak', 100, 100),
  slow: leak('leak', 10, 20),
  deaf: leak('deaf', 100, 100),
  several: leak('leak', 100, 100, 3),
  'fork-bomb': leak('fork', 100, 100),
  'cache-storm': {
    aim: 'survive',
    leadMib: 100,
    timeoutMs: 4000,
    pods: [
      {
        name: 'scanner',
        class: 'Burstable',
        requestMib: 16,
        kind: 'read',
        mibPerSecond: 200,
        fileMib: 2048,
        goalMib: 300,
      },
      { name: 'copier', class: 'BestEffort', kind: 'write', mibPerSecond: 20, fileMib: 256, goalMib: 30 },
    ],
  },
  'hot-cache': {
    aim: 'survive',
    leadMib: 100,
    timeoutMs: 4000,
    pods: [
      { name: 'indexer', class: 'BestEffort', kind: 'read', mibPerSecond: 500, fileMib: 180, goalMib: 540 },
    ],
  },
  throttled: {
    aim: 'finish',
    leadMib: 250,
    timeoutMs: 15_000,
    pods: [
      {
        name: 'worker',
        class: 'Burstable',
        requestMib: 16,
        limitMib: 128,
        kind: 'leak',
        heldMib: 100,
        mibPerSecond: 100,
        goalMib: 22,
      },
    ],
  },
  // It looks like `steady` until it stops, so it shows the price of acting ahead of the threshold.
  'near-miss': {
    aim: 'survive',
    leadMib: 100,
    timeoutMs: 2000,
    pods: [
      {
        name: 'starter',
        class: 'Burstable',
        requestMib: 16,
        kind: 'leak',
        heldMib: 64,
        mibPerSecond: 100,
        goalMib: 75,
      },
    ],
  },
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof STORIES;
